using System.Text.RegularExpressions;

namespace OrleansPbft.Values.Tests.Upgrades;

/// <summary>One piece of work for one receiver.</summary>
/// <param name="Text">Its value, which only the items of one publication share. The ending says what the receiver does.</param>
/// <param name="Source">The sender or the stream within which it keeps its order; null if it has no order.</param>
/// <param name="Method">The method whose name it stores, or else empty.</param>
/// <param name="Silo">The key that has caused it.</param>
internal sealed record Piece(WorkKind Kind, string Text, string Receiver, string? Source, string Method, int Silo)
{
    public Instant Due { get; init; }

    /// <summary>The request of the outbox, until it is answered.</summary>
    public Guid? Request { get; set; }

    /// <summary>True for an item if its subscription has had a revoked key while the item waited.</summary>
    public bool WasForbidden { get; set; }

    /// <summary>True if it calls another grain, and has waited for that grain's broken migration, or behind such a piece.</summary>
    public bool MayBeOvertaken { get; set; }

    public bool CallsFragile => Text.EndsWith(".call", StringComparison.Ordinal) && Receiver != WorkVersion.Fragile;

    public bool Queries => Text.EndsWith(".query", StringComparison.Ordinal);

    /// <summary>True if both need the fragile grain, or both the index that may lack it.</summary>
    public bool NeedsSameAs(Piece other) => (CallsFragile && other.CallsFragile) || (Queries && other.Queries);

    /// <summary>What its receiver logs.</summary>
    public string Entry => $"{Text} {Kind}{(Kind == WorkKind.AuthorizedOneWay ? $" {WorkCluster.NameOf(Silo)}" : "")}";

    public override string ToString() => $"{Kind} {Text} for {Receiver}";
}

/// <summary>Accounts for each piece of work: it is done, it waits, or it was reported.</summary>
internal sealed partial class WorkModel(WorkCluster cluster, ISet<string> occurred)
{
    private readonly Dictionary<string, int> _entriesSeen = [];

    // After an upgrade has corrected the migration, the index still lacks the fragile grain until the scan reaches it.
    private bool _mayIndexLackGrain;

    /// <summary>The pieces that are neither done nor reported, oldest first.</summary>
    public List<Piece> Waiting { get; } = [];

    /// <summary>The explicit subscriptions, by receiver.</summary>
    public SortedDictionary<string, (string Method, int Silo)> Subscriptions { get; } = new(StringComparer.Ordinal);

    /// <summary>The pieces that the last check has seen. Later ones are held, and given up only when they are tried again.</summary>
    public List<Piece> Checked { get; set; } = [];

    /// <summary>The keys before this one are revoked.</summary>
    public int FirstValidSilo { get; set; }

    public bool IsBlocked(string receiver) => cluster.Version.IsBroken && receiver == WorkVersion.Fragile;

    public bool CanRead(WorkVersion version) =>
        Waiting.TrueForAll(piece => version.Has(piece.Method))
        && Subscriptions.Values.All(subscription => version.Has(subscription.Method));

    /// <summary>
    /// Compares the pieces with the receivers' logs, the stored work and the reports. It reads an export, because a call
    /// would migrate its grain, or be refused.
    /// </summary>
    public void Account()
    {
        var lines = cluster.Export().Split('\n');
        foreach (var piece in Waiting.Where(static piece => piece.Kind == WorkKind.ExplicitItem))
            piece.WasForbidden |= IsRevoked(piece);
        _mayIndexLackGrain |= cluster.Version.IsBroken;
        foreach (var piece in Waiting)
            piece.MayBeOvertaken |=
                (cluster.Version.IsBroken && piece.CallsFragile)
                || (_mayIndexLackGrain && piece.Queries && cluster.Version.Index > 0)
                || FindEarlier(piece, other => other.MayBeOvertaken && piece.NeedsSameAs(other)) is not null;
        foreach (var line in lines)
        {
            if (ReceiverKey().Match(line) is not { Success: true, Groups: [_, { Value: var receiver }] })
                continue;
            var entries = LogEntry().Matches(line);
            foreach (var entry in entries.Skip(_entriesSeen.GetValueOrDefault(receiver)))
                Arrive(receiver, entry.Groups[1].Value);
            _entriesSeen[receiver] = entries.Count;
        }

        var stored = Array.FindAll(lines, WorkKey().IsMatch);
        foreach (var piece in Waiting.ToArray())
        {
            if (Array.Find(stored, line => line.Contains(piece.Text, StringComparison.Ordinal)) is not { } row)
                RequireReport(piece);
            else if (row.Contains("the index Receiver.Length", StringComparison.Ordinal))
                occurred.Add($"{piece.Kind} waits for an index");
        }

        cluster.Reports.Clear();
    }

    /// <summary>Once no work is due, each piece that still waits needs a cause, or must be behind a piece that has one.</summary>
    public void RequireCauses()
    {
        _mayIndexLackGrain = cluster.Version.IsBroken;
        foreach (var piece in Waiting)
        {
            var cause =
                piece.Request is not null ? "its answer"
                : piece.Due > cluster.Now ? "its time"
                : IsBlocked(piece.Receiver) ? "its grain's migration"
                : cluster.Version.IsBroken && piece.CallsFragile ? "another grain's migration"
                : cluster.Version is { IsBroken: true, Index: > 0 } && piece.Queries ? "a grain that its index lacks"
                : !IsReadable(piece) && !(IsGivenUp(piece) && Checked.Contains(piece)) ? "its method"
                : FindEarlier(piece, other => !IsReadable(other) || !other.MayBeOvertaken || piece.NeedsSameAs(other))
                    is not null
                    ? "earlier work"
                : null;
            Assert.True(cause is not null, $"{piece} still waits, without a cause.");
            occurred.Add($"{piece.Kind} waits for {cause}");
        }
    }

    private void Arrive(string receiver, string entry)
    {
        // The error handler is called in place of the item that is no longer stored for the receiver.
        var isError = entry == $"error {WorkKind.ExplicitItem}";
        var piece = Waiting.Find(piece =>
            piece.Receiver == receiver
            && (
                isError
                    ? piece.Kind == WorkKind.ExplicitItem && !cluster.IsHeld(receiver, piece.Text)
                    : piece.Entry == entry
            )
        );
        Assert.True(piece is not null, $"{receiver} has got ({entry}), which was not waiting.");
        var earlier = FindEarlier(piece, other => !other.MayBeOvertaken || (piece.NeedsSameAs(other) && !isError));
        Assert.True(earlier is null, $"{piece} has overtaken {earlier}.");
        if (FindEarlier(piece, static _ => true) is not null)
            occurred.Add($"{piece.Kind} overtakes held work");
        Assert.True(piece.Request is null && piece.Due <= cluster.Now, $"{piece} has run too early.");
        if (isError)
            Assert.True(piece.WasForbidden, $"{piece} has become an error, although its key is not revoked.");
        else
            Assert.False(IsRevoked(piece), $"{piece} has run with a revoked key.");
        Waiting.Remove(piece);
        occurred.Add($"{piece.Kind} is {(isError ? "refused" : "done")}");
    }

    private void RequireReport(Piece piece)
    {
        var name = $"Receiver/{piece.Receiver}.{piece.Method}";
        var isRefused = piece.Kind == WorkKind.AuthorizedOneWay && IsRevoked(piece);
        var report = cluster.Reports.Find(report =>
            (IsGivenUp(piece) && report.Contains($"{name}, which is given up", StringComparison.Ordinal))
            || (
                isRefused
                && report.Contains($"{name}, which is kept", StringComparison.Ordinal)
                && cluster.TryDiscard(piece.Text)
            )
        );
        Assert.True(report is not null, $"{piece} is lost. The reports are: {string.Join(" | ", cluster.Reports)}");
        cluster.Reports.Remove(report);
        Waiting.Remove(piece);
        occurred.Add($"{piece.Kind} is {(IsGivenUp(piece) ? "given up" : "refused")}");
    }

    /// <summary>Finds an older piece of the same source and receiver.</summary>
    private Piece? FindEarlier(Piece piece, Func<Piece, bool> goesFirst) =>
        Waiting
            .TakeWhile(other => other != piece)
            .FirstOrDefault(other =>
                piece.Source is not null
                && (other.Source, other.Receiver) == (piece.Source, piece.Receiver)
                && goesFirst(other)
            );

    private bool IsReadable(Piece piece) =>
        cluster.Version.Has(piece.Kind == WorkKind.ExplicitItem ? Subscriptions[piece.Receiver].Method : piece.Method);

    private bool IsGivenUp(Piece piece) =>
        !IsReadable(piece) && cluster.Removals.Contains($"work:Receiver.{piece.Method}");

    private bool IsRevoked(Piece piece) =>
        piece.Kind switch
        {
            WorkKind.AuthorizedOneWay => piece.Silo < FirstValidSilo,
            WorkKind.ExplicitItem => Subscriptions[piece.Receiver].Silo < FirstValidSilo,
            _ => false,
        };

    [GeneratedRegex("\"key\":\"Receiver/(\\w)\"")]
    private static partial Regex ReceiverKey();

    [GeneratedRegex("\"key\":\"~(due|outbox)/")]
    private static partial Regex WorkKey();

    [GeneratedRegex(@"\(([^()]*)\)")]
    private static partial Regex LogEntry();
}
