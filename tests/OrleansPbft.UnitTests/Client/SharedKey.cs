using System.Text;
using OrleansPbft.Core;
using OrleansPbft.Tests;

namespace OrleansPbft.Client.Tests;

/// <summary>Callers of one key, each of which calls again after its answer and a pause. Times are in milliseconds.</summary>
/// <param name="Work">How long the replicas take for one call.</param>
/// <param name="Users">The calls are made for this many users, in turns.</param>
internal sealed record Callers(double Work, int Count = 1, int Users = 1, double Pause = 0)
{
    public bool IsRead { get; init; }

    /// <summary>True if the replicas cannot agree on the calls.</summary>
    public bool Fails { get; init; }

    public double StartsAt { get; init; }

    /// <summary>Only every so many calls take <see cref="Work"/>, and the others take no time.</summary>
    public int Period { get; init; } = 1;
}

/// <summary>A client's real queues on a manual clock, and a model of replicas that run one message at a time.</summary>
/// <param name="delay">The milliseconds that a message takes. A write takes seven of those, and a read two.</param>
/// <param name="stall">For how many milliseconds another client occupies the replicas, every 2.5 s.</param>
/// <param name="flush">The milliseconds for which a write waits for slow disks.</param>
internal sealed class SharedKey(double delay = 1, double stall = 0, double flush = 0)
{
    private const int Window = 2;
    private const double WarmUp = 5000;
    private const double Duration = 20_000;

    private readonly PriorityQueue<Action, (double At, int Order)> _events = new();
    private readonly ManualTime _time = new();
    private double _now;
    private double _freeAt; // when the replicas have run all messages that have arrived
    private int _planned;

    /// <summary>Returns how many calls a second are answered for the first callers.</summary>
    public double RateOf(params Callers[] groups)
    {
        using var replicas = new SignedReplicas();
        var transport = new ScriptedTransport(new WireLimits(replicas.Options));
        using var key = SignedReplicas.KeyOf(101);
        var follower = new EpochFollower(replicas.Cluster, (_, _) => transport, new(new()), _time);
        var context = new ClientContext(follower.Current, key, new(), new(_time));
        var slowUsers = new SlowUsers();
        Dispatcher requests = new(this, context, slowUsers, isRead: false),
            reads = new(this, context, slowUsers, isRead: true);
        var (answered, sent) = (0, new int[groups.Length]);
        foreach (var (index, callers) in groups.Index())
        {
            for (var caller = 0; caller < callers.Count; caller++)
                After(callers.StartsAt, () => Call(index));
        }

        for (var at = 0; at < Duration; at += 5)
            After(at, static () => { }); // moves the clock, so that the queues' timers fire
        for (var at = 1000.0; at < Duration && stall > 0; at += 2500)
            After(at, () => _freeAt = Math.Max(_freeAt, _now) + stall);
        while (_events.TryDequeue(out var action, out var due) && due.At < Duration)
        {
            (var elapsed, _now) = (due.At - _now, due.At);
            _time.Advance(TimeSpan.FromMilliseconds(elapsed));
            action();
        }

        return answered * 1000 / (Duration - WarmUp);

        void Call(int index)
        {
            var (callers, number) = (groups[index], ++sent[index]);
            var work = number % callers.Period == 0 ? callers.Work : 0;
            (callers.IsRead ? reads : requests).Add(
                new($"{index}/{number % callers.Users}", work, callers.Fails, context.Now, () =>
                {
                    answered += index == 0 && _now >= WarmUp ? 1 : 0;
                    After(callers.Pause, () => Call(index));
                })
            );
        }
    }

    private void After(double milliseconds, Action action) =>
        _events.Enqueue(action, (_now + milliseconds, _planned++));

    /// <summary>Runs calls until the real <see cref="Node.JobStopwatch"/> or the trial's slice ends their turn.</summary>
    private void Run(ModelCall[] calls, bool isRead, Action<BundleAnswer> onAnswered)
    {
        var time = new ManualTime();
        var stopwatch = new Node.JobStopwatch(time, isRead);
        var results = Array.ConvertAll(calls, static _ => new OperationResult(ExecutionStatus.NotExecuted, default));
        var took = 0.0;
        stopwatch.OnRequest(default);
        foreach (var (index, call) in calls.Index())
        {
            stopwatch.OnOperation(index);
            stopwatch.OnCall(new("", "", default, call.Name));
            time.Advance(TimeSpan.FromMilliseconds(call.Work));
            took += call.Work;
            results[index] = new(call.Fails ? ExecutionStatus.NotAgreed : ExecutionStatus.Done, default);
            if (call.Fails || stopwatch.IsTurnOver || took >= TimeLimits.TrialSlice.TotalMilliseconds)
                break;
        }

        _freeAt = Math.Max(_freeAt, _now) + took + (isRead ? 0 : 2 * delay);
        After(_freeAt - _now + (isRead ? delay : (4 * delay) + flush), () =>
            onAnswered(new([.. results], default, default, default))
        );
    }

    private void Send(ModelCall[] calls, bool isRead, Action<BundleAnswer> onAnswered) =>
        After(delay, () => Run(calls, isRead, onAnswered));

    private sealed class ModelCall(string user, double work, bool fails, Instant now, Action onAnswered)
        : QueuedCall(
            [Encoding.UTF8.GetBytes($$$"""{"grain":"","user":{"name":"{{{user}}}","roles":[]}}""")],
            now,
            TimeLimits.Client
        )
    {
        public string Name => user;

        public double Work => work;

        public bool Fails => fails;

        public void Accept(BundleAnswer outcome)
        {
            SetResult(outcome);
            onAnswered();
        }
    }

    [System.Diagnostics.CodeAnalysis.SuppressMessage("Design", "CA1001", Justification = "The timer is virtual.")]
    private sealed class Dispatcher
    {
        private readonly SharedKey _key;
        private readonly ClientContext _context;
        private readonly bool _isRead;
        private readonly DeadlineTimer _timer;
        private readonly CallQueue<ModelCall> _queue;
        private readonly Lock _gate = new();
        private int _inFlight;

        public Dispatcher(SharedKey key, ClientContext context, SlowUsers slowUsers, bool isRead)
        {
            (_key, _context, _isRead) = (key, context, isRead);
            _timer = new(context.Time, OnTimer);
            _queue = new(() => context, _gate, _timer, slowUsers, isRead, static () => { });
        }

        public void Add(ModelCall call)
        {
            lock (_gate)
                _queue.Add(call);
            _key.After(0, Start); // behind the other callers that were answered together
        }

        private void OnTimer()
        {
            _timer.Reset();
            _key.After(0, Start);
        }

        private void Start()
        {
            while (_queue.TryFindTurn(_context.Now) && _inFlight < Window)
            {
                var calls = _queue.Take(_context.Now, out _);
                _inFlight++;
                _key.Send(calls, _isRead, outcome =>
                {
                    _inFlight--;
                    lock (_gate)
                        _queue.Complete(calls, outcome, static (call, own) => call.Accept(own));
                    _key.After(0, Start);
                });
            }
        }
    }
}
