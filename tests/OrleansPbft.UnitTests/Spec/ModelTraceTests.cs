using OrleansPbft.Tests;

namespace OrleansPbft.Spec.Tests;

/// <summary>
/// Replays traces of the formal model against real replicas (spec/README.md). <c>eng/check-spec</c> supplies a folder
/// with new traces.
/// </summary>
public sealed class ModelTraceTests
{
    private static readonly string[] Files = Directory.GetFiles(
        Environment.GetEnvironmentVariable("PBFT_SPEC_TRACES") ?? Path.Combine(Repository.Root, "spec", "traces"),
        "*.jsonl"
    );

    [Fact]
    public void The_core_matches_the_model_after_each_input() => Assert.All(Files, ModelReplay.Run);

    [Fact]
    public void The_traces_have_every_kind_of_input()
    {
        var kinds = Files.SelectMany(static file => ModelTrace.Load(file).Steps).Select(static step => step.Input.Tag);

        Assert.Equal(
            "Certificate Checkpoints Chunks Commits Crash EpochCertificate NewViewArrives OwnProposal Prepares Proposal "
                + "StateSaved Suspects ViewChanges",
            string.Join(' ', kinds.Distinct().Order(StringComparer.Ordinal))
        );
    }
}
