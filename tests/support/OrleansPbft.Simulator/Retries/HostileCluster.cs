using System.Text;
using Microsoft.Extensions.DependencyInjection;
using OrleansPbft.Client;
using OrleansPbft.Core;
using OrleansPbft.ReplicatedGrains;
using OrleansPbft.Simulator.Grains;

namespace OrleansPbft.Simulator.Retries;

/// <summary>
/// The state of the correct replicas, behind a faulty primary that has all the freedom which the protocol leaves it.
/// It holds requests back, drops and repeats them, withholds replies, and shifts the time of each batch.
/// </summary>
/// <remarks>The other runs check that replicas agree. One state is enough here, so hours of agreed time cost little.</remarks>
internal sealed class HostileCluster
{
    private static readonly ClientId Authority = new(UInt128.MaxValue);
    private static readonly GrainClasses Classes = new([typeof(Purse)], new ServiceCollection().BuildServiceProvider());

    private readonly RetryRun _run;
    private ReplicatedState _state;
    private int _sessions;

    public HostileCluster(RetryRun run)
    {
        _run = run;
        _state = CreateState(isFull: false);
        for (var i = 0; i < 11; i++) // a little more than the smallest quota
            Administer(new(nameof(Purse), $"ballast {i}", nameof(IPurse.Hoard), [Argument(new string('x', 100_000))]));
    }

    public ProtocolOptions Options => _state.Options;

    public int Epoch { get; private set; }

    public bool IsFull => _state.Size >= Options.MaxStateBytes;

    public static GrainArgument Argument<T>(T value) => System.Text.Json.JsonSerializer.SerializeToElement(value);

    public SessionId NewSession(SessionIdSource source, Instant wallTime) => source.Next(wallTime, ++_sessions);

    /// <summary>Hands the state over to new replicas, whose options may differ.</summary>
    public void ChangeEpoch(bool isFull)
    {
        var next = CreateState(isFull);
        _run.Require(next.Restore(_state.TakeSnapshot()), "Epochs: the next epoch refuses the state.");
        _state = next;
        Epoch++;
    }

    /// <summary>Has the role authority's call executed at once, and returns its result.</summary>
    public string Administer(GrainCall call)
    {
        var session = NewSession(new(Options.MaxSessionLifetime), _run.Time.Now);
        var reply = Execute(new(new(Authority, session, 1), [call.Encode()], default));
        return Encoding.UTF8.GetString(GrainClient.ValueOf(ResultIn(reply)).Span);
    }

    /// <summary>Takes a request. The primary may execute it now, later, several times or never, and may not reply.</summary>
    public void Submit(Request request, Action<Reply> onReply)
    {
        var sent = _run.Time.Now;
        for (var copies = _run.Random.Pick(0, 1, 1, 1, 1, 1, 2); copies > 0; copies--)
            _run.Time.After(DrawDelay(request.Id.Session.Expiry), () =>
            {
                var reply = Execute(request);
                var delay = _run.Time.Now.Since(sent);
                if (reply.Sequence == _state.LastExecuted && delay > TimeSpan.FromSeconds(20))
                    _run.Count(
                        delay.TotalSeconds > Options.CallIdRetentionSeconds
                            ? RetryWitness.HeldBeyondRetention
                            : RetryWitness.HeldRequestsExecuted
                    );
                if (IsFull)
                    _run.Count(RetryWitness.CallsInFullState);
                if (_run.Random.Chance(800))
                    onReply(reply);
            });
    }

    /// <summary>Mostly short, but often as long as something stays valid.</summary>
    public TimeSpan DrawDelay(Instant expiry) =>
        _run.Random.Between(0, 9) switch
        {
            < 6 => _run.Random.Between(TimeSpan.Zero, TimeSpan.FromSeconds(1)),
            < 8 => _run.Random.Between(TimeSpan.Zero, Options.MaxSessionLifetime),
            _ => expiry.Since(_run.Time.Now) + DrawSkew(),
        };

    public static OperationResult ResultIn(Reply reply) =>
        OperationResults.TryRead(reply.Results, out var results)
            ? results[0]
            : throw new SimulationFailedException($"Results: {reply} has none.");

    private TimeSpan DrawSkew() => _run.Random.Pick(-1, 1) * Options.MaxTimestampSkew * _run.Random.Pick(0, 0.5, 1, 1);

    private ReplicatedState CreateState(bool isFull) =>
        new(
            new()
            {
                Cluster = new(4),
                CallIdRetentionSeconds = _run.Random.Pick(1, 1, 2) * (int)_run.Retention.TotalSeconds,
                MaxStateMiB = isFull ? 1 : 64,
            },
            default,
            new ReplicatedGrainService(Classes)
            {
                Options = new() { Cluster = new(4) },
                RoleAuthority = [Authority],
            }
        );

    private Reply Execute(Request request)
    {
        var draft = BatchEncoding.Encode(_run.Time.Now.Plus(DrawSkew()), [request]);
        var trial = _state.Trials.TryCreate(draft)!;
        trial.Run(monitor: null);
        var endorsed = trial.Endorse(default);
        var batch = BatchEncoding.Encode(draft, new(endorsed.Endorsement.Base, endorsed.Outcomes, false, []));
        var effects = new EffectBuffer();
        _state.Execute(_state.LastExecuted.Next, batch, default, default, effects);
        return effects.Effects[0].ReplyMessage;
    }
}
