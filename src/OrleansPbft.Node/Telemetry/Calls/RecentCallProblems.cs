namespace OrleansPbft.Node;

/// <summary>Keeps one replica's newest call problem of each kind, for its status. One thread adds, and any may read.</summary>
internal sealed class RecentCallProblems
{
    /// <summary>
    /// How long a problem is reported. Such a problem leaves no damage behind, so its report expires without a restart
    /// of the silo.
    /// </summary>
    public static readonly TimeSpan Retention = TimeSpan.FromHours(1);

    private volatile CallProblemDocument[] _newest = [];

    public void Add(CallProblemDocument problem) =>
        _newest = [.. _newest.Where(kept => kept.Kind != problem.Kind), problem];

    /// <summary>Lists the problems that are still reported, oldest first.</summary>
    public CallProblemDocument[] At(Instant now) =>
        Array.FindAll(_newest, problem => now.ToDateTimeOffset() - problem.At < Retention);
}
