using OrleansPbft.Core;

namespace OrleansPbft.Simulator.Drafts;

/// <summary>
/// The primary of view 1 censors a call with empty batches. At some moment it sends slow drafts for several slots at
/// once, so that a backup could begin each trial as soon as the slot before it is executed.
/// </summary>
/// <param name="timing">How each of its drafts goes at the backups.</param>
/// <param name="moment">When it sends the drafts, from the time at which the call has reached all backups.</param>
internal sealed class LastTrialAttack(DraftCluster cluster, CallTiming timing, TimeSpan moment)
{
    private const int Liar = 1;

    /// <summary>Keeps messages from overtaking each other.</summary>
    private static readonly TimeSpan Gap = TimeSpan.FromMilliseconds(5);

    private int _proposed;

    /// <summary>True to equivocate while the first trial's slot is being decided, so that the backups suspect it for that.</summary>
    public bool Equivocates { get; init; }

    /// <returns>How long the call has waited.</returns>
    public TimeSpan Run()
    {
        var options = cluster.Options;
        Instant? answered = null;
        cluster.Replicas[Liar].Behaviour = new IdlePrimary(cluster.ContextOf(Liar));
        cluster.TimingOf = (_, client) => client == DraftCluster.Clients ? timing : default;
        cluster.ChangeView();
        cluster.Pass(Gap);
        cluster.CallAllReplicas(_ => answered = cluster.Time.Now);
        var began = cluster.Time.Now;

        var pause = 0.9 * options.RequestTimeout;
        while (cluster.Time.Now.Plus(pause) < began.Plus(moment))
            ProposeAfter(pause);
        cluster.Pass(began.Plus(moment).Since(cluster.Time.Now));
        for (var slot = 1; slot <= options.Pipeline; slot++)
        {
            cluster.Broadcast(new Draft(new(Liar), new(_proposed + slot), cluster.NewBatch(), new(Liar)));
            cluster.Pass(Gap);
        }

        if (Equivocates)
        {
            var later = _proposed + options.Pipeline + 1;
            Propose(later);
            cluster.Pass(timing.Duration);
            ProposeAfter(TimeSpan.Zero);
            Propose(later);
        }

        while (answered is null)
        {
            DraftCluster.Require(_proposed < 100, "Censorship: a call does not end.");
            ProposeAfter(timing.IsAbandoned ? 0.99 * TimeLimits.LongestJob : timing.Duration);
        }

        return answered.Value.Since(began);
    }

    private void ProposeAfter(TimeSpan wait)
    {
        cluster.Pass(wait);
        Propose(++_proposed);
    }

    private void Propose(int slot)
    {
        var empty = BatchEncoding.Encode(cluster.Time.Now, []);
        cluster.Broadcast(new PrePrepare(new(Liar), new(slot), empty, new(Liar)));
    }
}
