using Blake3;

namespace OrleansPbft.Core;

/// <summary>The rows of the replicated state that differ between a checkpoint and the one before it.</summary>
/// <remarks>Encoded: (table (u8) ‖ row)*, in ascending order of table and key.</remarks>
/// <param name="Tables">The changes of each table that has any.</param>
internal sealed record ChangeSet(WriteBatch[] Tables)
{
    /// <summary>
    /// Decodes a change set. The bytes must be authentic: the caller must have compared their digest with
    /// <see cref="StateHeader.Changes"/> of a certified checkpoint.
    /// </summary>
    public static ChangeSet Decode(ReadOnlySpan<byte> bytes)
    {
        List<WriteBatch> tables = [];
        while (bytes is [var table, ..])
        {
            List<Row> rows = [];
            while (!bytes.IsEmpty && bytes[0] == table)
            {
                bytes = bytes[1..];
                Invariant.Require(Row.TryRead(ref bytes, out var row), "a correct replica has made this change set");
                rows.Add(row);
            }

            tables.Add(new(table, [.. rows]));
        }

        return new([.. tables]);
    }

    public ContentDescriptor Describe()
    {
        using var hasher = Hasher.New();
        var length = 0;
        Encode(32 << 10, piece =>
        {
            hasher.Update(piece);
            length += piece.Length;
        });
        return new(length, new(hasher.Finalize().AsSpan()));
    }

    /// <summary>Writes the encoding in pieces of one size. Only the last is shorter.</summary>
    public void Encode(int pieceBytes, Action<ReadOnlySpan<byte>> write)
    {
        var total = Tables.Sum(static table => table.Rows.Sum(static row => 1L + row.Encoded.Length));
        var (piece, used) = (new byte[Math.Min(total, pieceBytes)], 0);
        foreach (var (table, rows, _) in Tables)
        {
            foreach (var row in rows)
            {
                Append([table]);
                Append(row.Encoded);
            }
        }

        if (used > 0)
            write(piece.AsSpan(0, used));

        void Append(ReadOnlySpan<byte> bytes)
        {
            while (!bytes.IsEmpty)
            {
                var count = Math.Min(bytes.Length, piece.Length - used);
                bytes[..count].CopyTo(piece.AsSpan(used));
                bytes = bytes[count..];
                used = (used + count) % piece.Length;
                if (used == 0)
                    write(piece);
            }
        }
    }
}
