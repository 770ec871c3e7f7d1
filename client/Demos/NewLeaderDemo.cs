namespace OrleansPbft.ClientConsole.Demos;

/// <summary>Shows how the next primary takes over when the primary is silent.</summary>
internal sealed class NewLeaderDemo : Demo
{
    private const int Additions = 5;

    public override string Name => "new-leader";

    public override string Summary =>
        "the primary falls silent, the others suspect it and change the view, and the next primary goes on";

    public override string Point =>
        "Nobody has to trust the primary. If it does not do its work, f + 1 replicas that suspect it are enough to replace it, and a quorum carries everything "
        + "that was decided into the next view.";

    public override async Task PlayAsync(DemoStage stage)
    {
        var narrator = stage.Narrator;
        await narrator.StepAsync("Before: a client adds 1 to a counter.");
        var client = stage.OpenClient();
        var first = await stage.IncrementAsync(client);
        await narrator.CheckAsync(first.Number == 1, "the answer is 1");
        var before = await stage.ShowSettledAsync();
        var deposed = before.Primary;

        await narrator.StepAsync(
            $"Replica {deposed}, the primary of view {before.View}, falls silent. The client keeps asking."
        );
        await stage.InjectFaultAsync(deposed, "silent");
        var numbers = new List<long?>();
        await using (var watch = new ViewWatch(stage.Endpoint, await stage.StatusAsync(), stage.Time))
        {
            var asked = await stage.IncrementAsync(client);
            numbers.Add(asked.Number);
            await narrator.StepAsync("What the replicas did in the meantime, as they report it.");
            await ShowChangesAsync(stage, watch, before, asked);
        }

        await narrator.StepAsync("The client goes on, and the new primary does the work of the old one.");
        for (var i = 1; i < Additions; i++)
            numbers.Add((await stage.IncrementAsync(client)).Number);
        await narrator.CheckAsync(
            numbers.SequenceEqual(Enumerable.Range(2, Additions).Select(static number => (long?)number)),
            $"{Additions} additions, and the counter went from 1 to {Additions + 1}, so nothing was lost or executed twice"
        );
        var during = await stage.ShowStatusAsync(await stage.StatusAsync());
        await narrator.CheckAsync(during.View > before.View, $"the view is higher than {before.View}");
        await narrator.CheckAsync(during.Primary != deposed, $"the primary is no longer replica {deposed}");

        await narrator.StepAsync($"Replica {deposed} is healed. It is now a backup.");
        await stage.HealAsync();
        var last = await stage.IncrementAsync(client);
        await narrator.CheckAsync(last.Number == Additions + 2, $"the answer is {Additions + 2}");
        await stage.FinishAsync(client, "all replicas are in the same view and have the same state, without a restart");
    }

    private static async Task ShowChangesAsync(
        DemoStage stage,
        ViewWatch watch,
        Admin.StatusDocument before,
        ObservedRequest asked
    )
    {
        var changes = watch.Changes;
        await stage.Narrator.ObserveAsync(ViewWatch.Describe(changes), ViewWatch.ToJson(changes));
        await stage.Narrator.SayAsync(
            $"A replica gives up a view when f + 1 = {stage.Cluster.WeakQuorum} suspect its primary, and leaves it when q = {stage.Cluster.Quorum} have given it up. "
                + "The next primary begins its view with a NEW-VIEW that has q signed VIEW-CHANGEs. They prove what may have been decided."
        );
        await stage.Narrator.ObserveAsync(
            [
                $"The answer came after {Wording.Of(asked.Elapsed)}. A replica waits {before.RequestTimeoutSeconds:0.###} s for progress before it suspects the primary, "
                    + $"and less if the primary is silent. It then waits {before.ViewChangeTimeoutSeconds:0.###} s for the new view, at first, before it tries the next one.",
            ],
            new
            {
                kind = "new-view",
                milliseconds = Wording.Milliseconds(asked.Elapsed),
                before.RequestTimeoutSeconds,
                before.ViewChangeTimeoutSeconds,
            }
        );
    }
}
