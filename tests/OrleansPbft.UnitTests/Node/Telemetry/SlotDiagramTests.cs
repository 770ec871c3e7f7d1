using OrleansPbft.Admin;
using OrleansPbft.Core;

namespace OrleansPbft.Node.Tests.Telemetry;

/// <summary>
/// How the records of four replicas about one sequence number are joined if something unusual happened.
/// </summary>
public sealed class SlotDiagramTests
{
    private const long N = 5;
    private const long T = 1_000_000_000; // the time when the proposal was sent
    private const ulong A = 0xAAAAAAAA_00000000;
    private const ulong B = 0xBBBBBBBB_00000000;
    private const long Now = T + 10_000_000;

    [Fact]
    public void A_vote_is_drawn_as_missing_only_after_a_grace_period()
    {
        var slots = Agreed();
        slots[2].Prepares.Peers[1] = default;
        var sentAt = slots[1].Prepares.Own.At;

        var early = Draw(slots, sentAt + TraceMessageDocument.GraceUs);
        var late = Draw(slots, sentAt + TraceMessageDocument.GraceUs + 1);

        Assert.Equal(
            (null, null),
            Arrow(early, "prepare", 1, 2) is var arrow ? (arrow.Mark, arrow.ArrivedUs) : default
        );
        Assert.Equal(
            (TraceMessageDocument.Missing, null),
            Arrow(late, "prepare", 1, 2) is var other ? (other.Mark, other.ArrivedUs) : default
        );
    }

    [Fact]
    public void A_request_ends_with_the_reply_that_gives_the_client_its_answer()
    {
        var slots = Agreed();
        for (var i = 0; i < 4; i++)
            slots[i].RepliedAt = T + 1_000 + (1_000 * i);
        slots[0].ReplyFate = ReplyFate.Withheld;

        Assert.Equal(3_000, Draw(slots).DurationUs);
    }

    /// <summary>In a later view, the replica also votes for the slot's re-proposal, which the others do not record.</summary>
    [Theory]
    [InlineData(0)]
    [InlineData(1)]
    public void A_replica_that_catches_up_changes_only_the_notes_of_its_missing_messages(long view)
    {
        const long Healed = T + 9_000_000;
        var slots = Agreed();
        slots[3].Reuse(N);
        for (var i = 0; i < 3; i++)
            (slots[i].Prepares.Peers[3], slots[i].Commits.Peers[3]) = (default, default);
        var before = Draw(slots);

        var late = slots[3];
        late.Touch(Healed);
        late.Proposals.Peers[0].OnArrived(Healed, view, A, from: 1);
        late.Prepares.Own.OnSent(Healed, view, A);
        for (var i = 0; i < 3; i++)
        {
            slots[i].Commits.Peers[3].ResentAt = Healed;
            slots[i].Prepares.Peers[3].OnArrived(Healed, view, A, from: 3);
            late.Commits.Peers[i].OnArrived(Healed, view, A, from: i);
        }

        (late.View, late.Digest, late.PrePreparedAt, late.CommittedAt) = (view, A, Healed, Healed);
        (late.ExecutedAt, late.RepliedAt) = (Healed, Healed);
        var after = Draw(slots);

        Assert.Equal(13, before.Messages.Count(static message => message.Mark == TraceMessageDocument.Missing));
        Assert.Equal((600, before.Title, before.Start), (after.DurationUs, after.Title, after.Start));
        Assert.Equal(before.Phases, after.Phases);
        Assert.Equal(
            before.Messages.Select(static message => message with { Note = null }),
            after.Messages.Select(static message => message with { Note = null })
        );
        Assert.Equal("it was sent late, 9.0 s after the end", Arrow(after, "reply", 3, -1).Note);
        Assert.Equal(
            view == 0 ? "it arrived late, 9.0 s after the end" : "it never arrived",
            Arrow(after, "commit", 1, 3).Note
        );
    }

    [Fact]
    public void A_vote_that_arrived_after_a_resend_is_drawn_from_the_resend()
    {
        var slots = Agreed();
        slots[1].Commits.Peers[2].ResentAt = T + 300_000;
        slots[2].Commits.Peers[1].At = T + 301_000;

        var message = Arrow(Draw(slots), "commit", 1, 2);

        Assert.Equal(
            (TraceMessageDocument.Resent, 300_000L, 301_000L),
            (message.Mark, message.SentUs, message.ArrivedUs)
        );
        Assert.Null(message.Note); // the message's mark is enough, so it needs no note
    }

    [Fact]
    public void A_proposal_that_differs_from_the_agreed_batch_is_marked_as_a_lie()
    {
        var slots = Agreed();
        slots[3].Proposals.Peers[0].Content = B;
        // Replica 3 votes for the different proposal that it received.
        for (var i = 0; i < 3; i++)
            slots[i].Prepares.Peers[3].Content = B;

        var trace = Draw(slots);

        Assert.Equal(TraceMessageDocument.Lying, Arrow(trace, "pre-prepare", 0, 3).Mark);
        Assert.Null(Arrow(trace, "pre-prepare", 0, 1).Mark);
        Assert.All([0, 1, 2], to => Assert.Equal(TraceMessageDocument.Lying, Arrow(trace, "prepare", 3, to).Mark));
        Assert.Equal("aaaaaaaa", trace.Digest);
    }

    [Fact]
    public void A_second_proposal_to_the_same_replica_is_a_lie()
    {
        var slots = Agreed();
        slots[2].Proposals.Peers[0].Contradicts = true;

        var message = Arrow(Draw(slots), "pre-prepare", 0, 2);

        Assert.Equal(
            (TraceMessageDocument.Lying, "made two proposals for one sequence number"),
            (message.Mark, message.Note)
        );
    }

    [Theory]
    [InlineData(A, 0)]
    [InlineData(B, 3)]
    public void The_proposals_of_an_earlier_view_are_drawn_only_if_they_contradict_each_other(ulong second, int lies)
    {
        var slots = Agreed(view: 1);
        for (var i = 0; i < 4; i++)
            slots[i].Proposals.Peers[0].OnArrived(T - 500, view: 0, i % 2 == 0 ? A : second, from: 0);

        var earlier = Array.FindAll(Draw(slots).Messages, static message =>
            message is { Kind: "pre-prepare", From: 0 }
        );

        Assert.Equal(
            Enumerable.Repeat(TraceMessageDocument.Lying, lies),
            earlier.Select(static message => message.Mark)
        );
        Assert.All(earlier, static message =>
            Assert.Equal(
                $"proposed {(message.To == 2 ? "aaaaaaaa" : "bbbbbbbb")} in view 0, and also another batch",
                message.Note
            )
        );
    }

    [Fact]
    public void A_forwarded_proposal_is_drawn_from_its_forwarder_and_the_primarys_is_missing()
    {
        var slots = Agreed();
        (slots[3].Proposals.Peers[0].From, slots[3].Proposals.Peers[0].At) = (1, T + 5_000);
        slots[1].Proposals.Peers[3].ResentAt = T + 4_000;

        var trace = Draw(slots);

        Assert.Equal(TraceMessageDocument.Missing, Arrow(trace, "pre-prepare", 0, 3).Mark);
        var copy = Arrow(trace, "pre-prepare", 1, 3);
        Assert.Equal((TraceMessageDocument.Resent, 4_000L, 5_000L), (copy.Mark, copy.SentUs, copy.ArrivedUs));
    }

    [Fact]
    public void A_reply_with_a_different_result_is_a_lie_even_without_an_injected_fault()
    {
        var slots = Agreed();
        slots[2].ReplyHash = 99;

        var trace = Draw(slots);

        Assert.Equal(
            [2],
            trace
                .Messages.Where(static message => message is { Kind: "reply", Mark: TraceMessageDocument.Lying })
                .Select(static message => message.From)
        );
    }

    [Fact]
    public void A_slot_that_a_view_change_carried_over_begins_with_the_new_view()
    {
        var slots = Agreed(view: 1);
        var views = new ViewTimeline[4];
        for (var i = 0; i < 4; i++)
        {
            slots[i].Proposals.Clear();
            views[i] = new(4);
            views[i].Reuse(1);
            if (i != 1)
                views[i].NewViews.Peers[1].OnArrived(T + 100, 0, 0, 1);
            else
                views[i].NewViews.Own.OnSent(T, 0, 0);
        }

        var trace = SlotDiagram.Draw(Everybody(Now), N, slots, static (_, _) => default, _ => views).ToDocument([]);

        Assert.Equal((1L, 1), (trace.View, trace.Primary));
        Assert.DoesNotContain(trace.Messages, static message => message.Kind == "pre-prepare");
        Assert.Equal(
            [0, 2, 3],
            trace
                .Messages.Where(static message => message is { Kind: "new-view", From: 1, Mark: null })
                .Select(static message => message.To)
                .Order()
        );
        Assert.Equal(
            [0, 2, 3],
            trace
                .Messages.Where(static message => message is { Kind: "prepare", To: 1 })
                .Select(static message => message.From)
                .Order()
        );
    }

    [Fact]
    public void A_forwarded_request_is_drawn_from_the_backup_that_forwarded_it()
    {
        var slots = Agreed();
        var id = slots[0].First.Id;
        slots[0].First = new()
        {
            Id = id,
            ForwardedAt = T - 100,
            ForwardedBy = ReplicaSet.Empty.With(new(2)),
        };
        slots[2].First = new()
        {
            Id = id,
            FromClientAt = T - 300,
            RelayedAt = T - 200,
            RelayedTo = 0,
        };

        var trace = Draw(slots);

        Assert.Equal(
            (0L, 2),
            Assert.Single(trace.Messages, static message => message.Kind == "request") is var request
                ? (request.ArrivedUs!.Value, request.To)
                : default
        );
        Assert.Equal(
            (2, 0, 100L, 200L),
            Arrow(trace, "forward", 2, 0) is var forward
                ? (forward.From, forward.To, forward.SentUs!.Value, forward.ArrivedUs!.Value)
                : default
        );
    }

    [Fact]
    public void A_replica_that_executed_in_an_earlier_view_has_no_missing_votes_in_a_later_one()
    {
        var slots = Agreed(view: 1);
        slots[3].Reuse(N);
        (slots[3].View, slots[3].Digest, slots[3].CommittedAt, slots[3].ExecutedAt) = (0, A, T - 50_000, T - 50_000);
        for (var i = 0; i < 3; i++)
            (slots[i].Prepares.Peers[3], slots[i].Commits.Peers[3]) = (default, default);

        var trace = Draw(slots);

        Assert.DoesNotContain(trace.Messages, static message =>
            message.Mark == TraceMessageDocument.Missing
            && message.Kind != "reply"
            && (message.From == 3 || message.To == 3)
        );
    }

    [Fact]
    public void An_early_vote_of_another_view_does_not_count_as_received()
    {
        var slots = Agreed();
        slots[1].Commits.Peers[3].OnArrived(T + 9_000, view: 7, B, from: 3); // it spoils only its own record

        var trace = Draw(slots);

        Assert.Equal(TraceMessageDocument.Missing, Arrow(trace, "commit", 3, 1).Mark);
        Assert.Null(Arrow(trace, "commit", 3, 2).Mark);
    }

    [Theory]
    [InlineData("\u0081" + """{"grain":"Account","key":"alice","call":"Deposit","args":[100]}""", "Account.Deposit")]
    [InlineData("\u0081" + """{"grain":"Account","key":"alice","call":"Deposit","args":["cut off""", "Account.Deposit")]
    [InlineData("\u0081" + """{"grain":"","key":"","call":"Remind","args":[]}""", "Remind")]
    [InlineData("\u0081" + """{"grain":"Account","key":"cut off""", "Grains")]
    [InlineData("\u0081" + """{"grain":"Account","key":1,"call":"Deposit"}""", "Grains")]
    [InlineData("\u0081" + """{"grain":"Account","key":"\ud800","call":"Deposit"}""", "Grains")]
    [InlineData("\u0081" + """{"grain":"Account"]""", "Grains")]
    [InlineData("\u0081", "Grains")]
    [InlineData("\u0081eyJhbGciOiJFUzI1NiIs", "signed call")]
    [InlineData("\u0080\u0002greeting", "KeyValueStore.Put")]
    [InlineData("put greeting", "unknown")]
    [InlineData("", "unknown")]
    public void A_trace_names_the_first_operation_of_its_batch(string operation, string name)
    {
        var slots = Agreed();
        var batch = new Batch(
            default,
            [new(slots[0].First.Id, [System.Text.Encoding.Latin1.GetBytes(operation)], default)],
            default,
            default
        );
        slots[0].OnPhaseEnded(new() { Kind = ProtocolEventKind.Executed, Batch = batch }, default, T + 560);
        slots[0].Digest = A;

        var trace = Draw(slots);

        Assert.Equal(name, trace.Operation);
        Assert.EndsWith($": 1 request of {trace.Client}: {name}", trace.Title, StringComparison.Ordinal);
    }

    /// <summary>A slot on which all four agree, as each recorded it.</summary>
    private static SlotTimeline[] Agreed(long view = 0)
    {
        var primary = (int)view % 4;
        var slots = new SlotTimeline[4];
        for (var i = 0; i < 4; i++)
        {
            var slot = slots[i] = new(4);
            slot.Reuse(N);
            slot.Proposals.Peers[primary].OnArrived(T + 100 + i, view, A, primary);
            if (i == primary)
                slot.Proposals.Own.OnSent(T, view, A);
            else
                slot.Prepares.Own.OnSent(T + 200, view, A);
            slot.Commits.Own.OnSent(T + 400, view, A);
            for (var peer = 0; peer < 4; peer++)
            {
                if (peer == i)
                    continue;
                if (peer != primary)
                    slot.Prepares.Peers[peer].OnArrived(T + 300 + peer, view, A, peer);
                slot.Commits.Peers[peer].OnArrived(T + 500 + peer, view, A, peer);
            }

            (slot.View, slot.Digest, slot.Requests) = (view, A, 1);
            slot.First = new() { Id = new(new(17), new(1), 1) };
            (slot.PrePreparedAt, slot.PreparedAt, slot.CommittedAt, slot.ExecutedAt) = (
                T + 150,
                T + 350,
                T + 550,
                T + 560
            );
            (slot.RepliedAt, slot.ReplyHash) = (T + 600, 42);
        }

        return slots;
    }

    private static DiagramScope Everybody(long now) =>
        new(new(4), ReplicaSet.FirstN(4), now, ["KeyValueStore", "Grains"]);

    private static TraceDocument Draw(SlotTimeline[] slots, long now = Now) =>
        SlotDiagram.Draw(Everybody(now), N, slots, static (_, id) => new() { Id = id }, static _ => []).ToDocument([]);

    private static TraceMessageDocument Arrow(TraceDocument trace, string kind, int from, int to) =>
        Assert.Single(trace.Messages, message => message.Kind == kind && message.From == from && message.To == to);
}
