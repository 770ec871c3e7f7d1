namespace OrleansPbft.ClientConsole.Demos;

/// <summary>
/// Gives a <see cref="Demo"/> access to a running cluster, and to the narrator that prints the demo's steps. Remembers
/// the replicas into which the demo has injected faults, so that those faults can be healed.
/// </summary>
internal sealed class DemoStage(
    Uri endpoint,
    EpochFollower connection,
    Narrator narrator,
    TimeSpan requestTimeout,
    TimeProvider time,
    CancellationToken cancellationToken
) : IAsyncDisposable
{
    private static readonly TimeSpan SettleTimeout = TimeSpan.FromSeconds(30);
    private static readonly TimeSpan PollInterval = TimeSpan.FromMilliseconds(100);

    private readonly List<DemoClient> _clients = [];
    private readonly SortedSet<int> _faulty = [];
    private readonly HashSet<(int Replica, string Sentence)> _knownEvidence = [];

    public Uri Endpoint => endpoint;

    public Narrator Narrator => narrator;

    public TimeProvider Time => time;

    public ClusterSize Cluster => connection.Cluster.Size;

    /// <summary>The key of the scenario's own entry in the key-value store.</summary>
    public string Key { get; private set; } = "demo";

    /// <summary>Makes a client with a key of its own.</summary>
    public DemoClient OpenClient(TimeSpan? timeout = null)
    {
        var client = new DemoClient(connection, timeout ?? requestTimeout, time, cancellationToken);
        if (_clients.Count == 0)
            Key = $"demo/{client.Id.ToString()[..8]}";
        _clients.Add(client);
        return client;
    }

    public Task<StatusDocument> StatusAsync() => StatusDocument.FetchAsync(endpoint, cancellationToken);

    /// <summary>Returns the reason why the cluster cannot play a scenario now, with a remedy; null if the cluster is ready.</summary>
    public async Task<string?> FindObstacleAsync()
    {
        if (!connection.Cluster.Services.Contains(nameof(KeyValueStore)))
        {
            return $"The scenarios need a key-value store, and this cluster replicates {connection.Cluster.Service}. "
                + $"Start a silo with Pbft:Service={nameof(KeyValueStore)}.";
        }

        if (Cluster.MaxFaulty == 0)
            return "This cluster tolerates no fault. Start a silo with Pbft:Replicas=4 or more.";
        var status = await StatusAsync();
        if (Array.Find(status.Replicas, static replica => replica.Fault is not null) is { } faulty)
        {
            return $"Replica {faulty.Id} already has an injected fault ({faulty.Fault}). Heal it first: {LaunchCommands.Console} fault {faulty.Id} heal";
        }

        status = await SettleAsync();
        LearnEvidence(status); // so that only new evidence is shown
        return Array.Find(status.Replicas, static replica => replica.State != "Normal") is { } abnormal
            ? $"Replica {abnormal.Id} is {abnormal.State}, so the cluster is already broken. 'status' shows details. Restart the silo for a working cluster."
            : null;
    }

    /// <summary>
    /// Waits until all replicas have the same view and state. Returns the last status, even if that did not happen in
    /// time.
    /// </summary>
    public async Task<StatusDocument> SettleAsync()
    {
        var began = time.GetTimestamp();
        while (true)
        {
            var status = await StatusAsync();
            if (IsSettled(status) || time.GetElapsedTime(began) > SettleTimeout)
                return status;
            await Task.Delay(PollInterval, time, cancellationToken);
        }
    }

    /// <summary>True if all replicas work normally, and have the same view and state.</summary>
    public static bool IsSettled(StatusDocument status) =>
        status.Replicas.All(static replica => replica is { State: "Normal", StateDigest: not "" })
        && status
            .Replicas.DistinctBy(static replica => (replica.View, replica.LastExecuted, replica.StateDigest))
            .Count() == 1;

    public async Task<StatusDocument> ShowSettledAsync() => await ShowStatusAsync(await SettleAsync());

    /// <summary>Checks that the replicas agree again, and tidies up.</summary>
    public async Task FinishAsync(DemoClient client, string expectation)
    {
        await narrator.CheckAsync(IsSettled(await ShowSettledAsync()), expectation);
        await DeleteEntryAsync(client);
    }

    /// <summary>
    /// Shows the status of the replicas, and any evidence of a faulty peer that a replica reports for the first time.
    /// </summary>
    public async Task<StatusDocument> ShowStatusAsync(StatusDocument status)
    {
        await narrator.ObserveAsync(Wording.Of(status), Wording.JsonOf(status));
        foreach (var (replica, sentence) in LearnEvidence(status))
        {
            var json = new
            {
                kind = "evidence",
                replica,
                says = sentence,
            };
            await narrator.ObserveAsync([$"replica {replica} has evidence: {sentence}"], json);
        }

        return status;
    }

    private List<(int Replica, string Sentence)> LearnEvidence(StatusDocument status) =>
        [
            .. status
                .Replicas.SelectMany(static replica => replica.Evidence.Select(sentence => (replica.Id, sentence)))
                .Where(_knownEvidence.Add),
        ];

    /// <summary>Adds 1 to the scenario's entry, and shows the answer and the reply of each replica.</summary>
    public async Task<ObservedRequest> IncrementAsync(DemoClient client) =>
        await ShowAsync(await client.SendAsync($"add 1 to {Key}", KeyValueOperation.Increment(Key)));

    /// <summary>Reads the scenario's entry, and shows the answer and the reply of each replica.</summary>
    public async Task<ObservedRequest> ReadAsync(DemoClient client, string who) =>
        await ShowAsync(await client.SendAsync($"{who} reads {Key}", KeyValueOperation.Get(Key)));

    public async Task<ObservedRequest> ShowAsync(ObservedRequest asked)
    {
        await narrator.ObserveAsync(Wording.Of(asked), Wording.JsonOf(asked));
        return asked;
    }

    public async Task InjectFaultAsync(int replica, string mode)
    {
        cancellationToken.ThrowIfCancellationRequested();
        _faulty.Add(replica);
        // This request cannot be cancelled, because an abandoned request might inject the fault after the clean-up has
        // healed the replica.
        var answer = await FaultAnswer.SetAsync(endpoint, replica, mode, CancellationToken.None);
        string[] warning = answer.Warning is null ? [] : [answer.Warning];
        await narrator.ObserveAsync(
            [
                $"replica {replica} is now faulty: {answer.Mode} ({answer.Faulty} faulty, {answer.Tolerated} tolerated)",
                .. warning,
            ],
            new
            {
                kind = "fault",
                replica,
                answer.Mode,
                answer.Faulty,
                answer.Tolerated,
            }
        );
    }

    /// <summary>Heals all faulty replicas. Returns how often each did something wrong.</summary>
    public async Task<IReadOnlyDictionary<int, long>> HealAsync()
    {
        var faults = await FaultsDocument.FetchAsync(endpoint, cancellationToken);
        var acts = new SortedDictionary<int, long>();
        foreach (var replica in _faulty.ToArray())
        {
            acts[replica] = faults.Replicas[replica].Acts;
            await FaultAnswer.SetAsync(endpoint, replica, null, CancellationToken.None);
            _faulty.Remove(replica);
            await narrator.ObserveAsync(
                [$"replica {replica} is healed. It did something wrong {acts[replica]} times"],
                new
                {
                    kind = "healed",
                    replica,
                    acts = acts[replica],
                }
            );
        }

        return acts;
    }

    /// <summary>Heals the replicas that a failed or stopped scenario left faulty.</summary>
    /// <returns>What failed and what to do, in a sentence; null if all are healed.</returns>
    public async Task<string?> HealRemainingAsync()
    {
        if (_faulty.Count == 0)
            return null;
        // Heal the replicas in parallel, because the process has little time left after Ctrl-C.
        string?[] failures = await Task.WhenAll(_faulty.Select(HealAsync));
        foreach (var replica in _faulty)
            await narrator.ObserveAsync([$"healing replica {replica}"], new { kind = "healed", replica });
        _faulty.Clear();
        return Array.Find(failures, static failure => failure is not null);

        async Task<string?> HealAsync(int replica)
        {
            try
            {
                await FaultAnswer.SetAsync(endpoint, replica, null, CancellationToken.None);
                return null;
            }
            catch (PbftException failure)
            {
                return $"Replica {replica} could not be healed: {failure.Message} If the silo still runs: {LaunchCommands.Console} fault {replica} heal";
            }
        }
    }

    public Task DeleteEntryAsync(DemoClient client) => client.SendAsync("tidy up", KeyValueOperation.Delete(Key));

    public async ValueTask DisposeAsync()
    {
        foreach (var client in _clients)
            await client.DisposeAsync();
    }
}
