using Microsoft.Extensions.Logging;
using OrleansPbft.GrainStore;
using OrleansPbft.Node;
using OrleansPbft.Services;
using OrleansPbft.Simulator.Cluster;
using OrleansPbft.Simulator.Storage;
using OrleansPbft.Storage;

namespace OrleansPbft.Simulator.Epochs;

/// <summary>A silo's process, from one start to the next crash. It gives a real node its clock, disk and network.</summary>
internal sealed class SimulatedProcess : INodeEnvironment, ILogger
{
    private const int NotReady = 1306;

    // The ids of log events that fail the run: the node is not ready for a proposal, could not report its readiness, or
    // was shown a conflicting history of epochs.
    private static readonly int[] Alarms = [NotReady, 1307, 1310];

    private readonly EpochRun _run;
    private readonly SimulatedSilo _silo;
    private readonly SimulatedStorage _disk;
    private readonly HostClock _clock;
    private readonly NodeDriver _driver;
    private ReplicaProbe? _created; // the probe of the most recently created replica

    public SimulatedProcess(EpochRun run, SimulatedSilo silo, SimulatedStorage disk)
    {
        (_run, _silo, _disk, _clock) = (run, silo, disk, new(run.Clock));
        var speed = new LoopOptions
        {
            WakeTime = TimeSpan.FromMicroseconds(run.Random.Between(1, 100)),
            FlushTime = TimeSpan.FromMicroseconds(run.Random.Between(50, 1500)),
        };
        var leader = new SimulatedLeader(run.Time, speed with { LeaderMishapsPerMille = 10 });
        _driver = new(run.Time, speed with { JobTime = 10 * speed.FlushTime }, _clock, node =>
            silo.Step(node, leader.Order)
        );
        Network = new SimulatedMemberNetwork(run, silo);
        Node = new(this, _clock, OnWoken);
    }

    public PbftNode Node { get; }

    public WorkClock Reminders { get; } = new();

    /// <summary>Null while the member runs no replica.</summary>
    public ReplicaProbe? Replica { get; private set; }

    public IMemberFolder Folder => _silo;

    public IMemberNetwork Network { get; }

    ILogger INodeEnvironment.Log => this;

    public IReadOnlyDictionary<string, string> Program => SimulatedProgram.Of(_silo.Version);

    public ProtocolOptions Options => _run.Options;

    public JournalOptions JournalOptions => _run.JournalOptions;

    public string DeclareLostCommand => "declare-lost";

    public void Run()
    {
        Node.FollowEpochs();
        _driver.Start(Node);
    }

    /// <summary>Ends the process at once, even in the middle of a step.</summary>
    public void Kill()
    {
        _driver.Stop();
        Node.StopFollowingEpochs();
        Node.Replica?.Dispose();
    }

    public MemberDirectory OpenDirectory() =>
        MemberDirectory.Open(_disk, _silo.Name, _silo.File, JournalOptions, createKey: _run.Keys.CreateOwned);

    public EpochContext CreateCluster(
        ClusterFile file,
        KeyPair? votingKey,
        string? inactive,
        ClusterConfiguration? proposed
    ) => EpochContext.CreateMember(file, _silo.Name, Options, votingKey, inactive, proposed, _run.Signatures);

    public ReplicaHost CreateReplica(EpochContext cluster, RecoveredJournal? journal)
    {
        var probe = _created = new(_run, _silo, cluster, Reminders);
        var resources = new ReplicaResources
        {
            Clock = _clock,
            Network = probe,
            Wake = _driver.Wake,
            RunInBackground = _driver.RunInBackground,
            Observe = machine => probe.Observe(machine, journal),
            AllowsFaults = true,
            ServiceThread = probe.Grains,
        };
        return probe.Host = new(cluster, probe.Id, probe.Services, ReplicaStorage.Of(journal), resources);
    }

    public void TryConnections(EpochContext cluster, ReplicaHost replica, KeyPair identity) =>
        _run.Report.Count(EpochWitness.EpochsTried);

    public void Enter(EpochContext cluster, ReplicaHost? replica)
    {
        (var left, Replica) = (Replica, replica is null ? null : _created);
        _silo.OnEntered(cluster.File!, left);
    }

    public Task<bool> CheckUpgradeAsync(long epoch, StateLease lease)
    {
        using var held = lease;
        var losses = Replica!.Grains!.FindLosses(lease.State);
        _run.Checker.Require(losses is [], $"Upgrade: {string.Join(' ', losses)}");
        return Task.FromResult(true);
    }

    public void StopForUpgrade() => _silo.RestartAfter(TimeSpan.Zero);

    public void OnSafeToStop() => _run.OnSafeToStop(_silo);

    /// <summary>If the disk has crashed, the process ends with it. Anything else is a bug, or a broken property.</summary>
    public void OnFailed(Exception failure)
    {
        if (failure is SimulatedCrashException)
            _silo.Crash();
        else
            _run.Time.Fail(failure);
    }

    IDisposable? ILogger.BeginScope<TState>(TState state) => null;

    bool ILogger.IsEnabled(LogLevel logLevel) => logLevel >= LogLevel.Warning;

    /// <summary>
    /// Treats logged exceptions as failures. A node only logs an exception in a handover and retries, which would
    /// otherwise hide bugs.
    /// </summary>
    void ILogger.Log<TState>(
        LogLevel logLevel,
        EventId eventId,
        TState state,
        Exception? exception,
        Func<TState, Exception?, string> formatter
    )
    {
        if (exception is not null)
            OnFailed(exception);
        else if (_run.Plan.HasOperatorMistakes && eventId.Id == NotReady)
            CountNotReady(formatter(state, exception));
        else if (Alarms.Contains(eventId.Id))
            OnFailed(new SimulationFailedException($"Log: {_silo.Name} says: {formatter(state, exception)}"));
    }

    /// <summary>A silo is also not ready if it lacks a proposed identity key or program. Those are other checks.</summary>
    private void CountNotReady(string message)
    {
        if (
            !message.Contains("identity key", StringComparison.Ordinal)
            && !message.Contains("proposed program", StringComparison.Ordinal)
        )
            _run.Report.Count(OperatorMistake.ValueNotReady);
    }

    /// <summary>A node wakes itself as soon as it knows a later epoch, before it writes anything for it.</summary>
    private void OnWoken()
    {
        _driver.Wake();
        var (entered, newest) = (Node.Epochs!.Cluster.Info.Epoch, Node.Epochs.Newest);
        if (newest.Current.Epoch == entered)
            return;
        _run.OnLearned(_silo, newest);
        _silo.OnLeaving(entered);
    }
}
