using System.Buffers.Binary;
using OrleansPbft.Core;

namespace OrleansPbft.Storage;

/// <summary>Reads what is left of a damaged database.</summary>
/// <remarks>
/// An iterator cannot step over a bad block, so the block's end is found by bisection. RocksDB's error names file and
/// offset, which tells one bad block from the next. A position is the first 16 bytes of an id, as a number.
/// </remarks>
internal static class RocksSalvage
{
    private const int IdsPerList = 1024;

    private static readonly UInt128 End = (UInt128)Int128.MaxValue;

    /// <summary>
    /// Reads all pages, except for those whose ids are in the range of a bad block. Damaged ones are null.
    /// </summary>
    /// <exception cref="IOException">
    /// An error that may pass, such as too many open files. It must not cost pages.
    /// </exception>
    public static IEnumerable<KeyValuePair<PageId, byte[]?>> ReadAll(RocksDatabase database)
    {
        for (var from = UInt128.Zero; from < End; )
        {
            List<PageId> ids = [];
            var error = TryList(database, from, IdsPerList, ids);
            foreach (var id in ids)
                yield return new(id, TryGet(database, id));
            from =
                ids is [.., var last] ? PositionOf(last) + 1
                : error is null ? End
                : FindEndOf(error, database, from);
        }
    }

    /// <summary>Finds the first later position at which a seek does not end with the same error.</summary>
    private static UInt128 FindEndOf(string error, RocksDatabase database, UInt128 bad)
    {
        var beyond = End;
        while (beyond - bad > 1)
        {
            var middle = (bad + beyond) / 2;
            (bad, beyond) = TryList(database, middle, limit: 1, []) == error ? (middle, beyond) : (bad, middle);
        }

        return beyond;
    }

    /// <returns>The error that has ended the list; null for none.</returns>
    private static string? TryList(RocksDatabase database, UInt128 from, int limit, List<PageId> ids)
    {
        Span<byte> key = stackalloc byte[PageId.EncodedBytes];
        BinaryPrimitives.WriteUInt128BigEndian(key, from);
        try
        {
            ids.AddRange(database.ListFrom(PageId.Read(key)).Take(limit));
            return null;
        }
        catch (InvalidDataException damage)
        {
            return damage.Message;
        }
    }

    private static byte[]? TryGet(RocksDatabase database, PageId id)
    {
        try
        {
            return database.Get(id);
        }
        catch (InvalidDataException)
        {
            return null;
        }
    }

    private static UInt128 PositionOf(PageId id)
    {
        Span<byte> key = stackalloc byte[PageId.EncodedBytes];
        id.CopyTo(key);
        return BinaryPrimitives.ReadUInt128BigEndian(key);
    }
}
