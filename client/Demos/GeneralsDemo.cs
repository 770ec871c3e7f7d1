namespace OrleansPbft.ClientConsole.Demos;

/// <summary>Lets the Byzantine generals decide between attack and retreat. There are as many generals as replicas.</summary>
/// <param name="traitors">How many of the generals are traitors; f by default.</param>
internal sealed class GeneralsDemo(int? traitors) : Demo
{
    public override string Name => "generals";

    public override string Summary =>
        "attack or retreat: all generals propose, traitors lie to everybody, and the loyal ones agree (--traitors T)";

    public override string Point =>
        "With n = 3f + 1 generals, f traitors cannot keep the loyal ones from the same decision. The first order in the replicated log wins, "
        + "and all loyal generals read the same log.";

    public override bool InjectsFaults => traitors != 0;

    public override async Task PlayAsync(DemoStage stage)
    {
        var size = stage.Cluster;
        var count = traitors ?? size.MaxFaulty;
        if (count > size.MaxFaulty)
        {
            throw new UsageException(
                $"This cluster has {size.Replicas} generals and tolerates {size.MaxFaulty} traitors. With {count} it could be damaged permanently. "
                    + "To see that, simulate it in a clone of the repository: "
                    + $"dotnet run --project tests/support/OrleansPbft.Simulator -- generals --generals {size.Replicas} --traitors {count}"
            );
        }

        var narrator = stage.Narrator;
        await narrator.StepAsync(
            $"{size.Replicas} generals, each with a replica of its own; {count} of them {(count == 1 ? "is a traitor" : "are traitors")}."
        );
        var before = await stage.ShowSettledAsync();
        var disloyal = before
            .Replicas.Select(static replica => replica.Id)
            .Where(id => id != before.Primary)
            .TakeLast(count)
            .ToHashSet();
        var loyal = Enumerable.Range(0, size.Replicas).Where(id => !disloyal.Contains(id)).ToArray();
        var clients = loyal.ToDictionary(static id => id, _ => stage.OpenClient());
        foreach (var traitor in disloyal)
            await stage.InjectFaultAsync(traitor, "lie");

        await narrator.StepAsync(
            "All loyal generals propose at once: write my order if there is none yet. The first order in the log is the decision."
        );
        var proposed = await Task.WhenAll(
            loyal.Select(id =>
                clients[id]
                    .SendAsync(
                        $"general {id} proposes {LoyalGeneral.OrderOf(id)}",
                        KeyValueOperation.Put(stage.Key, Encoding.UTF8.GetBytes(LoyalGeneral.OrderOf(id)), ifVersion: 0)
                    )
            )
        );
        foreach (var asked in proposed)
            await stage.ShowAsync(asked);
        await narrator.CheckAsync(
            proposed.Count(static asked => asked.Answer?.Result.Status == KeyValueStatus.Written) == 1,
            "exactly one order was first"
        );

        await narrator.StepAsync(
            "Every loyal general asks all replicas for the decision, and accepts it when f + 1 give the same answer."
        );
        var read = await Task.WhenAll(
            loyal.Select(id => clients[id].SendAsync("read the decision", KeyValueOperation.Get(stage.Key)))
        );
        var council = loyal
            .Zip(read, (id, asked) =>
                new LoyalGeneral(
                    id,
                    LoyalGeneral.OrderOf(id),
                    asked.Answer is { } answer ? Wording.Of(answer.Result) : null,
                    [
                        .. Enumerable
                            .Range(0, size.Replicas)
                            .Select(replica =>
                                asked.Exchange.TryGetReplyOf(replica, out var reply, out _) ? Wording.Of(reply) : null
                            ),
                    ]
                )
            )
            .ToArray();
        await narrator.ObserveAsync(LoyalGeneral.Describe(council, disloyal), LoyalGeneral.ToJson(council, disloyal));
        await narrator.CheckAsync(
            LoyalGeneral.Agree(council),
            $"all {loyal.Length} loyal generals make the same decision: {council[0].Decision}"
        );

        await narrator.StepAsync("The traitors are healed.");
        await stage.HealAsync();
        await stage.FinishAsync(clients[loyal[0]], "all replicas have the same state");
    }
}
