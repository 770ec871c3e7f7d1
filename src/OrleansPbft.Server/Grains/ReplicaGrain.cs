using System.Collections.Immutable;
using Orleans.GrainDirectory;
using Orleans.Placement;
using OrleansPbft.Admin;
using OrleansPbft.Node;
using OrleansPbft.ReplicatedGrains;

namespace OrleansPbft.Server;

/// <summary>One replica: it keeps the state of each view and the message log, votes, executes and replies.</summary>
/// <remarks>
/// The work is done by <see cref="Core.Replica"/>, and the three phases are in <see cref="Core.Agreement"/>. The grain
/// feeds it envelopes, except in a federation, whose links deliver them directly. It runs while the grain is active, but
/// outlives the activation on the thread of its node, so that a second one cannot vote a second time (ADR 0058).
/// </remarks>
[KeepAlive]
[Immovable]
[MemberSiloPlacement]
[GrainDirectory(ReplicaDirectory.Name)]
[RequiresReplica]
internal sealed class ReplicaGrain(SiloNodes nodes, CurrentEpoch epochs, MemberHost? member = null)
    : Grain,
        IReplicaGrain,
        IDisposable
{
    private IDisposable? _attachment;
    private long? _key;

    private long Key => _key ??= this.GetPrimaryKeyLong();

    /// <summary>Null while this silo runs no replica.</summary>
    private ReplicaHost? Replica => nodes.Find(Key)?.Node?.Replica;

    private ReplicaHost RunningReplica =>
        Replica ?? throw new InvalidOperationException($"This silo runs no replica now. {epochs.Cluster.Inactive}");

    public override Task OnActivateAsync(CancellationToken cancellationToken)
    {
        // Otherwise callers would remember this activation, and it would drop all that they send.
        var cluster = epochs.Cluster;
        if (cluster.ReplicaOf(Key) is { } replica && !cluster.Hosted.Contains(replica))
            throw new InvalidOperationException($"There is no replica {replica.Index} in this process.");
        return Wake();
    }

    public Task Wake()
    {
        _attachment ??= nodes.Find(Key)?.Attach(NodeRole.Replica);
        return Task.CompletedTask;
    }

    public void Dispose() => Interlocked.Exchange(ref _attachment, null)?.Dispose();

    public Task Deliver(Envelope envelope)
    {
        Replica?.Deliver(envelope.ToIncoming());
        return Task.CompletedTask;
    }

    public Task<bool> DeliverAll(int silo, ImmutableArray<Envelope> envelopes)
    {
        // The sender may be in another epoch. The replica refuses its envelopes then.
        var (epoch, sender) = (epochs.Value, new ReplicaId(silo));
        if (Replica is not { } replica || !replica.Cluster!.Options.Cluster.Contains(sender))
            return Task.FromResult(true);
        foreach (ref readonly var envelope in envelopes.AsSpan())
        {
            if (envelope.Origin == Envelope.FromClients)
                epoch.Replicas.ListenAt(sender, envelope);
            replica.Deliver(envelope.ToIncoming());
        }

        return Task.FromResult(replica.Loop.Inbox.HasRoom(sender));
    }

    public Task<ImmutableArray<UInt128>> Answer(ImmutableArray<ClientReply> replies) =>
        Task.FromResult<ImmutableArray<UInt128>>([
            .. replies
                .Where(reply => !epochs.Value.Replicas.Answer(reply))
                .Select(static reply => reply.Client)
                .Distinct(),
        ]);

    public async Task<ReplicaStatusDocument> GetStatus()
    {
        var cluster = epochs.Cluster;
        // Not on this turn: it waits for a step of the replica, which may be sending to other grains, and Orleans holds
        // a lock of this one during its first call.
        var status = Replica is { } replica
            ? await Task.Run(replica.GetStatus)
            : ReplicaStatusDocument.Without(cluster.ReplicaOf(Key)?.Index ?? 0, ReplicaStatusDocument.Inactive) with
            {
                HaltedBecause = cluster.Inactive ?? "It is entering the next epoch.",
            };
        return status with
        {
            Epoch = cluster.Info.Epoch,
            Member = cluster.ReplicaOf(Key) is { } id ? cluster.NameOf(id) : null,
            Program = member?.Epochs.ProgramDigest,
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
