namespace OrleansPbft.ReplicatedGrains;

/// <summary>
/// The replicated grains as one service of a replica. A <see cref="GrainRunner"/> tries their calls, and the
/// <see cref="GrainOutcomeApplier"/> follows the agreed outcomes. This class connects those two with the rest of the silo.
/// </summary>
internal sealed class ReplicatedGrainService
    : IEndorsedService,
        ILedgerAccess,
        ICallRecorder,
        IWatchedService,
        IPrefetchedService,
        IBacklogSource,
        IDomainSource,
        IUpgradePreview
{
    public const string TableName = ExportedEntry.GrainsTable;

    private readonly GrainClasses _classes;
    private readonly WorkClock? _clock;
    private readonly IGrainServiceObserver? _observer;
    private readonly GrainOutcomeApplier _applier;

    /// <param name="clock">Notified when scheduled work is due; null if no scheduler polls are sent.</param>
    public ReplicatedGrainService(GrainClasses classes, WorkClock? clock = null, IGrainServiceObserver? observer = null)
    {
        (_classes, _clock, _observer) = (classes, clock, observer);
        _applier = new(
            new(),
            clock,
            observer,
            new IndexBacklog(() => classes.Indexes.CountUnindexed(Values)),
            new UpgradePoll(IsOutdated)
        );
    }

    public string Name => TableName;

    public IOutcomeApplier Applier => _applier;

    public StateTable State => _applier.State;

    public ServiceState Values => _applier.Values;

    /// <summary>The cluster that new entries of histories name.</summary>
    public ClusterId Cluster { get; set; }

    /// <summary>The clients that may give names and roles. They are part of the cluster's configuration.</summary>
    public RoleAuthorityList RoleAuthority { get; set; } = [];

    /// <summary>The clients that may use the cluster; null if all may.</summary>
    public IClientList? ListedClients { get; set; }

    /// <summary>The key of a restored local cluster's silo, and then those of its predecessors.</summary>
    public ClientId[] SiloKeys { get; set; } = [];

    /// <summary>The removals that the members have approved. Set this before <see cref="Restore"/>.</summary>
    public RemovalConsent Removals { get; set; } = RemovalConsent.None;

    /// <inheritdoc cref="GrainOutcomeApplier.Members"/>
    public MemberKeys Members
    {
        get => _applier.Members;
        set => _applier.Members = value;
    }

    /// <summary>The cluster's options, for its format and its limits. Set this before <see cref="Restore"/>.</summary>
    public ProtocolOptions Options
    {
        get => field ?? throw new InvalidOperationException("The grains do not know their cluster's options yet.");
        set;
    }

    public IReadOnlyDictionary<string, int> Waiting => Feature<OutboxBacklog>().Waiting;

    public WaitingWork? OldestWork => Feature<WorkBacklog>().Oldest;

    public WaitingWork? OldestHeld => Feature<WorkBacklog>().OldestHeld;

    public FailedWorkCount FailedWork => Feature<WorkBacklog>().Failed;

    public string? RetriedWork => Feature<WorkBacklog>().Retried;

    public WaitingWork? OldestRequest => Feature<OutboxBacklog>().Oldest;

    public long UnindexedGrains => Feature<IndexBacklog>().Unindexed;

    public long UnmigratedGrains => Feature<MigrationBacklog>().Failed;

    public CallIdUsage CallIds => Feature<CallIdSweeper>().Usage;

    public GrowthCounters Growth => _applier.Growth;

    public bool WasLastPrivileged => _applier.WasLastPrivileged;

    public bool Restore(StateTable state) => _applier.Restore(state);

    public void EndBatch() => _applier.EndBatch();

    public IReadOnlyCollection<string>? TakeChanged() => _applier.TakeChanged();

    public IEnumerable<GrainCallTrace> CallsIn(long sequence) => _applier.CallsIn(sequence);

    public ICallRunner CreateRunner(ProtocolOptions options, OperationFailureHandler onFailed) =>
        new GrainRunner(_classes, options, GetSettings)
        {
            OnFailed = onFailed,
            Observer = _observer,
            Clock = _clock,
        };

    public IReadOnlyList<string> FindLosses(StateTable saved) =>
        UpgradeCheck.FindLosses(_classes, saved, Options, Removals);

    public UpgradePreview Preview(StateTable saved) => UpgradeCheck.Preview(_classes, saved, Options, Removals);

    public bool IsPoll(ReadOnlySpan<byte> operation) => WorkScheduler.IsPoll(operation);

    public bool IsBackground(ReadOnlySpan<byte> operation) =>
        operation.StartsWith("{\"grain\":\"\""u8)
        && GrainCall.NameIn(operation)
            is nameof(GrainCall.Remind)
                or nameof(GrainCall.LatestEvent)
                or nameof(GrainCall.ReadEvents)
                or nameof(GrainCall.WaitForEvents)
                or nameof(GrainCall.ReadChanges)
                or nameof(GrainCall.ScanValues)
                or nameof(GrainCall.ReadValue)
                or nameof(GrainCall.IsWaiting)
                or nameof(GrainCall.Answer);

    public string Describe(ReadOnlySpan<byte> operation) =>
        _applier.LastDiscarded is { } work && IsPoll(operation)
            ? $"scheduled work (last failed: {work})"
            : GrainCall.NameIn(SignedCall.TryParse(operation)?.Call.Encode() ?? operation) ?? "a malformed call";

    public byte[]? ToText(ReadOnlyMemory<byte> value) => StoredForm.TryToJson(JoinedRow.Split(value).Record);

    /// <summary>The name of a client; null if it has none. Call this between requests.</summary>
    public string? FindName(ClientId client) => new ClientDirectory(Values, RoleAuthority).Find(client)?.Name;

    /// <inheritdoc cref="GrainRunner.Inspect"/>
    /// <remarks>Call this between requests.</remarks>
    public JsonElement Inspect(GrainCall call)
    {
        using var culture = CommonCulture.Enter();
        var runner = new GrainRunner(_classes, Options, GetSettings);
        runner.Open(State);
        return JsonElement.Parse(runner.Inspect(call).Span);
    }

    /// <summary>
    /// Copies one grain's record and waiting work into a service of its own, for <see cref="Inspect"/>. Showing a state
    /// runs constructors and properties of the application. They may hang, so they must not run while the replica
    /// waits.
    /// </summary>
    /// <exception cref="OperationRejectedException">There is no such class, or the key does not fit it.</exception>
    public ReplicatedGrainService CopyRecord(GrainPath grain)
    {
        var copy = CopyRecords(grain.Name, [grain.Key]);
        _ = new WorkStore(Values).FindWorkOf(_classes.Resolve(grain).Path, copy.Values);
        return copy;
    }

    /// <summary>Like <see cref="CopyRecord"/>, for the grains of a page, and without their waiting work.</summary>
    public ReplicatedGrainService CopyRecords(string grain, IEnumerable<string> keys)
    {
        var copy = new ReplicatedGrainService(_classes) { Members = Members, Options = Options };
        foreach (var key in keys)
        {
            var path = $"{_classes.Resolve(new(grain, key)).Path}";
            if (Values.FindBytes(path) is { } record)
                copy.Values.PutBytes(path, record.Span);
        }

        return copy;
    }

    /// <summary>Like <see cref="CopyRecord"/>, with a page of one of the grain's collections.</summary>
    public ReplicatedGrainService CopyEntries(GrainPath grain, EntryQuery query)
    {
        var copy = CopyRecord(grain);
        var (found, path) = _classes.Resolve(grain);
        using var culture = CommonCulture.Enter();
        using var transaction = new GrainTransaction(_classes, Values, GrainFormat.Of(Options));
        new CollectionReader(transaction, found, path, query).CopyTo(copy.Values);
        return copy;
    }

    bool ILedgerAccess.MayRead(ClientId reader, RecordedCall call) =>
        new LedgerReaders(Values, _classes, RoleAuthority, Cluster, Options).MayRead(reader, call);

    bool ILedgerAccess.IsNamed(ClientId client) => ClientDirectory.Contains(Values, client);

    IEnumerable<byte[]> IPrefetchedService.PredictKeys(
        IEnumerable<(ClientId Client, ReadOnlyMemory<byte> Bytes)> operations
    ) => RowPredictor.Predict(_classes, operations).Select(Encoding.UTF8.GetBytes);

    IEnumerable<byte[]> IPrefetchedService.PredictExpiring(
        Instant now,
        int operations,
        Func<KeyRange, IEnumerable<Row>> scan
    ) => Feature<CallIdSweeper>().Predict(now, operations, scan);

    string? IDomainSource.DomainOf(ClientId client) => new ClientDirectory(Values, RoleAuthority).DomainOf(client);

    string? IDomainSource.AuthorOf(ReadOnlySpan<byte> operation) =>
        !SignedCall.IsToken(operation)
        && GrainCall.Decode(operation) is { Grain: "", Call: nameof(GrainCall.Answer), Args: [_, var answer, ..] }
            ? ServiceJson.Decode<MemberAnswer>(answer.Json.Span).Member
            : null;

    /// <remarks>A poll has no personal data, and runs the work of any organisation.</remarks>
    bool IDomainSource.IsPermanent(ReadOnlySpan<byte> operation) =>
        !SignedCall.IsToken(operation)
        && GrainCall.Decode(operation)
            is {
                Grain: "",
                Call: nameof(GrainCall.SetRoles)
                    or nameof(GrainCall.AllowUsers)
                    or nameof(GrainCall.RemoveRoles)
                    or nameof(GrainCall.SetSealingKey)
                    or nameof(GrainCall.Remind)
            };

    private T Feature<T>() => _applier.Features.OfType<T>().Single();

    private bool IsOutdated() =>
        GrainFeatures.Create().Any(feature => feature.IsOutdated(Values, _classes, Removals, GrainFormat.Of(Options)));

    private GrainSettings GetSettings() =>
        new($"{Cluster}", RoleAuthority, ListedClients, Members, _applier.MayHaveHidden, _applier.Restores, Removals)
        {
            SiloKeys = SiloKeys,
        };
}
