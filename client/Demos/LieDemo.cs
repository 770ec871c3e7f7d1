using OrleansPbft.Services;

namespace OrleansPbft.ClientConsole.Demos;

/// <summary>Shows a backup that tells everybody a different lie.</summary>
internal sealed class LieDemo : BackupFaultDemo
{
    public override string Name => "lie";

    public override string Point =>
        "A replica that tells everybody a different lie convinces nobody. Decisions need a quorum, and any two quorums share a correct replica. "
        + "Contradictions are evidence against their sender.";

    protected override string Mode => "lie";

    protected override string Does => "tells each replica and each client a different lie";

    protected override Task JudgeAsync(DemoStage stage, int victim, IReadOnlyList<ObservedRequest> asked) =>
        stage.Narrator.CheckAsync(
            asked.All(one => one.VerdictOn(victim) != Verdict.Equal)
                && asked.Any(one => one.VerdictOn(victim) == Verdict.Different),
            $"all answers of replica {victim} were different, and no client accepted them"
        );

    protected override async Task GoOnAsync(
        DemoStage stage,
        int victim,
        DemoClient client,
        DemoClient other,
        CancellationToken cancellationToken
    )
    {
        await stage.Narrator.StepAsync("Two clients read the counter. What do they get?", cancellationToken);
        var one = await stage.AskAsync(
            client,
            $"one client reads {stage.Key}",
            KeyValueOperation.Get(stage.Key),
            cancellationToken
        );
        var another = await stage.AskAsync(
            other,
            $"another client reads {stage.Key}",
            KeyValueOperation.Get(stage.Key),
            cancellationToken
        );
        await stage.Narrator.CheckAsync(
            one.Number is not null && one.Number == another.Number,
            "both clients accept the same answer"
        );
        if (
            !one.Exchange.TryGetReplyOf(victim, out var toOne, out _)
            || !another.Exchange.TryGetReplyOf(victim, out var toAnother, out _)
        )
            return;
        await stage.ObserveAsync(
            $"replica {victim} told one client '{Wording.Of(toOne)}' and another '{Wording.Of(toAnother)}'",
            "lies",
            ("toOne", Wording.Of(toOne)),
            ("toAnother", Wording.Of(toAnother))
        );
    }
}
