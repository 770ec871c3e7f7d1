using OrleansPbft.Core;
using OrleansPbft.Node;
using OrleansPbft.Security;
using OrleansPbft.Storage;

namespace OrleansPbft.Server;

/// <summary>Hosts the <see cref="Leader"/> of one replica, and reports its status.</summary>
internal sealed class LeaderHost : MachineHost
{
    private readonly Leader _machine;
    private readonly LeaderLoop _loop;

    public LeaderHost(
        Leader machine,
        ReplicaKeys keys,
        EnvelopeVerifier verifier,
        ProtocolOptions options,
        HostClock clock,
        IReplicaJournal journal,
        IPeers peers,
        ReplicaMetrics metrics,
        FaultSwitch? faults,
        LeaderObserver observer,
        ILogger<LeaderHost> log
    )
        : base(keys.Signer, clock, faults, observer, log)
    {
        _machine = machine;
        Rejects = new(metrics, Id.Index);
        _loop = new(machine, MakeContext(options, journal, keys, verifier, peers));
    }

    public override RejectCounter Rejects { get; }

    protected override MachineLoop Loop => _loop;

    /// <summary>Takes the newest view and progress of the replica.</summary>
    public void Update(LeaderUpdate update) => _loop.Update(update);

    /// <inheritdoc cref="LeaderLoop.Close"/>
    public void Close() => _loop.Close();

    /// <summary>True once the leader is closed, and its replica has executed all that it proposed.</summary>
    public bool IsDrained
    {
        get
        {
            lock (_loop.Stepping)
                return _machine is { IsClosed: true, Outstanding: 0 };
        }
    }

    /// <summary>Gets the status of this leader.</summary>
    public LeaderStatus GetStatus()
    {
        lock (_loop.Stepping)
            return new(Id.Index, _machine.Queued, _machine.Outstanding, Rejects.Total, Halted);
    }
}
