namespace OrleansPbft.Node;

/// <summary>
/// The context of a message sequence diagram: the cluster's size, the replicas whose timelines are in this process, and
/// the time of drawing.
/// </summary>
/// <param name="Now">Now, in microseconds since 1970.</param>
/// <param name="Services">The names of the cluster's services, which name its operations.</param>
internal sealed record DiagramScope(ClusterSize Cluster, ReplicaSet Hosted, long Now, IReadOnlyList<string> Services)
{
    /// <summary>For how long after its end a diagram still takes in what the slower replicas do.</summary>
    public TimeSpan Patience { get; init; } = TimeSpan.FromSeconds(2);

    /// <summary>When the batch, view change or checkpoint ended; 0 while it is under way.</summary>
    public long EndedAt { get; private init; }

    /// <summary>What happens after this time belongs to a replica's catching up, and does not change the diagram.</summary>
    public long LateAfter => EndedAt == 0 ? long.MaxValue : EndedAt + (long)Patience.TotalMicroseconds;

    /// <summary>Ends the diagram when enough replicas, or else all of this process, have finished.</summary>
    /// <param name="times">When each replica finished; 0 if it has not.</param>
    public DiagramScope EndWith(int replicas, IEnumerable<long> times) =>
        this with
        {
            EndedAt = times
                .Where(static at => at != 0)
                .Order()
                .ElementAtOrDefault(Math.Min(replicas, Hosted.Count) - 1),
        };

    /// <summary>Returns the time, or 0 if it is late.</summary>
    public long InTime(long at) => at > LateAfter ? 0 : at;

    /// <summary>Creates a trace of this cluster that has no times, messages, phases or events yet.</summary>
    /// <param name="finished">How many of this process's replicas have finished the batch, view change or checkpoint.</param>
    public TraceDocument BeginTrace(string kind, string id, string title, int finished) =>
        new(
            id,
            kind,
            title,
            Start: default,
            DurationUs: 0,
            Cluster.Replicas,
            Tolerated: Cluster.MaxFaulty,
            Cluster.Quorum,
            Hosted: Hosted.ToIndexes(),
            View: 0,
            Sequence: 0,
            Complete: finished >= Math.Min(Cluster.Quorum, Hosted.Count),
            Messages: [],
            Phases: [],
            Events: []
        );

    /// <summary>True if the replica runs in this process, so that its timelines are available.</summary>
    public bool IsHosted(int replica) => Hosted.Contains(new(replica));

    /// <summary>True if a message due at this time is missing by now. False for 0, which means never.</summary>
    public bool IsOverdue(long dueAt) => dueAt != 0 && Now - dueAt > TraceMessageDocument.GraceUs;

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
        where T : struct => values.GroupBy(static value => value).MaxBy(static group => group.Count())?.Key ?? default;
}
