namespace OrleansPbft.Node;

/// <summary>
/// The cluster that a diagram is about, the replicas whose timelines are in this process, and the time of drawing.
/// </summary>
/// <param name="Now">Now, in microseconds since 1970.</param>
internal sealed record DiagramScope(ClusterSize Cluster, ReplicaSet Hosted, long Now)
{
    /// <summary>
    /// How long a message may be on its way before it is called missing, in microseconds. If it arrives later, it is no
    /// longer missing.
    /// </summary>
    public const long GraceUs = 100_000;

    /// <summary>How many replicas here must have finished before a diagram is complete.</summary>
    public int CompletionQuorum => Math.Min(Cluster.Quorum, Hosted.Count);

    /// <summary>True if the timelines of a replica are here.</summary>
    public bool IsHosted(int replica) => Hosted.Contains(new(replica));

    /// <summary>True if <see cref="GraceUs"/> has passed since a due time. False for 0, which means never.</summary>
    public bool IsOverdue(long dueAt) => dueAt != 0 && Now - dueAt > GraceUs;

    /// <summary>The earlier of two times, where 0 means never.</summary>
    public static long Earlier(long one, long other) =>
        one == 0 ? other
        : other == 0 ? one
        : Math.Min(one, other);

    /// <summary>
    /// The most frequent value. Among equally frequent ones it is the first. The default if there are no values.
    /// </summary>
    public static T MostCommon<T>(IEnumerable<T> values)
        where T : struct =>
        values
            .GroupBy(static value => value)
            .OrderByDescending(static group => group.Count())
            .Select(static group => group.Key)
            .FirstOrDefault();
}
