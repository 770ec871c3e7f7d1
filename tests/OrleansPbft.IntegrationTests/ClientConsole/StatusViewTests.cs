using OrleansPbft.Admin;
using OrleansPbft.ClientConsole.Commands;
using static OrleansPbft.ClientConsole.Tests.StatusDocuments;

namespace OrleansPbft.ClientConsole.Tests;

public sealed class StatusViewTests
{
    private static readonly ConsoleIo Elsewhere = new(TextReader.Null, TextWriter.Null, TextWriter.Null);
    private static readonly ConsoleIo Terminal = Elsewhere with { WritesTerminal = true, Width = static () => 130 };

    [Fact]
    public void The_status_on_a_terminal_is_a_table_with_rules_and_optional_colours()
    {
        var status = Status(Replica(0, 5, "aa"), Replica(1, 5, "aa") with { Fault = "lie" });

        var plain = StatusView.Describe(status, Elsewhere).Text;
        var ruled = StatusView.Describe(status, Terminal).Text;
        var coloured = StatusView.Describe(status, Terminal with { WantsColour = true }).Text;
        var piped = StatusView.Describe(status, Elsewhere with { WantsColour = true }).Text;

        Assert.DoesNotContain('─', plain);
        Assert.Contains("──────", ruled, StringComparison.Ordinal);
        Assert.All([plain, ruled, piped], static text => Assert.DoesNotContain('\e', text));
        Assert.Matches(@"\e\[[0-9;]*mNormal\e\[", coloured);
        Assert.Matches(@"\e\[[0-9;]*mNormal, lie\e\[", coloured);
        Assert.Equal(plain, piped);
    }

    [Fact]
    public void Rows_are_not_wrapped_without_a_terminal()
    {
        var lines = StatusView
            .Describe(Status(Replica(0, 5, new('a', 64)), Replica(1, 5, new('a', 64))), Elsewhere)
            .Text.Split('\n');

        Assert.Equal(5, lines.Length); // the cluster, the headings, two replicas, and the summary
        Assert.All(lines[2..4], static line => Assert.Matches(@"^ *[01].* Normal +0 +5 +0 +a{16} +0 +0 +0$", line));
    }

    [Fact]
    public void A_narrow_terminal_has_room_for_whole_words_and_digests()
    {
        var replica = Replica(1, 1_000_000, new('a', 64)) with { Fault = "silent" };

        var text = StatusView
            .Describe(Status(Replica(0, 1_000_000, new('a', 64)), replica), Terminal with { Width = static () => 80 })
            .Text;

        Assert.Matches(@"\n replica +state +view +executed +stable +state digest +pending\n", text);
        Assert.Matches(@"\n 1 +Normal, silent +0 +1000000 +0 +a{16} +0\n", text);
    }

    [Fact]
    public void The_status_has_a_row_for_each_replica()
    {
        var result = StatusView.Describe(
            Status(Replica(0, 5, "aa"), Replica(1, 4, "bb"), Replica(2, 5, "aa"), Replica(3, 0, "", "Silent")),
            Elsewhere
        );

        Assert.Equal(ExitCode.Done, result.ExitCode);
        Assert.Contains("n = 4, f = 1, quorum = 3", result.Text, StringComparison.Ordinal);
        Assert.Contains("0 primary", result.Text, StringComparison.Ordinal);
        Assert.Contains(result.Text.Split('\n'), static line =>
            line.Contains('3') && line.Contains("Silent", StringComparison.Ordinal)
        );
        Assert.Equal(4, result.Json["replicas"]!.AsArray().Count);
    }

    [Fact]
    public void Replicas_with_different_states_after_the_same_operations_are_a_failure()
    {
        var result = StatusView.Describe(
            Status(Replica(0, 5, "aa"), Replica(1, 5, "aa"), Replica(2, 5, "ab"), Replica(3, 4, "cc")),
            Elsewhere
        );

        Assert.Equal(ExitCode.Failure, result.ExitCode);
        Assert.Contains(
            "Replicas 0, 1, 2 have executed up to 5, but have different states.",
            result.Text,
            StringComparison.Ordinal
        );
        Assert.Equal("diverged", result.Json["error"]!["code"]!.GetValue<string>());
    }

    [Fact]
    public void The_accusations_of_a_replica_are_shown_with_escaped_control_characters()
    {
        var accusing = Replica(1, 5, "aa") with
        {
            Evidence = ["two votes \u001b[31m"],
            State = "Halted",
            HaltedBecause = "broken",
        };

        var text = StatusView.Describe(Status(Replica(0, 5, "aa"), accusing), Elsewhere).Text;

        Assert.Contains("replica 1 accuses: two votes \\u001b[31m", text, StringComparison.Ordinal);
        Assert.Contains("replica 1 stopped for good: broken", text, StringComparison.Ordinal);
    }

    [Fact]
    public void The_size_of_the_state_is_the_median_and_a_transfer_shows_its_progress()
    {
        var text = StatusView
            .Describe(Status(Of(0, 9999), Of(1, 1500), Of(2, 1500), Of(3, 0, fetched: 300)), Elsewhere)
            .Text;

        Assert.EndsWith(
            "\nThe state takes 1,500.0 of 8,192 MiB.\nReplica 3 has 300 of 1,500 MiB of the state that it fetches.",
            text,
            StringComparison.Ordinal
        );

        static ReplicaStatusDocument Of(int id, long mebibytes, long? fetched = null) =>
            Replica(id, 5, "aa") with
            {
                Health = new(
                    IsReady: true,
                    Detail: "",
                    FaultTolerance: 1,
                    IsSafeToStop: true,
                    MaxClockSkewSeconds: 30,
                    Storage: new(
                        SizeBytes: mebibytes << 20,
                        QuotaBytes: 8192L << 20,
                        TransferredBytes: fetched << 20,
                        TransferBytes: fetched is null ? null : 1500L << 20
                    )
                ),
            };
    }

    [Fact]
    public void An_injected_fault_is_shown_beside_the_state_of_its_replica()
    {
        var result = StatusView.Describe(
            Status(Replica(0, 5, "aa"), Replica(1, 5, "aa") with { Fault = "lie" }),
            Elsewhere
        );

        Assert.Contains("Normal, lie", result.Text, StringComparison.Ordinal);
        Assert.Equal("lie", result.Json["replicas"]![1]!["fault"]!.GetValue<string>());
    }
}
