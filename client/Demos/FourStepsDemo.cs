namespace OrleansPbft.ClientConsole.Demos;

/// <summary>Shows one request on its way through a correct cluster.</summary>
internal sealed class FourStepsDemo : Demo
{
    public override string Name => "four-steps";

    public override string Summary => "one request, from the client to the primary to all replicas and back";

    public override string Point =>
        "A client need not trust any single replica. It accepts an answer when f + 1 replicas give the same one, because at least one of them is correct.";

    public override bool InjectsFaults => false;

    public override async Task PlayAsync(DemoStage stage)
    {
        var narrator = stage.Narrator;
        var size = stage.Cluster;
        await narrator.StepAsync($"Before: {size.Replicas} replicas, of which f = {size.MaxFaulty} may be faulty.");
        var client = stage.OpenClient();
        var first = await client.SendAsync("find the primary", KeyValueOperation.Get(stage.Key));
        var before = await stage.ShowSettledAsync();

        await narrator.StepAsync("A client signs a request, sends it, and collects the replies of all replicas.");
        var asked = await stage.IncrementAsync(client);
        await narrator.CheckAsync(asked.Number == 1, "the answer is 1");
        var after = await stage.SettleAsync();

        await narrator.StepAsync("The same request in four steps, as it happened.");
        if (asked.Outcome is not { } outcome)
            return;
        var replies = asked.Exchange.Replies;
        var equal = Enumerable
            .Range(0, size.Replicas)
            .Where(replica => asked.MatchOf(replica) == ReplyMatch.Equal)
            .ToArray();
        var wentTo = asked.Exchange.Sent[0].To;
        await narrator.ObserveAsync(
            [
                $"request: the client sent request {asked.Exchange.Request.Number} to replica {Wording.Of(wentTo)}. The primary of view {before.View} is replica {before.Primary}",
            ],
            new
            {
                kind = "request-step",
                to = wentTo,
                before.Primary,
            }
        );
        await narrator.ObserveAsync(
            [$"order: the request got sequence number {outcome.Sequence.Value} in view {outcome.View.Number}"],
            new { kind = "order-step", outcome.Sequence }
        );
        await narrator.ObserveAsync(
            [
                $"broadcast: the replicas agreed among themselves (PRE-PREPARE, PREPARE, COMMIT; {size.Quorum} of {size.Replicas} each time). Executed, before and after:",
                .. after.Replicas.Select(replica =>
                    $"  replica {replica.Id}   {before.Replicas[replica.Id].LastExecuted} -> {replica.LastExecuted}   state {Wording.ShortDigest(replica.StateDigest)}"
                ),
            ],
            new
            {
                kind = "broadcast-step",
                lastExecuted = after.Replicas.Select(static replica => replica.LastExecuted),
            }
        );
        await narrator.ObserveAsync(
            [
                $"execute and reply: replicas {string.Join(", ", equal)} gave equal answers. The client accepted the answer of {Wording.Of(outcome.Replicas)} "
                    + $"after {Wording.Of(asked.Elapsed)}. The last reply came after {Wording.Of(replies[^1].At)}",
            ],
            new
            {
                kind = "reply-step",
                equal,
                agreed = outcome.Replicas,
            }
        );
        // A busy cluster changes its primary periodically, even without a fault. If that has happened since the first
        // request, the client still sends to the previous primary, so the check accepts that replica too.
        var known = size.PrimaryOf(first.Outcome?.View ?? outcome.View).Index;
        await narrator.CheckAsync(
            wentTo.Count == 1 && (wentTo.Contains(new(before.Primary)) || wentTo.Contains(new(known))),
            "the request went only to the primary"
        );
        await narrator.CheckAsync(
            outcome.Replicas.Count >= size.WeakQuorum,
            $"the client accepted the answer with f + 1 = {size.WeakQuorum} equal replies"
        );
        await narrator.CheckAsync(
            Enumerable.Range(0, size.Replicas).All(replica => asked.MatchOf(replica) != ReplyMatch.Different),
            "no replica gave a different answer"
        );
        await narrator.CheckAsync(
            DemoStage.IsSettled(after) && after.Replicas[0].LastExecuted >= outcome.Sequence.Value,
            "all replicas have executed it and have the same state"
        );
        await stage.DeleteEntryAsync(client);
    }
}
