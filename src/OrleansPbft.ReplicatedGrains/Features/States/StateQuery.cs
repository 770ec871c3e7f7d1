namespace OrleansPbft.ReplicatedGrains;

/// <summary>Answers the built-in calls that show the states of grains: one, a part of one, or a page.</summary>
/// <param name="isOfCopy">True if the operator reads copied records, for which no replica waits.</param>
internal sealed class StateQuery(BuiltInCall call, bool isOfCopy = false)
{
    /// <summary>The room of a page for its cursor, for a key whose state is left out, and for a signed outcome.</summary>
    private const int ReservedBytes = 32 << 10;

    /// <summary>The operator's page ends after so many stored bytes, which bounds the memory of whoever completes it.</summary>
    private const int MaxBytesOfOperator = 1 << 20;

    private const int BytesPerEntry = 20; // the JSON around a key and a state

    private readonly GrainTransaction _transaction = call.Transaction;
    private readonly StateView _view = new(call.Transaction, call.Name);
    private readonly List<(byte[] Key, byte[] State)> _page = [];
    private int _pageBytes;

    private int MaxResultBytes => _transaction.Call!.Runner.Options.MaxResultDataBytes;

    /// <summary>
    /// Returns a grain's stored fields and states as JSON, with member names in place of numeric ids, and only the
    /// count of each collection. Returns a JSON null if the grain has neither a record nor waiting work.
    /// </summary>
    public byte[] Get()
    {
        var reserved = _transaction.Relay is null
            ? 0
            : SignedOutcome.Returned([]).Length + SignedOutcome.RepetitionBytes;
        call.RequireReadable(GrainData.State, hasKey: true);
        return Show(_transaction.Caller is null ? int.MaxValue : MaxResultBytes - reserved);
    }

    /// <summary>Reads a part of the result of <see cref="Get"/>. It has no bytes if the state with that digest is gone.</summary>
    /// <remarks>An unordered read takes further parts from the cache. Replicas must agree on an ordered one, so that never does.</remarks>
    public ValuePart GetPart(int offset, string? digest)
    {
        call.RequireReadable(GrainData.State, hasKey: true);
        GrainMeter.ChargeEncoded(StateView.PartBytes);
        StateId id = new(call.Path, Member: nameof(GrainCall.ReadState), FeedKey: "");
        if (
            _transaction.Kind != InvocationKind.Read
            || _transaction.DecodedStates.FindUnchecked(id) is not FeedValue value
            || digest is null
            || value.Digest != digest
        )
        {
            var json = Show(room: int.MaxValue);
            value = new(json, Digest: Digest.Of(json).ToHex());
            _transaction.DecodedStates.Add(id, stored: default, value, json.Length);
        }

        return (digest is null || value.Digest == digest ? value : default).PartAt(offset);
    }

    /// <summary>Adds the next grain to the page. Returns false if that is full.</summary>
    /// <remarks>
    /// A state that no page has room for is left out, and ends its page. So are all states for the operator, whose read
    /// holds up the replica, and must therefore run no constructor of the application.
    /// </remarks>
    /// <exception cref="UnauthorizedAccessException">The reader may not read this grain's state.</exception>
    public bool TryAdd(string key)
    {
        var isOperator = _transaction.Caller is null;
        var room = (isOperator ? MaxBytesOfOperator : MaxResultBytes - ReservedBytes) - _pageBytes;
        if (_page is not [] && (room <= 0 || _transaction.Budget.Steps >= GrainPrices.MaxPageSteps))
            return false;
        GrainPath path = new(call.RequireReadable(call.Class, GrainData.State, key).Name, key);
        var stored = _transaction.State.FindBytes($"{path}")!.Value;
        var state = (isOperator && !isOfCopy) || stored.Length > room ? null : _view.ToJson(call.Class, path, stored);
        var name = ServiceJson.Encode(key);
        var bytes = BytesPerEntry + name.Length + (state?.Length ?? stored.Length);
        if (bytes > room && _page is not [])
            return false;
        _page.Add((name, bytes > room || state is null ? [.. "null"u8] : state));
        _pageBytes += bytes;
        return true;
    }

    /// <summary>Writes the <see cref="StatePage"/>, without parsing its states again.</summary>
    public byte[] Complete(string? next, long unindexed)
    {
        using var buffer = JsonBuffer.Rent();
        var writer = buffer.Writer;
        writer.WriteStartObject();
        writer.WriteStartArray("grains"u8);
        foreach (var (key, state) in _page)
        {
            writer.WriteStartObject();
            WriteRaw(writer, "key"u8, key);
            WriteRaw(writer, "state"u8, state);
            writer.WriteEndObject();
        }

        writer.WriteEndArray();
        writer.WriteString("next"u8, next);
        writer.WriteNumber("unindexed"u8, unindexed);
        writer.WriteEndObject();
        return buffer.Written.ToArray();
    }

    private static void WriteRaw(Utf8JsonWriter writer, ReadOnlySpan<byte> name, byte[] json)
    {
        writer.WritePropertyName(name);
        writer.WriteRawValue(json, skipInputValidation: true);
    }

    /// <param name="room">The waiting work is shortened to fit into so many bytes.</param>
    private byte[] Show(int room)
    {
        var (grain, path) = (call.Class, call.Path);
        var stored = _transaction.State.FindBytes($"{path}");
        var work = new WorkStore(_transaction.State).FindWorkOf(path);
        if (stored is null && work is null)
            return [.. "null"u8];
        if (grain.Version > 0 && work is { Held: [_, ..] held } && grain.FindMigration(new(stored)) is { } migration)
            throw new PbftMigrationPendingException(
                $"{MigrationInvocation.Refuse(path, migration).Message} Held for it: {string.Join(", ", held.Select(static one => $"{one.Method} waits for {one.WaitsFor}").Distinct())}."
            );
        var state = _view.ToJsonCached(grain, path, stored);
        return work is null ? state : AddWork(work, state, room);
    }

    /// <summary>
    /// Adds the work to a state's JSON object. It halves the lists until the result fits, and adds nothing if even empty
    /// lists do not fit.
    /// </summary>
    private static byte[] AddWork(GrainWork work, byte[] state, int maxBytes)
    {
        var record = GrainRecord.Join([(GrainWork.Member, work.Encode())]);
        var own = ValueWriter.ConvertToJson(record, dropsLabels: true, "The waiting work");
        byte[] both = "{}"u8.SequenceEqual(state) ? own : [.. state[..^1], (byte)',', .. own[1..]];
        if (both.Length <= maxBytes)
            return both;
        return work.IsEmpty ? state : AddWork(work.Halve(), state, maxBytes);
    }
}
