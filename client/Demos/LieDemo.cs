namespace OrleansPbft.ClientConsole.Demos;

/// <summary>Shows a backup that tells everybody a different lie.</summary>
internal sealed class LieDemo : WrongDemo
{
    public override string Name => "lie";

    public override string Point =>
        "A replica that tells everybody a different lie convinces nobody. Decisions need a quorum, and any two quorums share a correct replica. "
        + "Contradictions are evidence against their sender.";

    protected override string Misbehaviour => "tells each replica and each client a different lie";

    protected override async Task ShowMoreAsync(DemoStage stage, int faulty, DemoClient client, DemoClient other)
    {
        await stage.Narrator.StepAsync("Two clients read the counter. What do they get?");
        var first = await stage.ReadAsync(client, "one client");
        var another = await stage.ReadAsync(other, "another client");
        await stage.Narrator.CheckAsync(
            first.Number is not null && first.Number == another.Number,
            "both clients accept the same answer"
        );
        if (
            !first.Exchange.TryGetReplyOf(faulty, out var toOne, out _)
            || !another.Exchange.TryGetReplyOf(faulty, out var toAnother, out _)
        )
            return;
        var lies = new
        {
            kind = "lies",
            toOne = Wording.Of(toOne),
            toAnother = Wording.Of(toAnother),
        };
        await stage.Narrator.ObserveAsync(
            [$"replica {faulty} told one client '{lies.toOne}' and another '{lies.toAnother}'"],
            lies
        );
    }
}
