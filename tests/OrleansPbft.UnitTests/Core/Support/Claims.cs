using System.Globalization;

namespace OrleansPbft.Core.Tests;

/// <summary>
/// Builds VIEW-CHANGEs from a short notation: "5:A@2" is the digest called A at sequence number 5 in view 2.
/// </summary>
internal static class Claims
{
    public static Digest D(string name) => name == "null" ? BatchEncoding.Null.Digest : Make.Digest(name);

    /// <summary>The checkpoint that all correct replicas hold at <paramref name="sequence"/>.</summary>
    public static CheckpointId Held(long sequence) =>
        new(new(sequence), sequence == 0 ? Digest.Zero : D($"state {sequence}"));

    /// <summary>The certificate of a checkpoint, signed by the first replicas. A cluster of 7 needs 5.</summary>
    public static CheckpointCertificate Certificate(CheckpointId id, int signers = 3) =>
        id.Sequence == SequenceNumber.Zero
            ? CheckpointCertificate.Genesis
            : new(
                id,
                [
                    .. Enumerable
                        .Range(0, signers)
                        .Select(i => new Checkpoint(id.Sequence, id.Digest, new(i))
                        {
                            Envelope = Make.Bytes($"checkpoint {id} {i}"),
                        }),
                ]
            );

    /// <summary>The VIEW-CHANGE that <paramref name="sender"/> sends for <paramref name="view"/>.</summary>
    public static ViewChange Of(
        int sender,
        string prepared = "",
        string proposed = "",
        long stable = 0,
        long view = 9,
        CheckpointId? held = null,
        int signers = 3
    ) =>
        new(
            new(view),
            Certificate(held ?? Held(stable), signers),
            [.. Words(prepared).Select(Entry).OrderBy(static e => e.Sequence)],
            [.. Words(proposed).Select(Entry).OrderBy(static e => e.Sequence).ThenBy(static e => e.Digest)],
            new(sender),
            Make.Bytes($"view-change {view} {sender} {stable} {prepared} {proposed}")
        );

    /// <summary>
    /// VIEW-CHANGEs with empty logs, from consecutive replicas beginning with <paramref name="from"/>.
    /// </summary>
    public static IEnumerable<ViewChange> WithEmptyLogs(int count, int from, long view = 9) =>
        Enumerable.Range(from, count).Select(i => Of(i, view: view));

    /// <summary>The NEW-VIEW that a correct primary makes of <paramref name="set"/>.</summary>
    public static NewView NewView(ClusterSize cluster, params ViewChange[] set)
    {
        var view = set[0].View;
        var decision = ViewChangeDecision.Decide(cluster, set);
        Assert.NotNull(decision);
        return new(
            view,
            [.. set],
            decision,
            cluster.PrimaryOf(view),
            Make.Bytes($"new-view {view} {string.Join(",", set.Select(static s => s.Sender))}")
        );
    }

    private static string[] Words(string text) => text.Split(' ', StringSplitOptions.RemoveEmptyEntries);

    private static LogEntry Entry(string word)
    {
        var parts = word.Split(':', '@');
        return new(
            new(long.Parse(parts[0], CultureInfo.InvariantCulture)),
            D(parts[1]),
            new(long.Parse(parts[2], CultureInfo.InvariantCulture))
        );
    }

    /// <summary>A replica says that it has given up a view, and all before it.</summary>
    public static Suspect GivesUp(int sender, long view = 0) => new(new(view), new(sender)) { IsFinal = true };
}
