namespace OrleansPbft.ClientConsole.Demos;

/// <summary>Shows a cluster with one fault more than it tolerates. It stops, but gives no wrong answers.</summary>
internal sealed class TooManyDemo : Demo
{
    private static readonly TimeSpan ShortTimeout = TimeSpan.FromSeconds(4);
    private static readonly TimeSpan LongTimeout = TimeSpan.FromMinutes(2);

    public override string Name => "too-many";

    public override string Summary =>
        "f + 1 replicas are silent, so there is no progress, but no wrong answer either; after they are healed, the waiting request completes once";

    public override string Point =>
        "A cluster of n = 3f + 1 replicas tolerates f faults. With f + 1 silent replicas there is no quorum, so the cluster stops rather than guess, and goes on when it can.";

    public override async Task PlayAsync(DemoStage stage)
    {
        var narrator = stage.Narrator;
        var silent = stage.Cluster.WeakQuorum;
        await narrator.StepAsync("Before: a client adds 1 to a counter.");
        var patient = stage.OpenClient(LongTimeout);
        var impatient = stage.OpenClient(ShortTimeout);
        var first = await stage.IncrementAsync(patient);
        await narrator.CheckAsync(first.Number == 1, "the answer is 1");
        var before = await stage.ShowSettledAsync();

        await narrator.StepAsync($"f + 1 = {silent} backups fall silent, one more than the cluster tolerates.");
        foreach (var replica in before.Replicas.Where(replica => replica.Id != before.Primary).TakeLast(silent))
            await stage.InjectFaultAsync(replica.Id, "silent");

        await narrator.StepAsync(
            $"A patient client adds 1 and waits. An impatient one reads, and gives up after {Wording.Of(ShortTimeout)}."
        );
        var pending = patient.SendAsync($"add 1 to {stage.Key}", KeyValueOperation.Increment(stage.Key));
        var read = await stage.ReadAsync(impatient, "the impatient client");
        await narrator.CheckAsync(read.Timeout is not null, "the impatient client's request timed out");
        await narrator.CheckAsync(
            read.Outcome is null && !pending.IsCompleted,
            "no client accepted an answer, so none accepted a wrong one"
        );
        var number = patient.Current!.Request.Number;
        var (sent, replies) = (patient.Current.Sent.Length, patient.Current.Replies.Length);
        await narrator.ObserveAsync(
            [
                $"the patient client is still waiting: request {number} was sent {sent} times, and {replies} replies came",
            ],
            new
            {
                kind = "waiting",
                number,
                sent,
                replies,
            }
        );
        var during = await stage.ShowStatusAsync(await stage.StatusAsync());
        await narrator.CheckAsync(
            during.Replicas.All(replica => replica.LastExecuted == before.Replicas[replica.Id].LastExecuted),
            "no replica executed anything"
        );

        await narrator.StepAsync("The replicas are healed. Nobody sends a new request.");
        await stage.HealAsync();
        var done = await stage.ShowAsync(await pending);
        await narrator.CheckAsync(
            done.Number == 2 && done.Exchange.Request.Number == number,
            $"the same request, number {number}, is now answered: 2"
        );
        var next = await stage.IncrementAsync(patient);
        await narrator.CheckAsync(
            next.Number == 3,
            "the next answer is 3, so the request was executed only once, although it was sent several times"
        );
        await stage.FinishAsync(patient, "all replicas have the same view and state");
    }
}
