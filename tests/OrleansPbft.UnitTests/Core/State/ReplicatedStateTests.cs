namespace OrleansPbft.Core.Tests;

/// <summary>
/// A digest hashes only what changed since the last one. When the last one was computed makes no difference.
/// </summary>
public sealed class ReplicatedStateTests
{
    [Fact]
    public void A_digest_taken_twice_is_the_same()
    {
        var state = new StateUnderTest();
        state.Execute(Make.Batch(Make.Noon, Make.Ping()));
        state.Execute(Make.Batch(Make.Noon, Make.Request(1)));

        Assert.Equal(state.Digest, state.Digest);
    }

    /// <summary>
    /// One state computes its digest at random moments, as for a status page, and another only at the end. Meanwhile
    /// sessions are removed, windows move and results are dropped. Each of these invalidates what a digest had cached.
    /// </summary>
    [Fact]
    public void The_digest_does_not_depend_on_when_earlier_digests_were_computed()
    {
        var outcomes = new HashSet<ReplyStatus>();
        for (var seed = 0; seed < 100; seed++)
        {
            var random = new Random(seed);
            var asked = new StateUnderTest();
            var left = new StateUnderTest();
            for (var step = 0; step < 120; step++)
            {
                var client = 1 + random.Next(4);
                var time = Make.Noon.Plus(TimeSpan.FromSeconds(5 * step));
                var lag = random.Next(8) < 6 ? 0 : random.Next(1, 6);
                var session = SessionId.Create(
                    Make.Noon.Plus(TimeSpan.FromSeconds(100 * ((step / 20) + 1 - lag))),
                    random: 0
                );
                var batch = Make.Batch(
                    time,
                    new Request(
                        new(Make.Client(client), session, 1 + random.Next(9)),
                        [new byte[random.Next(200)]],
                        default
                    )
                );
                asked.Execute(batch);
                left.Execute(batch);
                outcomes.UnionWith(left.Outcomes);
                if (random.Next(3) == 0)
                    _ = asked.Digest;
            }

            Assert.Equal(left.Digest, asked.Digest);
        }

        ReplyStatus[] seen =
        [
            ReplyStatus.Executed,
            ReplyStatus.SessionExpired,
            ReplyStatus.Busy,
            ReplyStatus.SessionUnknown,
            ReplyStatus.BelowWindow,
            ReplyStatus.AboveWindow,
            ReplyStatus.ResultDropped,
        ];
        Assert.Superset(new HashSet<ReplyStatus>(seen), outcomes);
    }

    /// <summary>
    /// A state that dropped results to save room differs from one that kept them, even if an earlier root covered them.
    /// </summary>
    [Fact]
    public void Dropping_results_changes_the_root()
    {
        var roomy = new SessionTable(new() { Cluster = new(4), MaxSessionReplyBytes = 400 });
        var cramped = new SessionTable(new() { Cluster = new(4), MaxSessionReplyBytes = 399 });
        var roots = new List<(Digest Roomy, Digest Cramped)>();
        Change(table => table.TryOpen(Make.Id(1)));
        Change(table => table.Record(table.Find(Make.Id(1))!, new(Number: 1, new(2), Request: default, new byte[200])));
        Change(table => table.Record(table.Find(Make.Id(2))!, new(Number: 2, new(3), Request: default, new byte[200])));

        Assert.Equal([true, true, false], roots.Select(static r => r.Roomy == r.Cramped));
        Assert.NotNull(roomy.Find(Make.Id(1))!.ReplyOf(1).Results);
        Assert.Null(cramped.Find(Make.Id(1))!.ReplyOf(1).Results);

        void Change(Action<SessionTable> change)
        {
            change(roomy);
            change(cramped);
            roots.Add((roomy.State.Root, cramped.State.Root));
        }
    }

    /// <summary>
    /// A state with room for three sessions, four requests for each session, and few bytes of results.
    /// </summary>
    private sealed class StateUnderTest
    {
        private readonly EffectBuffer _output = new();
        private readonly ReplicatedState _state = new(
            new()
            {
                Cluster = new(4),
                MaxSessions = 3,
                SessionWindow = 4,
                MaxResultBytes = 1024,
                MaxSessionReplyBytes = 256,
            },
            new(42),
            new RecordingService()
        );

        public Digest Digest => _state.ComputeDigest();

        public IEnumerable<ReplyStatus> Outcomes =>
            [.. _output.Effects.ToArray().Select(static effect => effect.ReplyMessage.Status)];

        public void Execute(Batch batch)
        {
            _output.Clear();
            _state.Execute(_state.LastExecuted.Next, batch, View.Initial, new(0), _output);
        }
    }
}
