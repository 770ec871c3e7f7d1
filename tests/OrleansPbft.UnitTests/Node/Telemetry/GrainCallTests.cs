using System.Diagnostics;
using Microsoft.Extensions.Diagnostics.Metrics.Testing;
using OrleansPbft.Admin;
using OrleansPbft.Client;
using OrleansPbft.Core;
using OrleansPbft.Security.Tests;

namespace OrleansPbft.Node.Tests.Telemetry;

/// <summary>What people see of the trial of grain calls, and of calls that the replicas do not compute alike.</summary>
[Collection(nameof(ObservedReplica))]
public sealed class GrainCallTests : IDisposable
{
    private const long Second = 1_000_000;

    private static readonly Batch Draft = BatchEncoding.Encode(
        new Instant(1),
        [new Request(new(new(7), new(1), 1), [new GrainCall("Shop", "ada", "Order", []).Encode()], default)]
    );
    private static readonly Batch Accepted = BatchEncoding.Encode(
        Draft,
        new(default, [new byte[1]], FailsNext: false, [])
    );
    private static readonly Batch Failed = BatchEncoding.Encode(Draft, new(default, [], FailsNext: true, []));

    private readonly ObservedReplica _replica = new();

    public void Dispose() => _replica.Dispose();

    [Fact]
    public void The_trial_has_its_own_span_bar_and_metric_and_does_not_lengthen_other_phases()
    {
        using var phases = new MetricCollector<double>(_replica.Metrics.Meter, "pbft.phase.duration");
        Try(Draft.Digest);
        Order(Accepted);

        (string, long)[] expected =
        [
            ("endorse", 40),
            ("pre-prepare", 10),
            ("prepare", 20),
            ("commit", 30),
            ("execute", 5),
        ];
        Assert.Equal(
            expected,
            _replica
                .Spans.OrderBy(static span => span.StartTimeUtc)
                .Select(static span => (span.OperationName, (long)span.Duration.TotalMicroseconds))
        );
        Assert.Equal(
            expected,
            _replica
                .History.Find("n1")!
                .Phases.Select(static phase => (phase.Phase, phase.EndedUs!.Value - phase.BeganUs))
        );
        Assert.Equal(
            expected,
            phases
                .GetMeasurementSnapshot()
                .Select(static phase => ((string)phase.Tags["pbft.phase"]!, (long)Math.Round(phase.Value * Second)))
        );
        Assert.Single(_replica.Spans.DistinctBy(static span => span.ParentSpanId));
        Assert.DoesNotContain(_replica.Spans, static span => span.Status == ActivityStatusCode.Error);
    }

    [Fact]
    public void The_trial_of_a_draft_that_was_not_ordered_is_not_shown_with_the_batch()
    {
        Try(Endorsement.Extend(default, [9]));
        Order(Accepted);

        Assert.DoesNotContain(_replica.Spans, static span => span.OperationName == "endorse");
        Assert.DoesNotContain(_replica.History.Find("n1")!.Phases, static phase => phase.Phase == "endorse");
    }

    [Fact]
    public void The_primary_draws_its_drafts_and_marks_the_endorsement_that_was_outvoted()
    {
        var view = new View(ObservedReplica.Id.Index);
        _replica.Timelines.OnSent(Effect.Broadcast(new Draft(view, new(1), Draft, ObservedReplica.Id)), new(10));
        foreach (var (sender, chain) in new[] { (0, Accepted.Outcome!.Chain), (1, Draft.Digest) })
        {
            var endorsement = new Endorsement(new(1), Draft.Digest, default, [chain], new(sender));
            _replica.Timelines.OnArrived(new(Input.Of(endorsement), default, new(70), sender), view, default);
        }

        Order(Accepted, view: ObservedReplica.Id.Index);

        var arrows = _replica.History.Find("n1")!.Messages.ToLookup(static message => message.Kind);
        Assert.Equal([0, 1, 3], arrows["draft"].Select(static arrow => arrow.To));
        Assert.Equal(
            [(0, TraceMessageDocument.Unseen), (1, TraceMessageDocument.Differing)],
            arrows["endorsement"].Select(static arrow => (arrow.From, arrow.Mark))
        );
    }

    [Fact]
    public void A_span_names_the_failed_method_and_only_the_operators_trace_quotes_state()
    {
        _replica.Observer.OnPerformed();
        Order(Failed);
        Report(ProtocolEventKind.OutcomesDiffer, Second, new("Shop/ada.Order", "confidential"));

        var span = Assert.Single(_replica.Spans, static span => span.Status == ActivityStatusCode.Error);
        Assert.Equal(("execute", "Shop.Order"), (span.OperationName, span.GetTagItem("pbft.call") as string));
        const string Text = "compared the outcomes of Shop/ada.Order at n 1";
        Assert.Equal(Text, Assert.Single(_replica.History.Find("n1")!.Events).Text);
        Assert.Equal(
            $"{Text}: confidential",
            Assert.Single(_replica.History.Find("n1", isForOperator: true)!.Events).Text
        );
    }

    [Theory]
    [InlineData("a b c", "NotAgreed", "The replicas did not agree on Shop.Order.")]
    [InlineData("a - -", "NotFinished", "The replicas could not finish Shop.Order.")]
    public void A_span_has_the_status_that_the_caller_gets(string endorsed, string error, string description)
    {
        using var keys = new TestKeys();
        Order(PeerMessages.Endorsed(keys, Draft, "-", failsNext: true, endorsed));

        var span = Assert.Single(_replica.Spans, static span => span.Status == ActivityStatusCode.Error);
        Assert.Equal((error, description), (span.GetTagItem("error.type") as string, span.StatusDescription));
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void A_flood_of_failures_is_fully_counted_and_partly_logged(bool isFinished)
    {
        var failure = isFinished ? ProtocolEventKind.NotAgreed : ProtocolEventKind.NotFinished;
        var verb = isFinished ? "on" : "finish";
        using var problems = new MetricCollector<long>(_replica.Metrics.Meter, "pbft.call.problems");
        Report(failure, Second, new("a call from the journal", null));
        _replica.Observer.OnPerformed();

        for (var i = 0; i < 100; i++)
            Report(failure, Second, new("B/b.Bad", null));
        Report(ProtocolEventKind.OutcomesDiffer, Second, new("B/b.Bad", "a difference"));
        Report(failure, 11 * Second, new("B/b.Bad", null));

        Assert.Equal(101, problems.GetMeasurementSnapshot().EvaluateAsCounter());
        Assert.Equal(5, _replica.Logged.Length);
        var events = _replica.History.NewestEvents(200);
        Assert.Contains($"{verb} B/b.Bad at n 1", events[0].Text, StringComparison.Ordinal);
        Assert.Matches($"{verb} B/b.Bad .* 97 more", events[4].Text);
    }

    [Fact]
    public void Text_that_a_client_has_chosen_is_escaped_and_shortened_without_losing_the_method()
    {
        Report(ProtocolEventKind.CallAbandoned, Second, new($"Shop/\n\t\u202e{new string('k', 9000)}.Order", "a\nb"));

        var text = Assert.Single(_replica.History.NewestEvents(9)).Text;
        Assert.Matches(@"^replica 2 could not finish Shop/\\n\t\\u202ek{1,150}\.\.\.k{1,150}\.Order: a\\nb$", text);
    }

    [Fact]
    public void The_status_has_the_newest_problem_of_each_kind_for_an_hour()
    {
        var recent = new RecentCallProblems();
        foreach (
            var (second, kind) in new[]
            {
                ProtocolEventKind.NotAgreed,
                ProtocolEventKind.Outvoted,
                ProtocolEventKind.NotAgreed,
            }.Index()
        )
            recent.Add(
                CallProblem.Of(Event(kind, new($"call {second}", null)), new(second * Second), isReplaying: false)!
            );

        Assert.Equal(["call 1", "call 2"], recent.At(new(2 * Second)).Select(static problem => problem.Call));
        Assert.Equal("call 2", Assert.Single(recent.At(new Instant(Second).Plus(RecentCallProblems.Retention))).Call);
    }

    private static ProtocolEvent Event(ProtocolEventKind kind, CallReport call) =>
        Effect.Report(kind, View.Initial, new(1), call).Event;

    private void Report(ProtocolEventKind kind, long at, CallReport call) =>
        _replica.Observer.OnReported(Event(kind, call), new(at));

    private void Try(Digest draft)
    {
        _replica.Observer.OnStepped(
            new(20),
            default,
            [Effect.Report(ProtocolEventKind.TrialStarted, View.Initial, new(1), draft)]
        );
        _replica.Observer.OnStepped(
            new(60),
            default,
            [Effect.Report(ProtocolEventKind.Endorsed, View.Initial, new(1), draft)]
        );
    }

    private void Order(Batch batch, int view = 0)
    {
        _replica.Propose(
            new(new(view), new(1), batch, new(view)),
            ObservedReplica.NewTraceParent(ActivityTraceId.CreateRandom()),
            at: 100
        );
        End(ProtocolEventKind.PrePrepared, at: 110);
        End(ProtocolEventKind.Prepared, at: 130);
        End(ProtocolEventKind.Committed, at: 160);
        End(ProtocolEventKind.Executed, at: 165);

        void End(ProtocolEventKind kind, long at) =>
            _replica.Observer.OnReported(new(kind, new(view), new(1), batch.Digest, default, 1, batch), new(at));
    }
}
