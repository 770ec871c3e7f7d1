using System.Text.Encodings.Web;

namespace OrleansPbft.ReplicatedGrains;

/// <summary>An operation for the replicas of a <c>ReplicatedGrainTester</c>.</summary>
/// <param name="Microseconds">The time that the grains see, in microseconds since the Unix epoch.</param>
/// <param name="Sequence">Its sequence number; 0 for a read that is not ordered.</param>
/// <param name="Import">The lines of an export that replace the state first; null for none.</param>
/// <param name="Agreed">
/// An ordered operation is sent twice. With null, a replica only runs the trial. Then it receives the outcome to apply,
/// which is empty if the replicas did not agree.
/// </param>
/// <param name="Seed">The seed of the random numbers; null for the sequence number, so that tests are repeatable.</param>
internal sealed record TestOperation(
    byte[] Operation,
    UInt128 Client,
    long Microseconds,
    long Sequence,
    string? Import = null,
    string[]? Members = null,
    byte[]? Agreed = null,
    bool IsStateFull = false,
    string[]? AllowedRemovals = null,
    ulong? Seed = null,
    int FormatVersion = FormatVersions.Newest
);

/// <summary>Everything about an operation that replicas must agree on.</summary>
/// <param name="Bytes">For a trial, the encoded <see cref="CallOutcome"/>. Otherwise the encoded results.</param>
internal sealed record TestOutcome(byte[] Bytes)
{
    public OperationResult Read() =>
        OperationResults.TryRead(Bytes, out var results)
            ? results[0]
            : throw new FormatException("A replica's results are malformed.");
}

/// <summary>Executes operations as a replica with the default options does, without a protocol around it.</summary>
internal sealed class TestReplica : IGrainServiceObserver
{
    private readonly ReplicatedState _state;
    private readonly ReplicatedGrainService _service;
    private TriedCall _lastTried;

    public TestReplica(GrainClasses classes)
    {
        _service = new(classes, observer: this)
        {
            RoleAuthority = [Authority],
            Options = new() { Cluster = new(4) },
        };
        _state = new(_service.Options, default, _service) { OnOperationFailed = (_, _, failure) => Failure = failure };
    }

    /// <summary>The client that may assign names and roles to other clients in a test.</summary>
    public static ClientId Authority { get; } = new(UInt128.MaxValue);

    /// <summary>
    /// The last exception in the latest operation, including its nested and scheduled calls; null if there was none.
    /// </summary>
    public Exception? Failure { get; private set; }

    /// <summary>The last grain call that the latest trial began, not counting nested calls; null for none.</summary>
    public string? LastCall { get; private set; }

    public ProtocolOptions Options => _state.Options;

    public ServiceState Values => _service.Values;

    public OutboxStore Outbox => new(_service.Values);

    /// <summary>The sequence number of the newest event, work, request, grain, entry or erasure, whose positions must not be used again.</summary>
    public static long LastSequenceIn(StateTable table)
    {
        var store = new OrderedStore();
        store.Restore(table);
        var values = new ServiceState(store);
        return EventLog
            .PublishersIn(values)
            .Select(log => new EventLog(values, log).Latest.Sequence.Value)
            .Concat(new WorkStore(values).All.OfType<QueuedWork>().Select(static work => work.Position.Sequence.Value))
            .Concat(new FailedWorkStore(values).All.Select(static failed => failed.Id.Sequence.Value))
            .Concat(
                from failed in new FailedWorkStore(values).All
                select values.Get(Formats.PositionText, FailedWorkStore.EndOf(failed.Work.Path)).Sequence.Value
            )
            .Concat(new OutboxStore(values).All.Select(static request => request.Position.Sequence.Value))
            .Concat(
                values
                    .Range(StoredOwners.Format, OwnerRows.Prefix)
                    .Select(static row => row.Value?.Since?.Position.Sequence.Value ?? 0)
            )
            .Concat(
                from path in values.Keys(GrainMetadata.Prefix).Select(GrainPath.Parse).OfType<GrainPath>()
                select new ErasureMark(values, path).Position?.Sequence.Value ?? 0
            )
            .Concat(
                from row in values.RangeBytes(HistoryStore.Prefix)
                where !HistoryStore.IsHeader(row.Key)
                select values.Decode(StoredEntry.Format, row.Bytes).Sequence
            )
            .DefaultIfEmpty()
            .Max();
    }

    /// <summary>Builds the grains' replicated state from an export in JSON Lines.</summary>
    /// <exception cref="InvalidDataException">A line is malformed, or of another format.</exception>
    public StateTable Parse(string lines)
    {
        var (table, revision) = (new StateTable { DerivesListings = true }, 0L);
        List<Row> large = [];
        foreach (
            var (index, line) in lines
                .Split('\n', StringSplitOptions.TrimEntries)
                .Index()
                .Where(static numbered =>
                    numbered.Item.Length > 0 && numbered.Item != GrainImport.TestDataLine.TrimEnd()
                )
        )
        {
            try
            {
                var (service, entry) = ExportedEntry.Parse(line);
                if (service.Split('/')[0] != _service.Name.Split('/')[0])
                    continue;
                if (service != _service.Name)
                    throw new InvalidDataException(
                        $"The line has the format {service}, but this version reads {_service.Name}."
                    );
                if (entry.Value.Length <= ServiceState.PartBytes)
                    table.Apply(entry);
                else
                    large.Add(entry);
                revision = Math.Max(revision, entry.Version);
            }
            catch (InvalidDataException bad)
            {
                throw new InvalidDataException($"Line {index + 1} cannot be imported. {bad.Message}", bad);
            }
        }

        table.SetHeader(BitConverter.GetBytes(revision));
        var store = new OrderedStore();
        store.Restore(table);
        foreach (var row in large)
            new ServiceState(store).PutBytes(Encoding.UTF8.GetString(row.KeySpan), row.Value.Span);
        return store.State;
    }

    public string DescribeDifference(byte[] outcome) =>
        new OutcomeComparer(_lastTried, _service.ToText).Describe(outcome);

    public string Export(bool withNames = true) => Export(_service.State, withNames);

    public static string Export(StateTable state, bool withNames = true)
    {
        using MemoryStream lines = new(),
            spool = new();
        using var writer = new ExportWriter(lines, spool, JavaScriptEncoder.UnsafeRelaxedJsonEscaping);
        foreach (var entry in state.Scan(KeyRange.All).Where(row => withNames || !IsOfNames(row)))
            writer.Write(ReplicatedGrainService.TableName, entry);
        writer.Complete();
        return Encoding.UTF8.GetString(lines.ToArray());
    }

    public void OnFailed(string call, Exception failure) => Failure = failure;

    public void OnOutboxChanged() { }

    public void OnEnded(GrainOperationTrace operation) { }

    /// <summary>True if a replica would hold back its answer to this read until there are new events.</summary>
    public bool IsAwaited(ReadOnlySpan<byte> read, ClientId client) =>
        _state.ReadAlone(read, client).Awaited is not null;

    private static bool IsOfNames(Row row) =>
        Encoding.UTF8.GetString(row.KeySpan) is var key
        && GrainRows.KindOf(key) is { } kind
        && (
            kind.Prefix == GrainRows.SealingKeys
            || Array.Exists(ClientDirectory.Rows, own => own.Prefix == kind.Prefix)
            || key.StartsWith($"{kind.Prefix}{RoleCalls.HistorySubject}/", StringComparison.Ordinal)
        );

    public TestOutcome Run(TestOperation operation)
    {
        if (operation.Agreed is null)
            (Failure, LastCall) = (null, null);
        _service.Members = new([.. operation.Members ?? []], []);
        if (operation.Import is { } lines)
        {
            _service.Removals = new(operation.AllowedRemovals ?? []);
            _service.Restore(Parse(lines));
        }

        var context = new OperationContext(
            new(operation.Client),
            new(operation.Microseconds),
            new(operation.Sequence),
            0,
            operation.Seed ?? (ulong)operation.Sequence,
            operation.FormatVersion
        )
        {
            IsStateFull = operation.IsStateFull,
        };
        if (operation.Sequence == 0)
            return new(_state.RunAlone(operation.Operation, context, isRead: true));
        if (operation.Agreed is { } outcome)
            return new(_state.ApplyAlone(operation.Operation, context, outcome));
        var tried = _state.TryAlone(operation.Operation, context);
        _lastTried = tried;
        if (tried.Trace is List<GrainCallTrace> calls && calls.FindLast(static call => call.Depth == 0) is { } last)
            LastCall = $"{last.Grain}/{last.Key}.{last.Method}";
        return new(tried.Outcome.ToArray());
    }
}
