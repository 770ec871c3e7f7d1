namespace OrleansPbft.Circles;

/// <summary>A party's work for the next charter (docs/internals/circles.md#renewal).</summary>
internal static class Renewal
{
    private const int RowsPerWrite = 512;

    /// <summary>Runs the check of an upgrade on the settled rows. Returns why the party must not approve; null if it may.</summary>
    public static string? Check(SettledRows rows, GrainClasses classes, Charter next)
    {
        var preview = UpgradeCheck.Preview(
            classes,
            new(rows.Buffer),
            new CircleSettings(next).Options,
            RemovalConsent.None
        );
        const string Remedy = "Draft the charter again, with these names among its removals.";
        if (preview.Losses is not [])
            return $"The new program would lose or misread data.\n{string.Join('\n', preview.Losses)}";
        if (next.Removals.FindMissing(preview.Removals) is [_, ..] missing)
            return Removal.Refuse(missing, Remedy);
        try
        {
            PastChoice.Resolve(
                next.Removals,
                preview.Removals,
                preview.Pasts.Keys,
                $"{Remedy} Put '{PastChoice.Keep}' or '{PastChoice.Hide}' before each."
            );
            return null;
        }
        catch (InvalidDataException unchosen)
        {
            return unchosen.Message;
        }
    }

    /// <summary>Encrypts all rows under the new secret.</summary>
    /// <remarks>The copy sorts them by their new names, so that a former party cannot link those to the old ones.</remarks>
    public static TriedEntry Rewrite(
        SettledRows rows,
        CircleCopy copy,
        Slot slot,
        Seat next,
        CancellationToken cancellationToken
    )
    {
        var (before, cipher) = (rows.Position!, next.Cipher!);
        var (table, store) = (new StateTable(rows.Buffer), new OrderedStore());
        var start = table.Save();
        store.Restore(table);
        new CircleSettings(next.Charter).Enrol(new(store));

        ClearScratch(copy);
        var sum = Digest.Zero;
        foreach (var chunk in table.Rows.Chunk(RowsPerWrite))
        {
            cancellationToken.ThrowIfCancellationRequested();
            sum = chunk.Aggregate(sum, cipher.Toggle);
            var cells = chunk
                .Select(cipher.Seal)
                .Select(static cell => new Row(Encoding.ASCII.GetBytes(cell.Name), 0, cell.Data.Span));
            copy.Write(new WriteBatch(CircleCopy.ScratchSpace, [.. cells.Order(Row.ByKey)]));
        }

        var basis = before.Head.BasisOf(slot);
        var summary = before.Summary with { Number = slot.Number, Sum = sum, Revision = store.Revision };
        PartBody last = new([], default, cipher.Seal(summary, basis), []);
        // A part depends only on the name after which it begins, so it is packed again when it is uploaded.
        List<string> starts = [""];
        List<Digest> bodies = [];
        for (var body = BodyAt(0); ; body = BodyAt(bodies.Count))
        {
            bodies.Add(Digest.Of(body.Encode()));
            if (!body.Summary.IsEmpty)
                break;
            starts.Add(body.Cells[^1].Name);
        }

        var outcome = new OutcomeParts(bodies, index => BodyAt(index).Encode());
        Position after = new(
            next.Charter.Header,
            before.Head.Settle(slot, outcome.Digest, last.Summary, outcome.Count),
            summary
        );
        return new(
            slot,
            next,
            basis,
            outcome,
            after,
            table.ChangesSince(start),
            [],
            MayTravelWithVote: outcome.Count == 1
        );

        PartBody BodyAt(int index) =>
            copy.Read(reader =>
            {
                var rest = reader.Scan(
                    CircleCopy.ScratchSpace,
                    KeyRange.All.AtLeast(KeyRange.After(Encoding.ASCII.GetBytes(starts[index])))
                );
                return OutcomeParts
                    .Pack(
                        rest.Select(static row => new Cell(Encoding.ASCII.GetString(row.KeySpan), false, row.Value)),
                        last
                    )
                    .First();
            });
    }

    public static void ClearScratch(CircleCopy copy) =>
        copy.Write(new WriteBatch(CircleCopy.ScratchSpace, [], KeyRange.All));
}
