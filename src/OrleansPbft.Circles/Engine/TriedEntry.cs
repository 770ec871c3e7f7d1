namespace OrleansPbft.Circles;

/// <summary>What a host has computed for a waiting entry. Immutable.</summary>
/// <param name="After">The host's position if this outcome settles.</param>
/// <param name="MayTravelWithVote">False unless the outcome is one part that only parties can read, because it may never settle.</param>
internal sealed record TriedEntry(
    Slot Slot,
    Seat Voter,
    Digest Basis,
    OutcomeParts Outcome,
    Position After,
    RowChange[] Changes,
    OperationResult[] Results,
    bool MayTravelWithVote
);

/// <summary>The hash chain of an outcome's parts. The bodies of a renewal stay on disk.</summary>
internal sealed class OutcomeParts
{
    /// <summary>Leaves room for the encoding around the cells.</summary>
    private const int MaxBodyBytes = CircleLimits.MaxMessageBytes - 512;

    private readonly Func<int, byte[]> _bodyAt;
    private readonly Digest[] _chain;

    /// <param name="bodies">The digest of each body.</param>
    public OutcomeParts(IReadOnlyList<Digest> bodies, Func<int, byte[]> bodyAt)
    {
        (_bodyAt, _chain) = (bodyAt, new Digest[bodies.Count + 1]);
        for (var i = bodies.Count - 1; i >= 0; i--)
            _chain[i] = CircleFormats.Chain(bodies[i], _chain[i + 1]);
    }

    public Digest Digest => _chain[0];

    public int Count => _chain.Length - 1;

    public Part this[int index] => new(_bodyAt(index), _chain[index + 1]);

    /// <param name="cells">In any order. They are sorted by name, because the order of their keys is secret.</param>
    public static OutcomeParts Of(IEnumerable<Cell> cells, PartBody last)
    {
        byte[][] bodies =
        [
            .. Pack(cells.OrderBy(static cell => cell.Name, StringComparer.Ordinal), last)
                .Select(static body => body.Encode()),
        ];
        return new(Array.ConvertAll(bodies, static body => Digest.Of(body)), index => bodies[index]);
    }

    /// <summary>Fills parts with cells. The last part has the other members of <paramref name="last"/>.</summary>
    public static IEnumerable<PartBody> Pack(IEnumerable<Cell> cells, PartBody last)
    {
        List<Cell> open = [];
        var bytes = 0;
        foreach (var cell in cells)
        {
            if (bytes + cell.Size > MaxBodyBytes)
                yield return Close();
            open.Add(cell);
            bytes += cell.Size;
        }

        if (open.Count > 0 && bytes + last.Encode().Length > MaxBodyBytes)
            yield return Close();
        yield return last with
        {
            Cells = [.. open],
        };

        PartBody Close()
        {
            PartBody body = new([.. open], default, default, []);
            open.Clear();
            bytes = 0;
            return body;
        }
    }
}
