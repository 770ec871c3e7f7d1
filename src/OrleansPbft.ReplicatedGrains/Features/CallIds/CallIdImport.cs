namespace OrleansPbft.ReplicatedGrains;

/// <summary>Imports the call ids of an export, and lets those of the old silos hold at the new ones.</summary>
/// <remarks>All founders must compute the same state, so no clock tells which ids have expired. The first poll deletes those.</remarks>
internal sealed class CallIdImport(GrainImport import)
{
    private readonly CallIdSweeper _sweeper = new(import.State);
    private readonly List<SiloKey> _silos = [];
    private long _count;
    private long _lastExpiry;

    /// <exception cref="InvalidDataException">The line is malformed.</exception>
    public void Add(string key, ReadOnlyMemory<byte> value)
    {
        var hash = Base64Url.DecodeFromChars(key.AsSpan(IdempotencyStore.Prefix.Length));
        var spent = Read(value);
        if (
            hash.Length != IdempotencyStore.HashBytes
            || key != IdempotencyStore.KeyOf(hash)
            || spent.ExpiresAt.Microseconds is <= 0 or > WireLimits.MaxTimestamp
            || !IsRoom(spent.Room)
            || !IsRoom(spent.SecondRoom)
        )
            throw new InvalidDataException("The call id's hash, expiry or counter is not valid.");
        new IdempotencyStore(import.State, now: default).Add(key, spent);
        _sweeper.AddImported(key, spent.ExpiresAt, value.Length);
        (_count, _lastExpiry) = (_count + 1, Math.Max(_lastExpiry, spent.ExpiresAt.Microseconds));
    }

    /// <inheritdoc cref="Add" path="/exception"/>
    public void AddSilos(ReadOnlyMemory<byte> value) =>
        _silos.AddRange(
            Formats.ArrayOf<SiloKey>().Decode(value) is { } silos
            && Array.TrueForAll(silos, static silo => silo is not null)
                ? silos
                : throw new InvalidDataException("Each silo must have a key, a member and an end.")
        );

    public void Complete()
    {
        if (_count == 0)
            return;
        _sweeper.SaveImported();
        import.Notes.Add($"It carries {Removal.DescribeCount(_count, "call id")}.");
        var old = _silos
            .Concat(import.OldSilos.Select(static silo => new SiloKey(silo.Key, silo.Value)))
            .Select(silo => silo.Until == 0 ? silo with { Until = _lastExpiry } : silo)
            .OrderBy(static silo => silo.Key)
            .ThenByDescending(static silo => silo.Until)
            .DistinctBy(static silo => silo.Key)
            .ToArray();
        import.LacksOldSilos = old is [];
        var founders = import
            .NewSilos.Select(static silo => new SiloKey(silo.Key, silo.Value))
            .OrderBy(static silo => silo.Key);
        import.State.Put(SiloKeys.RowKey, old.Concat(founders).ToArray());
    }

    private static bool IsRoom(string? room) =>
        room is null
        || (room.StartsWith(IdempotencyStore.Rooms, StringComparison.Ordinal) && !CallIdSweeper.IsTotal(room));

    private static SpentId Read(ReadOnlyMemory<byte> value)
    {
        try
        {
            return SpentId.Read(value);
        }
        catch (Exception damage) when (StoredForm.IsDamage(damage))
        {
            throw new InvalidDataException(
                "A call id must be an array of its expiry, digest, result and counter.",
                damage
            );
        }
    }
}
