using System.Diagnostics;
using System.Diagnostics.CodeAnalysis;
using OrleansPbft.Core;
using OrleansPbft.Node;
using OrleansPbft.Security;
using OrleansPbft.Simulator.Network;
using OrleansPbft.Simulator.Storage;

namespace OrleansPbft.Simulator.Cluster;

/// <summary>One replica of a cluster without epochs: a real node, with simulated clocks, disk and network.</summary>
[SuppressMessage("Design", "CA1001", Justification = "A simulated process ends by a crash, and closes nothing.")]
internal sealed class SimulatedReplica : IReplicaEpoch, IEnvelopeSink, ILoopObserver
{
    private readonly SimulatedCluster _cluster;
    private readonly Func<IStateMachine> _service;
    private readonly LoopOptions _options;
    private readonly VirtualTime _time;
    private readonly NodeTime _clocks;
    private readonly FaultSwitch _faults;
    private IEnumerable<JournalRecord> _recovered;
    private ReplicaHost _host; // each restart replaces the host and the driver
    private NodeDriver _driver;

    public SimulatedReplica(
        SimulatedCluster cluster,
        ReplicaId id,
        Func<IStateMachine> service,
        LoopOptions loop,
        ReplicaDisk disk
    )
    {
        _cluster = cluster;
        _time = cluster.Time;
        _service = service;
        _options = loop;
        _clocks = new(_time, loop);
        Id = id;
        Disk = disk;
        _faults = new(id, this, _clocks);
        Boot();
    }

    public ReplicaId Id { get; }

    public ObservedService Service { get; private set; }

    public ReplicatedState State => _host.State;

    public Replica Machine { get; private set; }

    public LeaderSupervisor Leader => _host.Loop.Leader;

    public ClientShares ClientShares => _host.Loop.Shares.Clients;

    /// <summary>The replica's faulty behaviour; null while the replica is correct.</summary>
    public Behaviour? Behaviour
    {
        get;
        set
        {
            field = value;
            _faults.Set(value);
            _driver.Wake(); // resumes a loop that the previous behaviour paused
        }
    }

    /// <summary>
    /// Decides which requests its leader gets a second time, without the replica's knowledge; null for none.
    /// </summary>
    public Prng? OrdersAgain { get; set; }

    /// <summary>The part that survives a crash.</summary>
    public ReplicaDisk Disk { get; }

    /// <summary>True if the plan has ever damaged its rows. They may have been repaired since.</summary>
    public bool WasSpoiled { get; private set; }

    /// <summary>The other running replica with the same key; null if there is none.</summary>
    public SimulatedReplica? Twin { get; set; }

    /// <summary>
    /// If there is a twin, the addresses that this replica can hear and reach. The twin has all others.
    /// </summary>
    public Func<int, bool> Reaches { get; set; } = static _ => true;

    public bool IsCrashed { get; private set; }

    /// <summary>Called when the replica crashed because its disk did, not because of <see cref="Crash"/>.</summary>
    public Action<SimulatedReplica> OnPowerLost { get; set; } = static _ => { };

    /// <summary>Called when the replica reports that a state transfer or a repair is done.</summary>
    public Action OnStateReported { get; set; } = static () => { };

    /// <summary>True while something is being written to the disk.</summary>
    public bool IsFlushing => !IsCrashed && _host.Loop.NeedsFlush;

    /// <summary>
    /// The reason why the replica waits for disk space and sends nothing; null if the disk is not full.
    /// </summary>
    public string? DiskFullReason => _host.DiskFullReason;

    ClusterId IReplicaEpoch.Id => _cluster.Wire.Cluster;

    ProtocolOptions IReplicaEpoch.Options => _cluster.Options;

    // Even the replica's own proposals take the simulated network, so that other messages can overtake them.
    ReplicaWire IReplicaEpoch.Connect(ReplicaId replica, IEnvelopeSink network, ReplicaResources resources) =>
        _cluster.Wire.Boot(replica, _clocks, this) with
        {
            Faults = _faults,
        };

    public void Start() => _driver.Start(new(_host));

    /// <summary>
    /// Restarts the replica from its disk, as a new process. The replica stays down if the disk crashes during
    /// recovery.
    /// </summary>
    public void Restart()
    {
        try
        {
            Boot();
        }
        catch (SimulatedCrashException)
        {
            LosePower();
            return;
        }

        Resume();
    }

    /// <summary>
    /// Recovers from the records on the disk and starts. The replica stays down if the disk crashes during recovery.
    /// </summary>
    public void Resume()
    {
        IsCrashed = false;
        try
        {
            Machine.Recover(_recovered);
        }
        catch (SimulatedCrashException)
        {
            LosePower();
            return;
        }

        _cluster.Observer.OnRestarted(this, _recovered);
        Start();
        if (!IsCrashed)
            _cluster.Observer.OnRecovered(this);
    }

    /// <summary>Stops the replica at once. Data that was not durable may be lost.</summary>
    public void Crash()
    {
        if (IsFlushing)
            _cluster.Report.Count(Occurrence.CrashLostUnflushed);
        IsCrashed = true;
        _driver.Stop();
        Disk.Crash();
    }

    /// <summary>
    /// Damages random rows on the disk of the running replica. Does nothing unless the disk is a
    /// <see cref="JournalDisk"/>.
    /// </summary>
    public void SpoilRows(int perMille, Prng random)
    {
        if (Disk is not JournalDisk { Storage.Engine: { } engine })
            return;
        try
        {
            WasSpoiled = true;
            _cluster.Report.Count(Occurrence.RowsSpoiled, engine.Spoil((_, _) => random.Chance(perMille)));
        }
        catch (SimulatedCrashException)
        {
            LosePower();
        }
    }

    /// <summary>Tells the replica that its process is about to stop, so that a primary gives up its view.</summary>
    public void Resign() => _host.Resign();

    /// <summary>Tells the replica that a peer refuses connections.</summary>
    public void OnGone(ReplicaId peer) => _host.OnGone(peer);

    /// <summary>Receives an envelope from the network.</summary>
    public void Receive(int from, ReadOnlyMemory<byte> envelope)
    {
        if (!Reaches(from))
            Twin!.Receive(from, envelope); // only a replica with a twin does not reach everybody
        else if (IsCrashed)
            _cluster.Report.Count(Occurrence.ActedCrashed);
        else
            _host.Deliver(
                new(envelope, from < _cluster.Options.Cluster.Replicas ? from : IncomingEnvelope.FromClients)
            );
    }

    void IEnvelopeSink.ToReplica(ReplicaId to, ReadOnlyMemory<byte> envelope, ActivityContext trace) =>
        Send(to.Index, envelope);

    void IEnvelopeSink.ToClient(ClientId to, ReadOnlyMemory<byte> envelope)
    {
        if (_cluster.AddressOf(to) is { } address)
            Send(address, envelope);
    }

    void ILoopObserver.OnVerified(int origin, IReadOnlyList<Input> inputs)
    {
        if (inputs.Count > 1)
            _cluster.Report.Count(Occurrence.PacksVerified);
        foreach (var input in inputs)
        {
            if (input is { Kind: InputKind.PrePrepare, PrePrepare.IsUnauthenticated: true })
                _cluster.Report.Count(Occurrence.ProposalsDoubted);
            _cluster.Observer.OnReceived(Id.Index, AddressOf(origin, input), input);
        }
    }

    void ILoopObserver.OnRejected(int origin, RejectReason reason)
    {
        _cluster.Report.Count(
            reason == RejectReason.UnknownSessionKey ? Occurrence.SessionKeysUnknown : Occurrence.EnvelopesRejected
        );
        _cluster.Observer.OnRejected(Id.Index, origin, reason);
    }

    void ILoopObserver.OnStepped(Instant now, in Arrival arrival, ReadOnlySpan<Effect> effects)
    {
        if (arrival.Input.Kind != InputKind.None)
            _cluster.Observer.OnStepped(this, arrival.Input);
        foreach (ref readonly var effect in effects)
            _cluster.Observer.OnEffect(this, effect);
    }

    ActivityContext ILoopObserver.OnPerforming(Instant now, in Effect effect)
    {
        if (
            effect is
            {
                Kind: EffectKind.Report,
                Event.Kind: ProtocolEventKind.TransferCompleted or ProtocolEventKind.StateRepaired,
            }
        )
        {
            _cluster.Observer.OnStateReported(this, effect.Event);
            OnStateReported();
        }
        else if (effect.Kind == EffectKind.Order && OrdersAgain is { } random && random.Chance(300))
        {
            OrderAgain(effect.Request!, TimeSpan.FromMilliseconds(random.Between(1, 200)));
        }

        return default;
    }

    void ILoopObserver.OnSending(Instant now, ReplicaSet to, in Effect effect) =>
        _cluster.Observer.OnSent(Id.Index, to, effect.AsInput());

    void ILoopObserver.OnReplying(ReadOnlySpan<Reply> replies)
    {
        if (Behaviour is not null)
            return; // a faulty replica may send other replies than these
        foreach (var reply in replies)
            _cluster.Observer.OnReplied(this, reply);
    }

    /// <summary>
    /// Called when a loop ends with an exception. If the disk crashed, the process ends with it. Anything else is a
    /// bug, or a property that a checker found broken.
    /// </summary>
    void ILoopObserver.OnHalted(Exception reason)
    {
        if (reason is SimulatedCrashException)
            LosePower();
        else
            _time.Fail(reason);
    }

    private int AddressOf(int origin, in Input input) =>
        origin != IncomingEnvelope.FromClients
            ? origin
            : input.Kind switch
            {
                InputKind.Request => _cluster.AddressOf(input.Request.Id.Client),
                InputKind.Read => _cluster.AddressOf(input.Read.Client),
                _ => null,
            } ?? origin;

    private void LosePower()
    {
        Crash();
        OnPowerLost(this);
    }

    [MemberNotNull(nameof(Service), nameof(Machine), nameof(_recovered))]
    [MemberNotNull(nameof(_host), nameof(_driver))]
    private void Boot()
    {
        var journal = Disk.Open(out _recovered);
        Service = new(_service(), (in OperationContext context, ReadOnlySpan<byte> operation) =>
            _cluster.Observer.OnApplied(this, context, operation)
        );
        var clock = new HostClock(_clocks);
        var leader = new SimulatedLeader(_time, _options) { OnMishap = mishap => _cluster.Report.Count(mishap) };
        _driver = new(_time, _options, clock, node => node.Step(leader.Order));
        var endorsed = _cluster.EndorsedService?.Invoke(Id);
        var resources = new ReplicaResources
        {
            Clock = clock,
            Network = this,
            Wake = _driver.Wake,
            RunInBackground = _driver.RunInBackground,
            ServiceThread = endorsed?.Thread,
            Observe = _ => this,
            StateCacheBytes = 4096L * Id.Index * Id.Index, // replicas differ in their caches, and the first has none
            EnvelopesPerIteration = _options.EnvelopesPerIteration,
        };
        IReplicatedService[] services = endorsed is { Service: var second } ? [Service, second] : [Service];
        _host = new(this, Id, services, new(journal, Disk.OpenState()), resources);
        Machine = _host.Inspect(static machine => machine);
    }

    private void OrderAgain(Request request, TimeSpan after)
    {
        _cluster.Report.Count(Occurrence.ActedOrderTwice);
        _time.After(after, () =>
        {
            Leader.Add(LeaderInput.Of(request));
            _host.Loop.Post(Input.Tick);
        });
    }

    private void Send(int to, ReadOnlyMemory<byte> envelope)
    {
        if (envelope.Length > 1 && envelope.Span[1] == (byte)MessageKind.SessionKey)
            _cluster.Report.Count(Occurrence.SessionKeysSaid);
        if (Twin is null)
            _cluster.Network.Send(Id.Index, to, envelope);
        else
            SendAsTwin(to, envelope);
    }

    /// <summary>
    /// Sends a message of a twin. Messages to itself stay in this process. Those to others reach only its side.
    /// </summary>
    private void SendAsTwin(int to, ReadOnlyMemory<byte> envelope)
    {
        _cluster.Report.Count(Occurrence.ActedTwins);
        if (to == Id.Index)
            _time.After(SimulatedNetwork.ToSelf, () => _host.Deliver(new(envelope, to)));
        else if (Reaches(to))
            _cluster.Network.Send(Id.Index, to, envelope);
    }
}
