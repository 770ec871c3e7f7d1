namespace OrleansPbft.Server;

/// <summary>
/// One replica: it keeps the state of its view and the message log, votes on the primary's proposals, executes the
/// committed batches and replies to the clients. <see cref="Core.Agreement"/> implements the three phases.
/// </summary>
/// <remarks>
/// <para><see cref="Deliver"/> puts messages into a bounded inbox, and <see cref="RunAsync"/> works through
/// them.</para>
/// <para>An activation does not guarantee exclusive access, because Orleans can run two activations of a grain at once.
/// So the activation owns its replica through a <see cref="NodeLease"/>, and the next activation continues with the
/// same log and votes.</para>
/// </remarks>
/// <param name="federationThread">
/// Only in a federation: a thread that runs the replica in place of <see cref="RunAsync"/>, and also reads the peers'
/// connections.
/// </param>
[Reentrant] // messages must not wait for a query
[KeepAlive]
[Immovable]
[MemberSiloPlacement]
[RequiresReplica]
internal sealed class ReplicaGrain(
    SiloNodes nodes,
    CurrentEpoch epochs,
    GrainRoutes routes,
    IGrainFactory grains,
    ILogger<ReplicaGrain> log,
    NodeThread? federationThread = null,
    MembershipTableMonitor? membershipTable = null
) : Grain, IReplicaGrain, IDisposable
{
    /// <summary>
    /// How long the primary first waits for its leader grain before resetting that grain's state. The time is short,
    /// because the replica does nothing else meanwhile.
    /// </summary>
    private static readonly TimeSpan MinLeaderTimeout = TimeSpan.FromSeconds(1);

    /// <summary>Each time-out doubles the wait up to this limit, so that a slow leader still orders requests.</summary>
    private static readonly TimeSpan MaxLeaderTimeout = TimeSpan.FromSeconds(8);

    private HostedNode _node = null!; // set on activation
    private NodeLease? _lease;
    private ILeaderGrain? _leader;
    private TimeSpan _leaderTimeout = MinLeaderTimeout;
    private bool _isLeaderFailing;

    private long Key => this.GetPrimaryKeyLong();

    /// <summary>
    /// The view, the message log and the replicated state. They are replaced in each new epoch. Null while this silo
    /// runs no replica.
    /// </summary>
    private ReplicaHost? Replica => _node.Replica;

    private ReplicaHost RunningReplica =>
        Replica ?? throw new InvalidOperationException($"This silo runs no replica now. {epochs.Cluster.Inactive}");

    public override Task OnActivateAsync(CancellationToken cancellationToken)
    {
        // Activation must fail on the wrong silo. Otherwise callers would cache this activation's address, and all
        // their messages would be dropped.
        _node = nodes.Find(Key) ?? throw new InvalidOperationException($"There is no replica {Key} in this process.");
        return Start();
    }

    public Task Start()
    {
        if (_lease is null or { IsRevoked: true })
            _lease = _node.Lease(federationThread is null ? RunAsync : federationThread.RunAsync);
        return Task.CompletedTask;
    }

    /// <summary>Ends the loop after its current iteration. The silo then activates the grain again.</summary>
    public void Dispose() => _lease?.Revoke();

    /// <summary>Runs the replica, one iteration at a time, for as long as this activation holds the lease.</summary>
    /// <remarks>
    /// The loop runs on the thread pool, beside the grain's turns. So a disk that hangs blocks neither
    /// <see cref="Deliver"/> nor <see cref="GetStatus"/>, and replicated code never sees Orleans' scheduler.
    /// </remarks>
    private async Task RunAsync(PbftNode node, NodeLease lease)
    {
        using var work = new WorkSignal(nodes.Clock);
        lease.WakeWith(work.Set);
        while (!lease.IsRevoked)
        {
            if (node.BeginIteration() is { } loop)
            {
                // Verify what has arrived, enter it in the message log, vote, and execute what is committed.
                var round = loop.StepReplica();

                // At the primary, have the leader order the new requests, and check its proposals.
                if (round is not null)
                    loop.Accept(await OrderAsync(round, lease));

                // Make the votes and proposals durable, and only then send them and the replies.
                if (loop.Append())
                    loop.Flush();
            }

            await work.WaitAsync(until: node.WakeAt);
        }
    }

    /// <summary>
    /// Calls the leader grain. Returns null if the call fails. The replica then resets the leader's state, and passes
    /// it the waiting requests again.
    /// </summary>
    private async Task<LeaderAnswer?> OrderAsync(LeaderRound round, NodeLease lease)
    {
        try
        {
            _leader ??= grains.GetGrain<ILeaderGrain>(_node.GrainKey);
            var answer = await _leader.Order(new(round)).WaitAsync(_leaderTimeout, lease.Revoked);
            if (nodes.Clock.Now.Since(round.Now) < MinLeaderTimeout)
                _leaderTimeout = MinLeaderTimeout;
            _isLeaderFailing = false;
            return answer.Value;
        }
        catch (Exception failure) // the application's call filters can throw anything
        {
            if (failure is TimeoutException && _leaderTimeout < MaxLeaderTimeout)
                _leaderTimeout *= 2;
            if (!_isLeaderFailing && !lease.IsRevoked)
                log.LeaderFailed(round.Appointment.Replica, failure);
            _isLeaderFailing = true;
            return null;
        }
    }

    public Task Deliver(Envelope envelope)
    {
        Replica?.Deliver(envelope.ToIncoming());
        return Task.CompletedTask;
    }

    public Task<bool> DeliverAll(int silo, ImmutableArray<Envelope> envelopes)
    {
        // The sender may be in another epoch, so its id may not exist in this epoch. Its messages can be dropped then,
        // because the replica would reject them anyway.
        var (epoch, sender) = (epochs.Value, new ReplicaId(silo));
        if (Replica is not { } replica || !epoch.Cluster.Options.Cluster.Contains(sender))
            return Task.FromResult(true);
        foreach (ref readonly var envelope in envelopes.AsSpan())
        {
            if (envelope.Origin == Envelope.FromClients)
                routes.Of(epoch).ListenAt(sender, envelope);
            replica.Deliver(envelope.ToIncoming());
        }

        return Task.FromResult(replica.Loop.Inbox.HasRoom(sender));
    }

    public Task<ImmutableArray<UInt128>> Answer(ImmutableArray<ClientReply> replies) =>
        Task.FromResult<ImmutableArray<UInt128>>([
            .. replies.Where(reply => !routes.Current.Answer(reply)).Select(static reply => reply.Client).Distinct(),
        ]);

    public Task<long> GetView() => Task.FromResult(RunningReplica.Gauges.View);

    public Task<MessageLogDocument> GetLog()
    {
        var replica = RunningReplica;
        return Task.Run(() => replica.Inspect(machine => MessageLogReport.Of(replica.Id, machine)));
    }

    public async Task<ReplicaStatusDocument> GetStatus()
    {
        var cluster = epochs.Cluster;
        // Read the status on the thread pool. Reading waits while the replica is processing messages, and the grain
        // must keep accepting messages meanwhile.
        var status = Replica is { } replica
            ? await Task.Run(replica.Monitor.GetStatus)
            : ReplicaStatusDocument.Without(cluster.ReplicaOf(Key)?.Index ?? 0, ReplicaStatusDocument.Inactive) with
            {
                HaltedBecause = cluster.Inactive ?? "It is entering the next epoch.",
            };
        return status with
        {
            Epoch = cluster.Info.Epoch,
            Member = cluster.ReplicaOf(Key) is { } id ? cluster.NameOf(id) : null,
            Program = _node.Epochs?.ProgramDigest,
            FormatVersion = cluster.Options.FormatVersion,
            NewestFormatVersion = Core.FormatVersions.Newest,
            Health = membershipTable?.AddProblem(status.Health) ?? status.Health,
        };
    }

    public Task<byte[]> GetEpochs(long from) => Task.FromResult(epochs.Cluster.EncodeEpochs(from));

    public Task<TraceDocument?> GetTrace(string id) => Task.Run(() => epochs.Value.History.Find(id));

    public Task<FaultDocument> GetFault() =>
        Task.FromResult(Replica?.GetFault() ?? FaultDocument.None(epochs.Cluster.ReplicaOf(Key)?.Index ?? 0));

    public Task<FaultDocument> SetFault(string? mode)
    {
        if (mode is null)
            return Task.FromResult(RunningReplica.SetFault(null));
        return Fault.TryParse(mode, out var fault, out var problem)
            ? Task.FromResult(RunningReplica.SetFault(fault))
            : throw new ArgumentException(problem);
    }
}
