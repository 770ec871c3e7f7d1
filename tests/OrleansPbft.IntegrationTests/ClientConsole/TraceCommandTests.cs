using System.Text.RegularExpressions;
using OrleansPbft.Admin;
using OrleansPbft.ClientConsole.Commands;
using OrleansPbft.ClientConsole.Tests.Support;

namespace OrleansPbft.ClientConsole.Tests;

/// <summary>The sequence diagram as text.</summary>
public sealed class TraceCommandTests(PatientSilo cluster) : IClassFixture<PatientSilo>
{
    private static readonly ConsoleIo Elsewhere = new(TextReader.Null, TextWriter.Null, TextWriter.Null);

    [Fact]
    public async Task The_last_request_is_drawn_with_its_lanes_arrows_and_phases()
    {
        var put = await RunAsync("put", "traced", "x", "--json");
        var id = $"n{put.Json.GetProperty("sequence").GetInt64()}";
        var done = put.Json.GetProperty("replicas")[1].GetInt32(); // some of the others may not be done yet

        var run = await RunAsync("trace", id);

        Assert.Equal((ExitCode.Done, ""), (run.ExitCode, run.Errors));
        Assert.StartsWith($"n {id[1..]} in view 0: 1 request of ", run.Output, StringComparison.Ordinal);
        Assert.Contains(": KeyValueStore.Put\n", run.Output, StringComparison.Ordinal);
        Assert.Matches(@"\n +client +0 primary +1 +2 +3\n", run.Output);
        Assert.Matches(@"\n +0\.000  \|-*request-*>\|", run.Output);
        Assert.Matches(@"-pre-prepare->\|", run.Output);
        Assert.Matches($@"\nms +pre-prepare .* reply\n(.*\n)*replica  {done} +\d.* \d", run.Output);
        Assert.Equal(
            (ExitCode.Done, id),
            await RunAsync("trace", id, "--json") is var json
                ? (json.ExitCode, json.Json.GetProperty("id").GetString())
                : default
        );
        var list = await RunAsync("trace", "list", "--limit", "3");
        Assert.Contains(id, list.Output, StringComparison.Ordinal);
    }

    [Fact]
    public async Task An_unknown_trace_is_reported_as_not_found()
    {
        var run = await RunAsync("trace", "n123456");

        Assert.Equal((ExitCode.NotFound, "There is no trace 'n123456' here.\n"), (run.ExitCode, run.Errors));
    }

    [Fact]
    public async Task A_trace_of_a_federation_needs_the_addresses_of_its_silos()
    {
        var run = await ConsoleRun.OfAsync("trace", "--config", "somewhere");

        Assert.Equal(ExitCode.Usage, run.ExitCode);
        Assert.Contains("--silo http://127.0.0.1:5080", run.Errors, StringComparison.Ordinal);
    }

    [Fact]
    public void Missing_and_lying_messages_have_their_own_arrowheads()
    {
        var text = Draw(
            new(Kind: "prepare", From: 1, To: 2, SentUs: 10, ArrivedUs: 25),
            new(
                Kind: "commit",
                From: 3,
                To: 0,
                SentUs: 40,
                Mark: TraceMessageDocument.Missing,
                Note: "it never arrived"
            ),
            new(
                Kind: "commit",
                From: 2,
                To: 3,
                SentUs: 50,
                ArrivedUs: 60,
                Mark: TraceMessageDocument.Lying,
                Note: "votes for \u001b[31m"
            )
        );

        Assert.Contains(
            "     0.010  |               |----prepare--->|               |  +0.015\n",
            text,
            StringComparison.Ordinal
        );
        Assert.Contains(
            "     0.040  |x...................commit.....................|  it never arrived\n",
            text,
            StringComparison.Ordinal
        );
        Assert.Contains(
            "     0.050  |               |               |----commit----!|  +0.010, lying, votes for \\u001b[31m",
            text,
            StringComparison.Ordinal
        );
        Assert.Contains("1 missing, 1 lying\n", text, StringComparison.Ordinal);
    }

    [Fact]
    public void A_large_diagram_has_a_row_for_each_sender_unless_every_message_is_requested()
    {
        var messages = Enumerable
            .Range(0, 4)
            .SelectMany(from =>
                Enumerable
                    .Range(0, 4)
                    .Where(to => to != from)
                    .Select(to => new TraceMessageDocument(
                        Kind: "commit",
                        from,
                        to,
                        SentUs: 100 + from,
                        ArrivedUs: 200,
                        Mark: (from, to) == (1, 2) ? TraceMessageDocument.Missing : null
                    ))
            )
            .ToArray();
        TraceMessageDocument[] many =
        [
            .. messages,
            .. messages.Select(static message => message with { Kind = "prepare" }),
            .. messages.Select(static message => message with { Kind = "a" }),
            .. messages.Select(static message => message with { Kind = "b" }),
            .. messages.Select(static message => message with { Kind = "c" }),
        ];

        var brief = Draw(many);
        var all = TraceCommand.Describe(Document(many), eachMessage: true, Elsewhere).Text;

        Assert.Contains("     0.101  commit        >   o   x   >\n", brief, StringComparison.Ordinal);
        Assert.True(all.Split('\n').Length > many.Length && brief.Split('\n').Length < many.Length);
    }

    [Theory]
    [InlineData(4, 80, "     0.010  |--------pre-prepare------->|             |             |")]
    [InlineData(7, 80, "     0.010  pre-prepare   |---------->|     |     |     |     |     |")]
    [InlineData(16, 80, "     0.010  pre-prepare   |---->|  |  |  |  |  |  |  |  |  |  |  |  |  |  |")]
    [InlineData(4, 400, "     0.010  |----------pre-prepare--------->|               |               |")]
    public void A_diagram_fits_into_the_terminal(int replicas, int columns, string row)
    {
        TraceMessageDocument[] messages =
        [
            new(Kind: "pre-prepare", From: -1, To: 1, SentUs: 10, ArrivedUs: 138_010),
            new(
                Kind: "commit",
                From: 2,
                To: 3,
                SentUs: 50,
                ArrivedUs: 60,
                Mark: TraceMessageDocument.Lying,
                Note: "voted for a different digest"
            ),
        ];
        var trace = Document(messages) with { Replicas = replicas, Hosted = [.. Enumerable.Range(0, replicas)] };

        var text = TraceCommand
            .Describe(trace, eachMessage: true, Elsewhere with { WritesTerminal = true, Width = () => columns })
            .Text;

        Assert.Matches($@"\n{Regex.Escape(row)}\s+\+138\.000\n", text);
        Assert.Contains("lying, voted for a different digest", text, StringComparison.Ordinal);
        Assert.All(text.Split('\n'), line => Assert.True(line.Length <= columns, line));
    }

    [Fact]
    public void The_traces_of_several_silos_are_merged_and_each_arrow_names_its_sources()
    {
        var first = Told(
            0,
            startsAt: 0,
            new(Kind: "commit", From: 0, To: 1, SentUs: 10, Mark: TraceMessageDocument.Unseen),
            new(Kind: "commit", From: 0, To: 2, SentUs: 10, Mark: TraceMessageDocument.Unseen),
            new(Kind: "commit", From: 2, To: 0, ArrivedUs: 90, Mark: TraceMessageDocument.Unseen)
        );
        var second = Told(
            1,
            startsAt: 5,
            new TraceMessageDocument(Kind: "commit", From: 0, To: 1, ArrivedUs: 20, Mark: TraceMessageDocument.Unseen)
        );

        var joined = TraceMerge.Join([first, second], DateTimeOffset.MaxValue);

        Assert.Equal([0, 1], joined.Hosted);
        var arrow = Assert.Single(joined.Messages, static message => message is { From: 0, To: 1 });
        Assert.Equal((10L, 25L, null), (arrow.SentUs, arrow.ArrivedUs, arrow.Mark));
        Assert.Equal([0, 1], arrow.ToldBy!);
        Assert.Equal(
            (TraceMessageDocument.Unseen, 10L, null),
            Assert.Single(joined.Messages, static message => message is { From: 0, To: 2 }) is var unseen
                ? (unseen.Mark, unseen.SentUs, unseen.ArrivedUs)
                : default
        );
        Assert.Equal([0], Assert.Single(joined.Messages, static message => message is { From: 2, To: 0 }).ToldBy!);
        Assert.Contains(
            "reported by 0 and 1",
            TraceCommand.Describe(joined, true, Elsewhere).Text,
            StringComparison.Ordinal
        );
    }

    /// <summary>A silo that was down reports a trace that begins late. One that was cut off reports a late end.</summary>
    [Theory]
    [InlineData(9_000_000, 100)]
    [InlineData(0, 9_000_100)]
    public void A_silo_that_has_caught_up_does_not_prolong_a_joined_trace(long startsAt, long lasts)
    {
        var commit = new TraceMessageDocument(Kind: "commit", From: 0, To: 3, Mark: TraceMessageDocument.Unseen);
        TraceDocument[] reports =
        [
            Ended(Told(0, 0, commit with { SentUs = 10 }), 100),
            Ended(Told(1, 20), 100),
            Ended(Told(2, 40), 100),
            Ended(Told(3, startsAt, commit with { ArrivedUs = lasts }), lasts),
        ];

        var joined = TraceMerge.Join(reports, DateTimeOffset.MaxValue);

        Assert.Equal((120, null), (joined.DurationUs, Assert.Single(joined.Messages).ArrivedUs));
        Assert.Equal(startsAt > 0 ? [3] : [], joined.Events.Select(static late => late.Replica));
        Assert.Contains(
            "complete, 0.120 ms",
            TraceCommand.Describe(joined, true, Elsewhere).Text,
            StringComparison.Ordinal
        );

        static TraceDocument Ended(TraceDocument report, long lasts) =>
            report with
            {
                DurationUs = lasts,
                LateAfterUs = lasts + 2_000_000,
            };
    }

    [Fact]
    public void Contradictions_between_silos_are_shown()
    {
        var sent = Told(
            0,
            0,
            new TraceMessageDocument(Kind: "commit", From: 0, To: 1, SentUs: 10, Mark: TraceMessageDocument.Unseen)
        ) with
        {
            Digest = "aaaaaaaa",
        };
        var silent = Told(1, 0) with { Digest = "bbbbbbbb" };

        var due = sent.Start.AddMicroseconds(10 + TraceMessageDocument.GraceUs);

        var early = TraceMerge.Join([sent, silent], new(due, TimeSpan.Zero));
        var joined = TraceMerge.Join([sent, silent], new(due.AddMicroseconds(1), TimeSpan.Zero));

        Assert.Null(Assert.Single(early.Messages).Mark); // it may still be on its way
        Assert.Equal(
            (TraceMessageDocument.Missing, "replica 1 does not report it"),
            Assert.Single(joined.Messages) is var arrow ? (arrow.Mark, arrow.Note) : default
        );
        Assert.Contains(
            "the silos disagree on its digest: aaaaaaaa says replica 0, bbbbbbbb says replica 1",
            joined.Title,
            StringComparison.Ordinal
        );
    }

    private static string Draw(params TraceMessageDocument[] messages) =>
        TraceCommand.Describe(Document(messages), eachMessage: false, Elsewhere).Text;

    private static TraceDocument Told(int replica, long startsAt, params TraceMessageDocument[] messages) =>
        Document(messages) with
        {
            Hosted = [replica],
            Start = DateTime.UnixEpoch.AddMicroseconds(startsAt),
        };

    private static TraceDocument Document(TraceMessageDocument[] messages) =>
        new(
            Id: "n5",
            Kind: TraceDocument.RequestKind,
            Title: "n 5 in view 0",
            Start: DateTime.UnixEpoch,
            DurationUs: 100,
            Replicas: 4,
            Tolerated: 1,
            Quorum: 3,
            Hosted: [0, 1, 2, 3],
            View: 0,
            Sequence: 5,
            Complete: true,
            messages,
            Phases: [],
            Events: [],
            Primary: 0
        );

    private Task<ConsoleRun> RunAsync(params string[] arguments) =>
        ConsoleRun.OfAsync([.. arguments, "--endpoint", cluster.Address]);
}
