using OrleansPbft.Admin;
using OrleansPbft.Node;
using OrleansPbft.Server.Tests.Support;

namespace OrleansPbft.Server.Tests;

/// <summary>What the replicas of a running silo did, joined into message sequence diagrams.</summary>
public sealed class DiagramTests
{
    private static readonly TimeSpan Long = TimeSpan.FromMinutes(1);

    [Theory]
    [InlineData(1)]
    [InlineData(4)]
    [InlineData(7)]
    public async Task A_request_without_a_fault_is_drawn_as_in_the_paper(int n)
    {
        await using var silo = await StartAsync(n);
        var id = await SubmitAsync(silo);
        var peers = n - 1;

        var trace = await DrawnAsync(silo, id, static trace => IsWhole(trace));

        Assert.Equal(
            (1, peers, peers * peers, n * peers, n),
            (
                CountOf(trace, "request"),
                CountOf(trace, "pre-prepare"),
                CountOf(trace, "prepare"),
                CountOf(trace, "commit"),
                CountOf(trace, "reply")
            )
        );
        Assert.Equal(1 + peers + (peers * peers) + (n * peers) + n, trace.Messages.Length);
        Assert.All(trace.Messages, static message => Assert.Null(message.Mark));
        Assert.DoesNotContain(trace.Messages, static message => message.From == message.To);
        Assert.Equal(
            (n, (n - 1) / 3, 0L, 0, 1),
            (trace.Replicas, trace.Tolerated, trace.View, trace.Primary, trace.Requests)
        );
        Assert.Equal(8, trace.Digest?.Length);
        Assert.Equal(0, trace.Messages.Min(static message => message.SentUs ?? message.ArrivedUs));
        Assert.All(trace.Messages.Where(IsBetweenReplicas), static message =>
            Assert.True(message.ArrivedUs >= message.SentUs)
        );
        Assert.All(Enumerable.Range(0, n), replica =>
            Assert.Equal(
                ["pre-prepare", "prepare", "commit", "execute", "reply"],
                trace.Phases.Where(phase => phase.Replica == replica).Select(static phase => phase.Phase)
            )
        );
        Assert.All(trace.Phases, static phase => Assert.True(phase.EndedUs >= phase.BeganUs));
        var replies = trace.Messages.Where(static message => message.Kind == "reply");
        Assert.Equal(replies.ElementAt(trace.Tolerated).SentUs, trace.DurationUs);
        var times = trace.Messages.Select(static message => message.SentUs ?? message.ArrivedUs).ToArray();
        Assert.Equal(times.Order(), times);
    }

    [Theory]
    [Trait("Category", "Long")]
    [InlineData("silent")]
    [InlineData("crash", Traits = ["Category", "Nightly"])]
    public async Task Messages_of_a_silent_backup_are_drawn_as_missing(string fault)
    {
        await using var silo = await StartAsync(4);
        await MakeFaultyAsync(silo, 3, fault);
        var id = await SubmitAsync(silo);

        var trace = await DrawnAsync(silo, id, static trace =>
            IsWhole(trace, without: 3) && MarkedFrom(trace, 3, TraceMessageDocument.Missing) == 7
        );

        Assert.Equal(
            (3, 9, 12, 4),
            (
                CountOf(trace, "pre-prepare"),
                CountOf(trace, "prepare"),
                CountOf(trace, "commit"),
                CountOf(trace, "reply")
            )
        );
        Assert.True(trace.Complete);
        Assert.All(trace.Messages.Where(static message => message.From == 3), message =>
        {
            Assert.Equal(TraceMessageDocument.Missing, message.Mark);
            Assert.Null(message.ArrivedUs);
            Assert.Equal(fault == "silent", message.SentUs is not null); // a silent replica records suppressed sends
        });
        Assert.All(
            trace.Messages.Where(static message => IsBetweenReplicas(message) && message is { From: < 3, To: < 3 }),
            static message => Assert.NotNull(message.ArrivedUs)
        );
        // A crashed replica receives nothing either.
        Assert.Equal(
            7 + (fault == "crash" ? 6 : 0),
            silo.History.List(10).Items.Single(item => item.Id == id).Anomalies
        );
    }

    [Fact]
    [Trait("Category", "Long")]
    public async Task Only_the_lying_replicas_messages_are_marked_as_lies()
    {
        await using var silo = await StartAsync(4);
        await MakeFaultyAsync(silo, 2, "lie");
        var id = await SubmitAsync(silo);

        var trace = await DrawnAsync(silo, id, static trace =>
            IsWhole(trace) && MarkedFrom(trace, 2, TraceMessageDocument.Lying) >= 4
        );

        Assert.All(trace.Messages.Where(static message => message.Mark == TraceMessageDocument.Lying), static message =>
            Assert.Equal(2, message.From)
        );
        Assert.Contains(trace.Messages, static message =>
            message is { Kind: "reply", From: 2, Mark: TraceMessageDocument.Lying }
        );
        Assert.Contains(trace.Messages, static message =>
            message is { Kind: "prepare", From: 2, Mark: TraceMessageDocument.Lying }
        );
        Assert.Contains(silo.History.NewestEvents(100), static what =>
            what is { Kind: "MadeFaulty", Replica: 2, Severity: EventDocument.Fault }
        );
        await TestSilo.Eventually(() =>
            Task.FromResult(silo.History.NewestEvents(100).Any(static what => what is { Kind: "Accused", About: 2 }))
        );
    }

    [Fact]
    public async Task Only_the_reply_of_a_replica_with_wrong_results_is_marked_as_a_lie()
    {
        await using var silo = await StartAsync(4);
        await MakeFaultyAsync(silo, 1, "wrong");
        var id = await SubmitAsync(silo);

        var trace = await DrawnAsync(silo, id, static trace => IsWhole(trace));

        var lie = Assert.Single(trace.Messages, static message => message.Mark == TraceMessageDocument.Lying);
        Assert.Equal(("reply", 1), (lie.Kind, lie.From));
    }

    [Fact]
    [Trait("Category", "Long")]
    public async Task A_view_change_and_the_request_that_it_delayed_are_drawn()
    {
        await using var silo = await StartAsync(4, static options =>
            options.Protocol = options.Protocol with
            {
                StatusInterval = TimeSpan.FromMilliseconds(250),
                RequestTimeout = TimeSpan.FromSeconds(2),
                SilenceTimeout = TimeSpan.FromMilliseconds(750),
            }
        );
        await SubmitAsync(silo);
        await MakeFaultyAsync(silo, 0, "silent");
        var client = silo.Connect(TimeSpan.FromMilliseconds(50));
        await client.SubmitAsync([0]); // waits for the view change
        var accepted = await client.SubmitAsync([1]);

        var change = await DrawnAsync(silo, "v1", static trace =>
            trace.Complete
            && trace.Messages.Count(static message => message is { Kind: "new-view", ArrivedUs: not null }) == 3
            && trace.Messages.All(static message => message.From != 0 || message.Mark is not null)
        );
        var request = await DrawnAsync(silo, $"n{accepted.Reply.Sequence.Value}", static trace =>
            trace.Complete && MarkedFrom(trace, 0, TraceMessageDocument.Missing) >= 3
        );

        Assert.Equal((TraceDocument.ViewChangeKind, 1L, 1), (change.Kind, change.View, change.Primary));
        Assert.All(change.Messages.Where(static message => message.Kind == "new-view"), static message =>
            Assert.Equal(1, message.From)
        );
        foreach (var kind in (string[])["suspect", "view-change"])
        {
            Assert.True(
                change
                    .Messages.Where(message => message.Kind == kind && message.ArrivedUs is not null)
                    .Select(static message => message.From)
                    .Distinct()
                    .Count() >= 2
            );
        }

        Assert.All(change.Messages.Where(static message => message.From == 0), static message =>
            Assert.Equal(TraceMessageDocument.Missing, message.Mark)
        );
        Assert.Contains(change.Phases, static phase => phase is { Phase: "change", EndedUs: not null });
        Assert.Contains(change.Events, static what =>
            what.Text.StartsWith("suspects view 0", StringComparison.Ordinal)
        );
        Assert.True(request.View >= 1);
        Assert.Contains(silo.History.List(100, TraceDocument.ViewChangeKind).Items, static item => item.Id == "v1");
        Assert.Contains(silo.History.NewestEvents(1000), static what =>
            what is { Kind: "ViewGivenUp", View: 0, Replica: 1 }
        );
        Assert.Contains(silo.History.NewestEvents(1000), static what =>
            what is { Kind: "ViewEntered", View: 1, About: 1 }
        );
    }

    [Fact]
    public async Task A_checkpoint_is_drawn()
    {
        await using var silo = await StartAsync(4, static options =>
            options.Protocol = options.Protocol with { CheckpointInterval = 2, LogWindow = 8 }
        );
        await SubmitAsync(silo);
        await SubmitAsync(silo);

        var trace = await DrawnAsync(silo, "c2", static trace =>
            Arrived(trace) == 12
            && trace.Phases.All(static phase => phase.EndedUs is not null)
            && trace.Phases.Length == 4
        );

        Assert.Equal(12, CountOf(trace, "checkpoint"));
        Assert.All(trace.Messages, static message => Assert.Null(message.Mark));
        Assert.True(trace.Complete);
        Assert.Equal((TraceDocument.CheckpointKind, 2L), (trace.Kind, trace.Sequence));
    }

    [Fact]
    [Trait("Category", "Long")]
    public async Task Messages_with_replicas_hosted_elsewhere_show_only_the_end_at_this_host()
    {
        await using var silo = await StartAsync(4);
        var id = await SubmitAsync(silo);
        await DrawnAsync(silo, id, static trace => IsWhole(trace));
        var own = silo.History.TimelinesOf(new(2)).CopySlot(1)!;

        var scope = new DiagramScope(
            new(4),
            ReplicaSet.Empty.With(new(2)),
            own.ExecutedAt + (10 * TraceMessageDocument.GraceUs),
            ["KeyValueStore"]
        );
        var trace = SlotDiagram
            .Draw(scope, 1, [null, null, own, null], (_, _) => default, static _ => [])
            .ToDocument([]);

        Assert.Equal([2], trace.Hosted);
        Assert.True(trace.Complete);
        Assert.Equal(
            (1, 2 + 3, 3 + 3, 1),
            (
                CountOf(trace, "pre-prepare"),
                CountOf(trace, "prepare"),
                CountOf(trace, "commit"),
                CountOf(trace, "reply")
            )
        );
        Assert.All(trace.Messages.Where(IsBetweenReplicas), static message =>
        {
            Assert.Equal(TraceMessageDocument.Unseen, message.Mark);
            Assert.Equal(
                (message.From == 2, message.To == 2),
                (message.SentUs is not null, message.ArrivedUs is not null)
            );
        });
    }

    [Fact]
    [Trait("Category", "Nightly")]
    public async Task Readers_see_whole_records_while_they_are_written()
    {
        await using var silo = await StartAsync(4);
        var client = silo.Connect(Long);
        using var over = new CancellationTokenSource();
        var drawn = 0;
        var reading = Task.Run(
            () =>
            {
                while (!over.IsCancellationRequested)
                {
                    foreach (var item in silo.History.List(20).Items)
                    {
                        if (silo.History.Find(item.Id) is not { } trace)
                            continue;
                        drawn++;
                        var whole = trace.Messages.Where(static message =>
                            message is { SentUs: not null, ArrivedUs: not null }
                        );
                        Assert.All(whole, static message => Assert.True(message.SentUs <= message.ArrivedUs));
                        Assert.All(trace.Phases.Where(static phase => phase.EndedUs is not null), static phase =>
                            Assert.True(phase.BeganUs <= phase.EndedUs)
                        );
                        Assert.All(trace.Messages, static message =>
                            Assert.NotEqual(TraceMessageDocument.Lying, message.Mark)
                        );
                    }

                    silo.History.Measure();
                }
            },
            TestContext.Current.CancellationToken
        );

        for (var i = 0; i < 300; i++)
            await client.SubmitAsync([1]);
        await over.CancelAsync();
        await reading;

        Assert.True(drawn > 0);
        Assert.InRange(silo.History.List(1000, TraceDocument.RequestKind).Items.Length, 200, 256);
        Assert.Null(silo.History.Find("n1")); // 299 requests came after it
        Assert.NotNull(silo.History.Find("n300"));
        var live = silo.History.Measure();
        Assert.NotNull(live.Latency);
        Assert.Equal(120, live.History.Length);
        Assert.Contains(live.Phases, static phase => phase is { Replica: 3, Phase: "commit", Count: > 0 });
    }

    [Fact]
    public async Task An_unknown_trace_id_finds_nothing()
    {
        string[] unknown = ["n0", "n-1", "n99999999999999999999", "n3", "v1", "c128", "x1", "", "n"];
        await using var silo = await StartAsync(1);
        await SubmitAsync(silo);
        await SubmitAsync(silo);

        Assert.All(unknown, id => Assert.Null(silo.History.Find(id)));
        Assert.Equal("n2", silo.History.Find("last")?.Id);
        Assert.Equal(["n2", "n1"], silo.History.List(10).Items.Select(static item => item.Id));
    }

    [Fact]
    public async Task A_silo_with_the_recorder_switched_off_keeps_no_history()
    {
        await using var silo = await StartAsync(4, static options => options.Telemetry.Recorder = false);
        await SubmitAsync(silo);
        await MakeFaultyAsync(silo, 1, "silent");

        Assert.False(silo.History.IsKept);
        Assert.Empty(silo.History.List(10).Items);
        Assert.Empty(silo.History.NewestEvents(10));
        Assert.Empty(silo.History.Measure().Phases);
    }

    // Long intervals and time-outs, so that nothing is sent again and no view ends just because the machine is busy.
    private static Task<TestSilo> StartAsync(int replicas, Action<PbftOptions>? configure = null) =>
        TestSilo.StartAsync(replicas, options =>
        {
            TestSilo.BePatient(options);
            options.FaultInjection.Enabled = true;
            options.Protocol = options.Protocol with { StatusInterval = Long, HeartbeatInterval = Long };
            configure?.Invoke(options);
        });

    /// <summary>Submits one request, and returns the id of its trace.</summary>
    private static async Task<string> SubmitAsync(TestSilo silo)
    {
        var client = silo.Connect(Long);
        return $"n{(await client.SubmitAsync([1])).Reply.Sequence.Value}";
    }

    private static Task<FaultDocument> MakeFaultyAsync(TestSilo silo, int replica, string fault) =>
        silo.Grains.GetGrain<IReplicaGrain>(replica).SetFault(fault);

    /// <summary>Waits until the trace is drawn, and returns it.</summary>
    private static async Task<TraceDocument> DrawnAsync(TestSilo silo, string id, Predicate<TraceDocument> isDrawn)
    {
        TraceDocument? trace = null;
        await TestSilo.Eventually(() => Task.FromResult((trace = silo.History.Find(id)) is not null && isDrawn(trace)));
        return trace!;
    }

    /// <summary>
    /// Whether all messages between correct replicas arrived, and all of them answered. One replica may be faulty.
    /// </summary>
    private static bool IsWhole(TraceDocument trace, int? without = null)
    {
        var n = trace.Replicas;
        return trace.Complete
            && trace.Messages.Count(IsBetweenReplicas) == (n - 1) + ((n - 1) * (n - 1)) + (n * (n - 1))
            && trace.Messages.All(message =>
                !IsBetweenReplicas(message)
                || message.From == without
                || message.To == without
                || message.ArrivedUs is not null
            )
            && trace.Messages.Count(message =>
                message.Kind == "reply" && (message.From == without || message.SentUs is not null)
            ) == n;
    }

    private static bool IsBetweenReplicas(TraceMessageDocument message) => message is { From: >= 0, To: >= 0 };

    private static int Arrived(TraceDocument trace) =>
        trace.Messages.Count(static message => IsBetweenReplicas(message) && message.ArrivedUs is not null);

    private static int CountOf(TraceDocument trace, string kind) =>
        trace.Messages.Count(message => message.Kind == kind);

    private static int MarkedFrom(TraceDocument trace, int from, string mark) =>
        trace.Messages.Count(message => message.From == from && message.Mark == mark);
}
