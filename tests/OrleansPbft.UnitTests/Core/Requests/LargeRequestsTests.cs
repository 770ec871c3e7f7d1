using System.Runtime.InteropServices;

namespace OrleansPbft.Core.Tests;

/// <summary>
/// One client cannot have a correct primary replaced by sending more bytes than the links between the replicas carry.
/// </summary>
public sealed class LargeRequestsTests
{
    private const int Seconds = 10;
    private static readonly TimeSpan Step = TimeSpan.FromMilliseconds(5);

    /// <summary>Where the client sends each request.</summary>
    public enum Target
    {
        Primary,
        All,
        Backups,
        OneBackupAfterAnother,
        OneReplicaAfterAnother,
    }

    public static MatrixTheoryData<int, Target, int> Attacks => new([4, 7], Enum.GetValues<Target>(), [5, 50]);

    [Theory]
    [Trait("Category", "Long")]
    [MemberData(nameof(Attacks))]
    public void On_links_of_10_megabits_no_primary_is_suspected_and_little_is_sent_twice(
        int replicas,
        Target target,
        int latency
    ) =>
        // Backups forward only one request of this size in each forwarding round, so that path is slower.
        Assert.InRange(Flood(replicas, target, latency, megabits: 10), target == Target.Backups ? 2 : 4.5, 10);

    /// <summary>The client sends bursts of any size to any replicas at any time.</summary>
    /// <remarks>Sometimes a backup is down or hides its votes from another, or the links are wide at first.</remarks>
    [Fact]
    [Trait("Category", "Nightly")]
    [Trait("Category", "Sweep")]
    public void On_links_of_20_megabits_no_burst_causes_a_suspicion()
    {
        byte[][] envelopes =
        [
            .. ((int[])[100, 4000, 30_000, 60_000, 130_000, 200_000, 261_000, 261_000]).Select(static bytes =>
                new byte[bytes]
            ),
        ];
        Assert.DoesNotContain(Enumerable.Range(0, 60), IsSuspectedWith);

        bool IsSuspectedWith(int seed)
        {
            var random = new Random(seed);
            var replicas = Pick(4, 4, 4, 7);
            var cluster = new ClusterUnderTest(replicas, static o => Usual(o) with { SessionWindow = 1024 })
            {
                Latency = Step,
            };
            // All replicas are far apart, or one is far from the others.
            var (delay, far) = (Step * Pick(0, 4, 9, 19), Pick(-1, -1, 0, 1));
            cluster.Delay = (from, to) =>
                from >= 0 && from != to && (far < 0 || from == far || to == far) ? delay : default;
            cluster.WarmUp(1, Step);
            var (megabits, narrowsAt) = (Pick(20, 20, 20, 20, 40, 60), Pick(0, 0, 20));
            var fault = random.Next(3);
            if (fault == 1)
                cluster.Cut.Add(replicas - 1);
            if (fault == 2)
                cluster.Loses = (from, to, _) => from == replicas - 1 && to == 1;

            for (int burst = 0, sent = 0; burst < 40; burst++)
            {
                if (burst == narrowsAt)
                    cluster.Holds = Narrow(cluster, megabits);
                var (envelope, target) = (Pick(envelopes), Pick(Enum.GetValues<Target>()));
                for (var left = Pick(1, 1, 2, 4, 8, 16); left > 0; left--)
                    Send(cluster, new(Make.Id(++sent), [new byte[1]], envelope), target);
                cluster.Pass(Step * random.Next(1, Pick(20, 200)), step: Step);
                if (IsAnybodySuspected(cluster))
                    return true;
                cluster.ForgetAll();
            }

            return false;

            T Pick<T>(params T[] choices) => choices[random.Next(choices.Length)];
        }
    }

    /// <summary>
    /// A batch takes 300 ms whatever its size. Four full batches in that time would be 107 Mbit/s, and a single request
    /// 7 Mbit/s.
    /// </summary>
    [Fact]
    public void Latency_alone_does_not_lower_the_byte_limit() =>
        Assert.InRange(Flood(replicas: 4, Target.Primary, latency: 100, megabits: 1000, withOthers: false), 70, 107);

    /// <summary>
    /// The client first gets the leader to raise its limit on bytes in flight, and then sends large requests. The limit
    /// rises through short requests that fill much of a batch, or while the links have more bandwidth.
    /// </summary>
    [Theory]
    [Trait("Category", "Long")]
    [InlineData(1024, 5000, 10, 10, 5)]
    [InlineData(1, 250_000, 1000, 20, 5, Traits = ["Category", "Nightly", "Category", "Sweep"])]
    [InlineData(1, 250_000, 1000, 20, 100, Traits = ["Category", "Nightly", "Category", "Sweep"])]
    public void A_client_gains_nothing_by_raising_the_byte_limit_first(
        int operations,
        int bytes,
        int megabitsBefore,
        int megabits,
        int latency
    )
    {
        var cluster = new ClusterUnderTest(configure: static o => Usual(o) with { MaxPendingBytes = 64 << 20 })
        {
            Latency = TimeSpan.FromMilliseconds(latency),
        };
        cluster.WarmUp(1, Step);
        cluster.Holds = Narrow(cluster, megabitsBefore);
        for (var i = 1; i <= 60; i++)
            cluster.Submit(
                new(Make.Id(i), [.. Enumerable.Repeat<ReadOnlyMemory<byte>>(new byte[1], operations)], new byte[bytes]),
                to: 0
            );
        cluster.Pass(TimeSpan.FromSeconds(4), step: Step);

        cluster.Holds = Narrow(cluster, megabits);
        for (var i = 61; i <= 64; i++) // these fill the pipeline, so that the next batches are full
        {
            cluster.Submit(Make.Request(i), to: 0);
            cluster.Pass(6 * Step, step: Step);
        }

        for (var i = 65; i <= 80; i++)
            cluster.Submit(new(Make.Id(i), [new byte[1]], new byte[261_000]), to: 0);
        cluster.SubmitToBackups(Make.Request(81));
        cluster.Pass(TimeSpan.FromSeconds(Seconds), step: Step);

        Assert.Equal((60 * operations) + 21, cluster[1].Service.Applied.Count);
        Assert.Empty(cluster.Events(1, ProtocolEventKind.Suspected));
    }

    /// <summary>
    /// Four full batches are on links whose bandwidth has just dropped. The first batch has arrived, but slow disks
    /// delay its execution.
    /// </summary>
    [Fact]
    public void A_proposal_is_not_sent_again_while_it_waits_behind_others()
    {
        var cluster = new ClusterUnderTest(configure: Usual) { Latency = TimeSpan.FromMilliseconds(100) };
        var envelope = new byte[261_000];
        cluster.WarmUp(1, Step);
        for (var i = 1; i <= 100; i++)
            cluster.Submit(new(Make.Id(i), [new byte[1]], envelope), to: 0);
        cluster.Pass(TimeSpan.FromSeconds(Seconds), () => cluster[0].Service.Applied.Count > 50, Step);

        var narrow = Narrow(cluster, megabits: 20);
        cluster.Holds = (from, to, input) =>
            narrow(from, to, input)
            + TimeSpan.FromMilliseconds(input is { Kind: InputKind.Vote, Vote.Phase: VotePhase.Commit } ? 200 : 0);
        cluster.Pass(TimeSpan.FromSeconds(1), step: Step);
        cluster.SubmitToBackups(Make.Request(101));
        cluster.Pass(TimeSpan.FromSeconds(4), step: Step);

        Assert.False(IsAnybodySuspected(cluster));
    }

    /// <summary>Short operations count heavily towards a batch's limit, but use little bandwidth.</summary>
    [Fact]
    public void Bundles_of_short_operations_fill_a_batch_from_the_start()
    {
        var cluster = new ClusterUnderTest { Latency = Step };
        cluster.WarmUp(1, Step);

        for (var i = 1; i <= 60; i++)
            cluster.Submit(
                new(Make.Id(i), [.. Enumerable.Repeat<ReadOnlyMemory<byte>>(new byte[1], 64)], new byte[1000]),
                to: 0
            );
        cluster.Pass(20 * Step, step: Step);

        Assert.Equal(
            [1, 1, 59],
            cluster.Events(1, ProtocolEventKind.Executed).Select(static executed => executed.Requests)
        );
    }

    [Fact]
    public void The_byte_limit_grows_in_steps_and_falls_at_once_after_a_slow_batch()
    {
        var inFlight = new CongestionWindow(new() { Cluster = new(4) });

        int[] rooms =
        [
            Carry(50_000, 1),
            Carry(100_000, 1),
            Carry(1_000_000, 1),
            Carry(1_000_000, 402),
            Carry(100_000, 5000),
        ];

        Assert.Equal([100_000, 200_000, 1 << 20, 125_000, 65_536], rooms);

        int Carry(int bytes, int milliseconds)
        {
            inFlight.Finish(inFlight.Add(bytes, Make.Noon), Make.Noon.Plus(TimeSpan.FromMilliseconds(milliseconds)));
            return inFlight.Room;
        }
    }

    [Theory]
    [InlineData(4, 1 << 20)]
    [InlineData(9, 65_536)]
    public void The_next_term_keeps_the_byte_limit_only_if_that_is_recent(int terms, int room)
    {
        var options = new ProtocolOptions { Cluster = new(4) };
        var window = new CongestionWindow(options);
        window.Finish(window.Add(1_000_000, Make.Noon), Make.Noon.Plus(Step));

        Assert.Equal(room, window.Resume(Make.Noon.Plus(terms * options.PrimaryTerm)).Room);
    }

    /// <summary>
    /// A small batch executes right after a large batch. The leader must not conclude that the large batch's bytes were
    /// transmitted in that short interval.
    /// </summary>
    [Fact]
    public void A_short_batch_behind_a_long_batch_does_not_raise_the_byte_limit()
    {
        var inFlight = new CongestionWindow(new() { Cluster = new(4) });
        inFlight.Finish(inFlight.Add(100, Make.Noon), Make.Noon.Plus(Step));

        var (large, small) = (inFlight.Add(250_000, Make.Noon), inFlight.Add(100, Make.Noon.Plus(49 * Step)));
        inFlight.Finish(large, Make.Noon.Plus(50 * Step));
        inFlight.Finish(small, Make.Noon.Plus(51 * Step));

        Assert.Equal(65_536, inFlight.Room);
    }

    /// <summary>
    /// A faulty backup holds back its votes, so that batches that took long to transmit execute in quick succession.
    /// </summary>
    [Fact]
    public void Late_votes_do_not_raise_the_byte_limit()
    {
        var inFlight = new CongestionWindow(new() { Cluster = new(4) });
        inFlight.Finish(inFlight.Add(100, Make.Noon), Make.Noon.Plus(Step));
        var (first, large) = (inFlight.Add(100, Make.Noon), inFlight.Add(250_000, Make.Noon));

        inFlight.Finish(first, Make.Noon.Plus(50 * Step));
        var last = inFlight.Add(100, Make.Noon.Plus(50 * Step));
        foreach (var mark in new[] { large, last })
            inFlight.Finish(mark, Make.Noon.Plus(51 * Step));

        Assert.InRange(inFlight.Room, 65_536, 125_000);
    }

    [Fact]
    public void The_wait_between_requests_for_a_proposal_doubles_up_to_the_request_time_out()
    {
        var backup = new ReplicaUnderTest().WithFirstBatch();
        backup.Step(new Status(View.Initial, true, new(0), new(1), new(0)) { HighestOpen = new(2) });
        Assert.Single(backup.Sent<FetchBatch>(0));

        int[] intervals =
        [
            .. Enumerable
                .Range(1, 24)
                .Where(_ => backup.Tick(backup.Options.StatusInterval).Length > 0 && backup.Sent<FetchBatch>(0).Any()),
        ];

        Assert.Equal([1, 3, 7, 15, 23], intervals);
    }

    /// <summary>One backup is down, and the primary's links to the others lose a proposal as they reconnect.</summary>
    [Fact]
    public void A_lost_large_proposal_is_resent_before_any_suspicion()
    {
        var cluster = new ClusterUnderTest(down: 3) { Latency = Step };
        cluster.WarmUp(1, Step);
        var lostUntil = cluster.Now.Plus(10 * Step);
        cluster.Submit(Make.Request(1), to: 0);
        cluster.Pass(2 * Step, step: Step);
        cluster.Loses = (_, _, input) => input.Kind == InputKind.PrePrepare && cluster.Now < lostUntil;

        cluster.Submit(new Request(Make.Id(2), [new byte[1]], new byte[261_000]));

        Assert.True(cluster.Pass(TimeSpan.FromSeconds(0.8), () => cluster.AnswerTo(Make.Id(2)) is not null, Step));
        Assert.Empty(cluster.Events(1, ProtocolEventKind.Suspected));
    }

    /// <summary>One backup is down, and another loses four large proposals in a row.</summary>
    [Fact]
    public void Several_lost_proposals_are_fetched_before_any_suspicion()
    {
        var cluster = new ClusterUnderTest(configure: Usual, down: 3) { Latency = Step };
        cluster.WarmUp(1, Step);
        cluster.Submit(new(Make.Id(1), [new byte[1]], new byte[261_000]), to: 0); // raises the limit
        cluster.Pass(10 * Step, step: Step);
        cluster.Holds = Narrow(cluster, megabits: 20);
        var copies = new Dictionary<SequenceNumber, int>();
        cluster.Loses = (_, to, input) =>
            to == 2
            && input.Kind == InputKind.PrePrepare
            && ++CollectionsMarshal.GetValueRefOrAddDefault(copies, input.PrePrepare.Sequence, out var _) == 1;

        for (var i = 2; i <= 5; i++)
        {
            cluster.Submit(new(Make.Id(i), [new byte[1]], new byte[261_000]), to: 0);
            cluster.Pass(6 * Step, step: Step);
        }

        Assert.True(cluster.Pass(TimeSpan.FromSeconds(1.5), () => cluster[2].Service.Applied.Count == 5, Step));
        cluster.Pass(TimeSpan.FromSeconds(1), step: Step);
        Assert.Equal([2, 2, 2, 2], copies.Values);
        Assert.False(IsAnybodySuspected(cluster));
    }

    /// <summary>
    /// After each change of the primary, the backups forward their pending requests again, and the new primary begins
    /// with a low limit on bytes in flight.
    /// </summary>
    [Theory]
    [InlineData(4, Target.Primary)]
    [InlineData(4, Target.All)]
    [InlineData(7, Target.All)]
    public void On_links_of_10_megabits_primaries_rotate_without_other_suspicions(int replicas, Target target) =>
        Assert.InRange(Flood(replicas, target, latency: 50, megabits: 10, rotates: true), 4.5, 10);

    /// <summary>One link loses a proposal, and the other replicas take a while to execute that batch.</summary>
    [Fact]
    public void The_wait_for_a_lost_proposal_does_not_restart_when_peers_execute_it()
    {
        var cluster = new ClusterUnderTest { Latency = TimeSpan.FromMilliseconds(100) };
        cluster.WarmUp(1, Step);
        cluster.Pass(TimeSpan.FromSeconds(1), step: Step);
        cluster.Holds = Narrow(cluster, megabits: 20);
        var copies = 0;
        cluster.Loses = (_, to, input) => to == 3 && input.Kind == InputKind.PrePrepare && ++copies == 1;

        cluster.Submit(new Request(Make.Id(1), [new byte[1]], new byte[1_000_000]), to: 0);

        Assert.True(cluster.Pass(TimeSpan.FromSeconds(1.8), () => cluster[3].Service.Applied.Count == 1, Step));
    }

    /// <summary>
    /// The next primary has missed 4 MB of batches, and must fetch them. The votes in its view wait behind the copies
    /// that it gets.
    /// </summary>
    [Fact]
    public void A_new_primary_that_lacks_large_batches_keeps_its_view()
    {
        var cluster = new ClusterUnderTest(configure: Usual) { Latency = 4 * Step };
        cluster.WarmUp(1, Step);
        cluster.Loses = static (_, to, input) =>
            to == 1 && input.Kind == InputKind.PrePrepare && input.PrePrepare.View == View.Initial;
        for (var i = 1; i <= 16; i++)
            cluster.Submit(new(Make.Id(i), [new byte[1]], new byte[261_000]), to: 0);
        Assert.True(cluster.Pass(TimeSpan.FromSeconds(1), () => cluster[2].Service.Applied.Count == 16, Step));

        cluster.Cut.Add(0);
        cluster.Holds = Narrow(cluster, megabits: 20);
        cluster.SubmitToBackups(Make.Request(17));

        Assert.True(cluster.Pass(TimeSpan.FromSeconds(Seconds), () => cluster.AnswerTo(Make.Id(17)) is not null, Step));
        Assert.Equal(new View(1), Assert.Single(cluster.Events(2, ProtocolEventKind.ViewEntered)).View);
    }

    /// <summary>
    /// The client keeps 32 requests of 250 kB unanswered. Returns how many Mbit of them were executed in a second.
    /// </summary>
    private static double Flood(
        int replicas,
        Target target,
        int latency,
        int megabits,
        bool withOthers = true,
        bool rotates = false
    )
    {
        var cluster = new ClusterUnderTest(replicas, o =>
            rotates ? Usual(o) with { PrimaryTerm = o.PrimaryTerm } : Usual(o)
        )
        {
            Latency = TimeSpan.FromMilliseconds(latency),
        };
        cluster.WarmUp(1, Step);
        var others = new HonestClients(cluster, first: 2, withOthers ? 4 : 0);
        cluster.Holds = Narrow(cluster, megabits);
        var (arrived, total) = (new HashSet<(int, SequenceNumber)>(), 0);
        cluster.Loses = (_, to, input) =>
        {
            if (input.Kind is not (InputKind.PrePrepare or InputKind.Batch))
                return false;
            arrived.Add((to, input.Kind == InputKind.Batch ? input.Batch.Sequence : input.PrePrepare.Sequence));
            total++;
            return false;
        };
        cluster.Forget();
        others.Ask();

        var (envelope, sent, executed) = (new byte[250_000], 0, 0);
        for (var passed = TimeSpan.Zero; passed.TotalSeconds < Seconds; passed += Step)
        {
            while (sent - executed < 32)
                Send(cluster, new(Make.Id(++sent), [new byte[1]], envelope), target);
            cluster.Pass(Step, step: Step);
            Assert.False(IsAnybodySuspected(cluster));
            Assert.DoesNotContain(cluster.Events(0, ProtocolEventKind.Proposed), static proposed =>
                proposed.Requests == 0
            );
            executed += cluster
                .RepliesOf(1)
                .Count(static reply => reply.Status == ReplyStatus.Executed && reply.Request.Client == Make.Client(1));
            others.AskAgain();
            cluster.ForgetAll();
        }

        Assert.InRange(total - arrived.Count, 0, rotates ? arrived.Count / 10 : 0);
        return 8e-6 * executed * envelope.Length / Seconds;
    }

    private static void Send(ClusterUnderTest cluster, Request request, Target target)
    {
        var (number, replicas) = ((int)request.Id.Number, cluster.Members.Length);
        if (target is Target.Primary or Target.All)
            cluster.Submit(request, to: 0);
        if (target is Target.Backups or Target.All)
            cluster.SubmitToBackups(request);
        if (target is Target.OneBackupAfterAnother)
            cluster.Submit(request, to: 1 + (number % (replicas - 1)));
        if (target is Target.OneReplicaAfterAnother)
            cluster.Submit(request, to: number % replicas);
    }

    private static bool IsAnybodySuspected(ClusterUnderTest cluster) =>
        cluster.Log.Exists(entry =>
            entry.Effect
                is {
                    Kind: EffectKind.Report,
                    Event.Kind: ProtocolEventKind.Suspected,
                    Event.SuspicionCause: not SuspicionCause.TermEnded
                }
            && !cluster.Cut.Contains(entry.Of)
        );

    private static ProtocolOptions Usual(ProtocolOptions options) =>
        options with
        {
            CheckpointInterval = 128,
            LogWindow = 256,
            PrimaryTerm = TimeSpan.FromDays(1),
        };

    /// <summary>Limits the bandwidth of each link between replicas, so that messages queue behind each other.</summary>
    private static Func<int, int, Input, TimeSpan> Narrow(ClusterUnderTest cluster, int megabits)
    {
        var freeAt = new Dictionary<(int, int), Instant>();
        return (from, to, input) =>
        {
            if (from < 0 || from == to)
                return default;
            var bytes =
                100
                + input.Kind switch
                {
                    InputKind.PrePrepare => input.PrePrepare.Batch.Encoding.Length,
                    InputKind.Batch => input.Batch.Batch.Encoding.Length,
                    InputKind.Request => input.Request.Envelope.Length,
                    _ => 0,
                };
            var begins = freeAt.GetValueOrDefault((from, to)) is var free && free > cluster.Now ? free : cluster.Now;
            return (freeAt[(from, to)] = begins.Plus(TimeSpan.FromMicroseconds(8.0 * bytes / megabits))).Since(
                cluster.Now
            );
        };
    }
}
