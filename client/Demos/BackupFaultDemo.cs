using OrleansPbft.Core;

namespace OrleansPbft.ClientConsole.Demos;

/// <summary>The common part of the demos in which one backup is faulty and the clients do not notice.</summary>
internal abstract class BackupFaultDemo : Demo
{
    private const int Additions = 3;

    public override string Summary =>
        $"a backup {Misbehaviour}, but clients still get correct answers from f + 1 equal replies";

    /// <summary>What the faulty replica does, as a phrase after "a backup".</summary>
    protected abstract string Misbehaviour { get; }

    public override async Task PlayAsync(DemoStage stage)
    {
        var narrator = stage.Narrator;
        await narrator.StepAsync("Before: all replicas are correct. A client adds 1 to a counter.");
        var client = stage.OpenClient();
        var other = stage.OpenClient();
        await other.SendAsync("find the primary", KeyValueOperation.Get(stage.Key));
        var first = await stage.IncrementAsync(client);
        await narrator.CheckAsync(first.Number == 1, "the answer is 1");
        var before = await stage.ShowSettledAsync();
        var faulty = before.Replicas.Last(replica => replica.Id != before.Primary).Id;

        await narrator.StepAsync($"Now replica {faulty}, a backup, {Misbehaviour}.");
        await stage.InjectFaultAsync(faulty, mode: Name);

        await narrator.StepAsync("The client goes on as if nothing had happened.");
        var asked = new List<ObservedRequest>();
        for (var i = 0; i < Additions; i++)
            asked.Add(await stage.IncrementAsync(client));
        await narrator.CheckAsync(
            asked
                .Select(static request => request.Number)
                .SequenceEqual(Enumerable.Range(2, Additions).Select(static number => (long?)number)),
            "every answer is correct: 2, 3, 4"
        );
        await narrator.CheckAsync(
            asked.All(request => request.Outcome?.Replicas.Count >= stage.Cluster.WeakQuorum),
            $"each was final at f + 1 = {stage.Cluster.WeakQuorum} equal replies"
        );
        await CheckRepliesAsync(stage, faulty, asked);
        await ShowMoreAsync(stage, faulty, client, other);
        await stage.ShowStatusAsync(await stage.StatusAsync());

        await narrator.StepAsync($"Replica {faulty} is healed.");
        var acts = await stage.HealAsync();
        await narrator.CheckAsync(acts[faulty] > 0, "it did something wrong, so the fault was real");
        var last = await stage.IncrementAsync(client);
        await narrator.CheckAsync(
            last.Number == Additions + 2,
            $"the answer is {Additions + 2}, so nothing was lost or executed twice"
        );
        await stage.FinishAsync(client, "all replicas have the same state");
    }

    /// <summary>Checks that the faulty replica did what the demo says.</summary>
    protected abstract Task CheckRepliesAsync(DemoStage stage, int faulty, IReadOnlyList<ObservedRequest> asked);

    /// <summary>Plays additional steps while the replica is faulty. Does nothing by default.</summary>
    protected virtual Task ShowMoreAsync(DemoStage stage, int faulty, DemoClient client, DemoClient other) =>
        Task.CompletedTask;
}

internal sealed class SilentDemo : BackupFaultDemo
{
    public override string Name => "silent";

    public override string Point =>
        "Nobody waits for all replicas. f of them may never answer, so n - f must be enough for everything.";

    protected override string Misbehaviour => "sends nothing";

    protected override Task CheckRepliesAsync(DemoStage stage, int faulty, IReadOnlyList<ObservedRequest> asked) =>
        stage.Narrator.CheckAsync(
            asked.All(request => request.MatchOf(faulty) == ReplyMatch.None),
            $"replica {faulty} answered none of the requests"
        );
}

/// <summary>Shows a backup that gives invalid and incorrect answers.</summary>
internal class WrongDemo : BackupFaultDemo
{
    public override string Name => "wrong";

    public override string Point =>
        "f faulty replicas cannot outvote the others. Among f + 1 equal replies, at least one comes from a correct replica.";

    protected override string Misbehaviour => "gives invalid and incorrect answers";

    protected override Task CheckRepliesAsync(DemoStage stage, int faulty, IReadOnlyList<ObservedRequest> asked) =>
        stage.Narrator.CheckAsync(
            asked.All(request => request.MatchOf(faulty) != ReplyMatch.Equal)
                && asked.Any(request => request.MatchOf(faulty) == ReplyMatch.Different),
            $"all answers of replica {faulty} were different, and no client accepted them"
        );
}

/// <summary>Shows a backup that repeats its first answer.</summary>
internal sealed class StuckDemo : BackupFaultDemo
{
    public override string Name => "stuck";

    public override string Point =>
        "An answer that was correct once can be wrong later. A client accepts it only if f other replicas give the same answer to the same request.";

    protected override string Misbehaviour => "repeats its first answer to every request";

    protected override async Task CheckRepliesAsync(DemoStage stage, int faulty, IReadOnlyList<ObservedRequest> asked)
    {
        var said = asked
            .Select(request => request.Exchange.TryGetReplyOf(faulty, out var reply, out _) ? reply : null)
            .OfType<Reply>()
            .ToArray();
        await stage.Narrator.CheckAsync(
            said.Length > 1
                && said.DistinctBy(static reply => (reply.Sequence, Convert.ToHexString(reply.Results.Span))).Count()
                    == 1,
            $"replica {faulty} gave the same answer to different requests"
        );
        await stage.Narrator.CheckAsync(
            asked.Skip(1).All(request => request.MatchOf(faulty) != ReplyMatch.Equal),
            "after the first time its answer was different, and no client accepted it"
        );
    }
}
