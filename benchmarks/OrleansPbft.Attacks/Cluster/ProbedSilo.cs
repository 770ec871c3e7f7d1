using System.Collections.Concurrent;
using System.Diagnostics.Metrics;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using OrleansPbft.Core;
using OrleansPbft.GrainStore;
using OrleansPbft.Node;
using OrleansPbft.Server;

namespace OrleansPbft.Attacks;

/// <summary>The longest iteration of a replica's loop since the last report.</summary>
internal sealed record StepReport(TimeSpan LongestStep, string Cause);

/// <summary>An ordinary silo that tells the benchmark what its replica has handled, and attacks its peers on command.</summary>
internal sealed class ProbedSilo(SiloNodes nodes, CurrentEpoch epochs, WorkClock reminders, IServiceProvider services)
    : IHostedService,
        ILoopObserver,
        IDisposable
{
    private readonly ConcurrentDictionary<string, long> _metrics = [];
    private readonly MeterListener _listener = new();
    private readonly long[] _extraMessages = new long[byte.MaxValue];
    private StepReport _longest = new(TimeSpan.Zero, "");
    private FaultyPeer? _attacker;
    private ReplicaHost? _observed;

    private ReplicaHost? Host => nodes.Own;

    public static int Run(string[] arguments) =>
        PbftHost.Run(arguments, static silo => silo.Services.AddHostedService<ProbedSilo>());

    public Task StartAsync(CancellationToken cancellationToken)
    {
        _listener.InstrumentPublished = static (instrument, listener) =>
        {
            if (instrument is Counter<long> && instrument.Name.Split('.') is ["pbft", "client_port" or "envelopes", ..])
                listener.EnableMeasurementEvents(instrument);
        };
        _listener.SetMeasurementEventCallback<long>(
            (instrument, amount, _, _) => _metrics.AddOrUpdate(instrument.Name, amount, (_, sum) => sum + amount)
        );
        _listener.Start();
        ChildProcess.Serve(command =>
            command switch
            {
                [nameof(IsReady)] => IsReady(),
                [nameof(ReplicaGauges.LastExecuted)] => Host!.Gauges.LastExecuted,
                [nameof(ReplicaGauges.StableCheckpoint)] => Host!.Gauges.StableCheckpoint,
                [nameof(TakeLongestStep)] => TakeLongestStep(),
                [nameof(ForgiveDebts)] => ForgiveDebts(),
                [nameof(HasScheduledWork)] => HasScheduledWork(),
                [nameof(Count), var what] => Count(what),
                [nameof(SetAttack), .. var name] => SetAttack(name.SingleOrDefault()),
                [nameof(ResignUnlessFirst)] => ResignUnlessFirst(),
                [nameof(DropBacklog)] => DropBacklog(),
                _ => throw new ArgumentException($"There is no command {command[0]}."),
            }
        );
        return Task.CompletedTask;
    }

    public Task StopAsync(CancellationToken cancellationToken) => Task.CompletedTask;

    public void Dispose() => _listener.Dispose();

    /// <summary>True if the replicas have agreed on their program, this replica has a quorum, and no flood is still pending.</summary>
    public bool IsReady() =>
        epochs.Cluster.Inactive is { } reason
            ? throw new InvalidOperationException($"Delete the kept folder after a change of the benchmark. {reason}")
            : epochs.Cluster.Info.Epoch > 0 && Host is { Gauges.Pending: < 100, Health.IsReady: true };

    public bool ForgiveDebts()
    {
        Host!.Loop.Shares.Clients.Clear();
        return true;
    }

    /// <summary>Moves the rotation on towards replica 0. Returns true if that replica is the primary.</summary>
    public bool ResignUnlessFirst()
    {
        var primary = Host!.Gauges.View % AttackedFederation.Replicas;
        if (primary != 0 && primary == Host.Id.Index)
            Host.Resign();
        return primary == 0;
    }

    /// <summary>True if scheduled work is due soon. The expiry of call ids is scheduled for a much later time.</summary>
    public bool HasScheduledWork() =>
        reminders.Next.Due < new Instant(DateTimeOffset.UtcNow.AddSeconds(10).ToUnixTimeMilliseconds() * 1000);

    public StepReport TakeLongestStep()
    {
        if (Host is { } host && host != _observed)
        {
            host.Observers.Add(this);
            _observed = host;
        }

        return Interlocked.Exchange(ref _longest, new(TimeSpan.Zero, ""));
    }

    /// <summary>Returns a metric's value, or how many more messages of a kind came from the faulty peer than from a correct peer.</summary>
    public long Count(string what) =>
        Enum.TryParse<MessageKind>(what, out var kind)
            ? Volatile.Read(ref _extraMessages[(int)kind])
            : _metrics.GetValueOrDefault(what);

    /// <summary>Starts the named attack, or stops attacking if there is no name. Returns whether the silo attacks now.</summary>
    public bool SetAttack(string? name)
    {
        _attacker?.Dispose();
        _attacker = name is null ? null : new(Host!, services, PeerAttacks.All.Single(attack => attack.Name == name));
        return _attacker is not null;
    }

    /// <summary>Drops what waits from the faulty peer, which would otherwise last far into the next attacks.</summary>
    public int DropBacklog() => Host!.Loop.Inbox.Forget(new(AttackedFederation.FaultyReplica));

    void ILoopObserver.OnStepping(in Arrival arrival) =>
        CountMessage(
            arrival.Origin,
            arrival.Input.Kind switch
            {
                InputKind.Vote => (MessageKind)arrival.Input.Vote.Phase,
                InputKind.PrePrepare when !arrival.Input.PrePrepare.IsUnauthenticated => MessageKind.None,
                InputKind.Request => MessageKind.Request,
                InputKind.Reply => MessageKind.Reply,
                InputKind.ReadReply => MessageKind.ReadReply,
                _ => arrival.Input.PeerMessage?.Kind ?? MessageKind.None,
            }
        );

    void ILoopObserver.OnIterated(in IterationCost cost)
    {
        if (cost.Duration > _longest.LongestStep)
            _longest = new(cost.Duration, cost.DescribeCause());
    }

    void ILoopObserver.OnHalted(Exception reason) => Console.Error.WriteLine(reason);

    private void CountMessage(int origin, MessageKind kind) =>
        _extraMessages[(int)kind] += origin switch
        {
            AttackedFederation.FaultyReplica => 1,
            AttackedFederation.FaultyReplica - 1 => -1,
            _ => 0,
        };
}
