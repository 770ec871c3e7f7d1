namespace OrleansPbft.Circles;

/// <summary>Brings a host's rows to the cluster's head, without running a grain (docs/internals/circles.md#catching-up).</summary>
/// <remarks>
/// The methods throw an <see cref="InvalidDataException"/> unless the rows have the head's keyed digest, and change the
/// host's rows only afterwards. They give up if the circle moves on too fast, and the host then begins again.
/// </remarks>
/// <param name="written">See <see cref="Marks.Written"/>.</param>
internal sealed class RowLoader(
    CircleChannel channel,
    CircleCipher cipher,
    CharterHeader header,
    long written,
    CancellationToken cancellationToken
)
{
    private Digest _sum;
    private long _nextPart;

    /// <summary>Applies the parts of the cluster's log. Returns false if the log no longer has them.</summary>
    public async Task<bool> TryCatchUpAsync(SettledRows rows, Head head)
    {
        (_sum, _nextPart) = (rows.Position!.Summary.Sum, rows.Position.Head.LogEnd);
        var table = new StateTable(rows.Buffer);
        var start = table.Save();
        if (!await TryFollowAsync(head.LogEnd, cells => Apply(cells, table)))
            return false;
        rows.Commit(table.ChangesSince(start), Verify(head));
        return true;
    }

    /// <summary>Reads all rows into empty ones, while the circle goes on. Returns false if the log has not kept up.</summary>
    public async Task<bool> TryRestoreAsync(SettledRows rows, Action<long> onProgress)
    {
        // The log is applied up to each page, so the rows that were read so far are always those of one moment.
        for (var after = ""; ; onProgress(rows.Buffer.Count))
        {
            var page = await channel.ReadRowsAsync(after, cancellationToken);
            _nextPart = after == "" ? page.Applied : _nextPart;
            if (page.Charter != header.Digest || !await TryFollowAsync(page.Applied, Commit))
                return false;
            if (page.Cells is [])
                break;
            Commit(page.Cells);
            after =
                string.CompareOrdinal(page.Cells[^1].Name, after) > 0
                    ? page.Cells[^1].Name
                    : throw CircleCipher.Damaged("has rows out of order");
        }

        var view = await channel.ReadViewAsync(cancellationToken);
        if (view?.State.Charter.Digest != header.Digest || !await TryFollowAsync(view.Head.LogEnd, Commit))
            return false;
        rows.Commit([], Verify(view.Head));
        return true;

        void Commit(Cell[] cells)
        {
            var table = new StateTable(rows.Buffer);
            var start = table.Save();
            Apply(cells, table);
            rows.Commit(table.ChangesSince(start), position: null);
        }
    }

    private async Task<bool> TryFollowAsync(long end, Action<Cell[]> apply)
    {
        while (_nextPart < end)
        {
            var page = await channel.ReadLogAsync(_nextPart, cancellationToken);
            if (page.Charter != header.Digest || page.Bodies is [])
                return false;
            for (var i = 0; i < page.Bodies.Length && _nextPart < end; i++, _nextPart++)
                apply(CircleFormats.Decode<PartBody>(page.Bodies[i]).Cells);
        }

        return _nextPart == end;
    }

    private void Apply(Cell[] cells, StateTable table)
    {
        foreach (var row in cells.Select(cipher.Open))
            _sum = cipher.Toggle(_sum, new RowChange(table.Apply(row) ?? Row.Removal(row.KeySpan), row));
    }

    private Position Verify(Head head)
    {
        var summary = cipher.OpenSummary(head, header);
        return summary.Sum != _sum ? throw CircleCipher.Damaged("lacks rows, or has old ones")
            : summary.Number < written ? throw CircleCipher.Damaged("has older rows than this host has seen")
            : new(header, head, summary);
    }
}
