using OrleansPbft.Admin;
using OrleansPbft.ClientConsole.Commands;

namespace OrleansPbft.ClientConsole.Tests;

/// <summary>How the console describes faults. The end-to-end tests cause them.</summary>
public sealed class FaultCommandTests
{
    [Fact]
    public void The_answer_names_the_new_fault_and_how_many_are_tolerated()
    {
        var result = FaultCommand.Describe(
            new FaultAnswer(Replica: 2, Mode: "lie", Faulty: 1, Tolerated: 1, Warning: null)
        );

        Assert.Equal(ExitCode.Done, result.ExitCode);
        Assert.Equal("replica 2 is now faulty: lie\n  1 faulty, 1 tolerated", result.Text);
        Assert.Equal("lie", result.Json["mode"]!.GetValue<string>());
    }

    [Fact]
    public void More_than_f_faults_cause_a_warning_but_no_failure()
    {
        var result = FaultCommand.Describe(
            new FaultAnswer(Replica: 3, Mode: "silent", Faulty: 2, Tolerated: 1, Warning: "Two are too many.")
        );

        Assert.Equal(ExitCode.Done, result.ExitCode);
        Assert.EndsWith("2 faulty, 1 tolerated\n  Two are too many.", result.Text, StringComparison.Ordinal);
        Assert.Equal("Two are too many.", result.Json["warning"]!.GetValue<string>());
    }

    [Fact]
    public void A_healed_replica_has_the_mode_null_in_json()
    {
        var result = FaultCommand.Describe(
            new FaultAnswer(Replica: 3, Mode: null, Faulty: 0, Tolerated: 1, Warning: null)
        );

        Assert.StartsWith("replica 3 is healed", result.Text, StringComparison.Ordinal);
        Assert.True(result.Json.ContainsKey("mode"));
        Assert.Null(result.Json["mode"]);
    }

    [Fact]
    public void The_list_has_a_line_for_each_replica_and_the_modes()
    {
        var result = FaultCommand.Describe(
            new FaultsDocument(
                Faulty: 1,
                Tolerated: 1,
                Warning: null,
                Replicas: [new(Replica: 0, Mode: null, Acts: 0), new(Replica: 1, Mode: "drop:0.3", Acts: 17)],
                Modes: ["silent", "drop:<rate>"]
            )
        );

        Assert.Equal(
            "replica 0   correct\nreplica 1   drop:0.3, acted 17 times\n  1 faulty, 1 tolerated\nmodes: silent, drop:<rate>",
            result.Text
        );
        Assert.Equal(2, result.Json["replicas"]!.AsArray().Count);
    }

    [Fact]
    public void The_answer_of_a_silo_cannot_control_the_terminal()
    {
        var result = FaultCommand.Describe(
            new FaultAnswer(Replica: 0, Mode: "\u001b[2J", Faulty: 1, Tolerated: 1, Warning: "\a")
        );

        Assert.DoesNotContain('\u001b', result.Text);
        Assert.DoesNotContain('\a', result.Text);
    }
}
