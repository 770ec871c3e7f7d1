using OrleansPbft.Core;

namespace OrleansPbft.Simulator.Drafts;

/// <summary>
/// The primary of view 1 censors a call for as long as it can. It proposes only empty batches, and sends a draft before
/// each: just before its new view is overdue, throughout its term, just before the term ends, and afterwards.
/// </summary>
/// <param name="trial">How long the backups take for each of its drafts.</param>
/// <param name="firstDelay">How long the primary waits after the first trial.</param>
/// <param name="lastDelay">How long it waits after the last trial of its term, and after later ones.</param>
internal sealed class StallAttack(DraftCluster cluster, TimeSpan trial, TimeSpan firstDelay, TimeSpan lastDelay)
{
    private const int Liar = 1;

    /// <summary>More than the messages of a view change or of a batch take.</summary>
    private static readonly TimeSpan Margin = TimeSpan.FromMilliseconds(50);

    private SequenceNumber NextSlot => new(cluster.Executed.Count + 1);

    /// <summary>Checks that the primary gains only the duration of one trial.</summary>
    /// <returns>How long the call has waited.</returns>
    public TimeSpan Run()
    {
        var options = cluster.Options;
        var limit = options.ViewChangeTimeout + options.PrimaryTerm + trial + Margin;
        Instant? answered = null;
        cluster.Replicas[Liar].Behaviour = new IdlePrimary(cluster.ContextOf(Liar));
        cluster.TimingOf = (_, client) => new(client == DraftCluster.Clients ? trial : TimeSpan.Zero);
        cluster.ChangeView();
        cluster.Pass(Margin);
        cluster.CallAllReplicas(_ => answered = cluster.Time.Now);
        var began = cluster.Time.Now;

        cluster.Pass(options.ViewChangeTimeout - (2 * Margin));
        var lastChance = cluster.Time.Now.Plus(options.PrimaryTerm - Margin);
        DraftAndDiscard(firstDelay);
        while (cluster.Time.Now.Plus(trial + Margin) < lastChance)
            DraftAndDiscard(TimeSpan.Zero);
        cluster.Pass(lastChance.Since(cluster.Time.Now));
        while (answered is null && cluster.Time.Now < began.Plus(2 * limit))
            DraftAndDiscard(lastDelay);

        var waited = answered?.Since(began);
        DraftCluster.Require(
            waited <= limit,
            $"Censorship: a call has waited for {waited ?? 2 * limit}, and may wait for {limit}."
        );
        return waited.GetValueOrDefault();
    }

    private void DraftAndDiscard(TimeSpan wait)
    {
        cluster.Broadcast(new Draft(new(Liar), NextSlot, cluster.NewBatch(), new(Liar)));
        cluster.Pass(trial + wait);
        cluster.Broadcast(new PrePrepare(new(Liar), NextSlot, BatchEncoding.Encode(cluster.Time.Now, []), new(Liar)));
        cluster.Pass(Margin);
    }
}
