namespace OrleansPbft.GrainStore;

/// <summary>A key with which a silo signs the calls that reach it over HTTP or through Orleans.</summary>
/// <param name="Member">Null in a local cluster, or if it is unknown.</param>
/// <param name="Until">For a silo from before an import, when its last call id expires, in microseconds. Otherwise 0.</param>
internal sealed record SiloKey(ClientId Key, string? Member, long Until = 0) : IStoredRecord<SiloKey>
{
    public static SiloKey Map(ref RecordCodec c, SiloKey? r) =>
        new(c.Of("key"u8, r?.Key, Formats.Client), c.Of("member"u8, r?.Member), c.Of("until"u8, r?.Until));
}

/// <summary>The keys of the silos before and after an import, whose callers share their call ids.</summary>
/// <remarks>The row of an id has only a hash of its owner and the id, so no import can give it to another key.</remarks>
internal static class SiloKeys
{
    public const string RowKey = ExportedEntry.SilosKey;

    /// <summary>Lists the old silos whose ids hold for a key: its own member's, and those that no member succeeds.</summary>
    public static ClientId[] FindPredecessors(ServiceState state, ClientId client, Instant now) =>
        state.Get(Formats.ArrayOf<SiloKey>(), RowKey) is { } silos
        && Array.Find(silos, silo => silo.Key == client && silo.Until == 0) is { } own
            ?
            [
                .. from old in silos
                where old.Until > now.Microseconds
                where
                    old.Member == own.Member
                    || !Array.Exists(silos, other => other.Until == 0 && other.Member == old.Member)
                select old.Key,
            ]
            : [];
}
