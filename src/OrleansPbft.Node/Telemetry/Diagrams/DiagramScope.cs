namespace OrleansPbft.Node;

/// <summary>
/// The context of a message sequence diagram: the cluster's size, the replicas whose timelines are in this process, and
/// the time of drawing.
/// </summary>
/// <param name="Now">Now, in microseconds since 1970.</param>
internal sealed record DiagramScope(ClusterSize Cluster, ReplicaSet Hosted, long Now)
{
    /// <summary>
    /// How long a message may be on its way before it is called missing, in microseconds. If it arrives later, it is no
    /// longer missing.
    /// </summary>
    public const long GraceUs = 100_000;

    /// <summary>
    /// How many of this process's replicas must have finished the batch, view change or checkpoint before its diagram
    /// is complete.
    /// </summary>
    public int CompletionQuorum => Math.Min(Cluster.Quorum, Hosted.Count);

    /// <summary>True if the replica runs in this process, so that its timelines are available.</summary>
    public bool IsHosted(int replica) => Hosted.Contains(new(replica));

    /// <summary>True if <see cref="GraceUs"/> has passed since a due time. False for 0, which means never.</summary>
    public bool IsOverdue(long dueAt) => dueAt != 0 && Now - dueAt > GraceUs;

    /// <summary>The earlier of two times, where 0 means never.</summary>
    public static long Earlier(long first, long other) =>
        first == 0 ? other
        : other == 0 ? first
        : Math.Min(first, other);

    /// <summary>
    /// Returns the most frequent value, or the default if there are no values. A tie goes to the value that occurs
    /// first.
    /// </summary>
    public static T MostCommon<T>(IEnumerable<T> values)
        where T : struct =>
        values
            .GroupBy(static value => value)
            .OrderByDescending(static group => group.Count())
            .Select(static group => group.Key)
            .FirstOrDefault();
}
