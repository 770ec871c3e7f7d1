using System.Text;
using OrleansPbft.Core;
using OrleansPbft.Services;

namespace OrleansPbft.ReplicatedGrains;

/// <summary>Stores this library's own records, such as reminders, in the same form as the values of grains.</summary>
/// <remarks>The names and the order of a record's fields are part of the stored format.</remarks>
internal static class StoredRecords
{
    private const string What = "A stored record";

    private static readonly ValueReader Reader = new(References: null);

    /// <exception cref="OperationRejectedException">
    /// The record is too large, or has text that is not Unicode.
    /// </exception>
    public static byte[] Encode<T>(T record) =>
        ValueWriter.Encode(Codecs.ForRecords.Of<T>(), record, ValueUse.Record, What);

    /// <summary>Encodes a record, and counts that in <see cref="ServiceState.Cost"/>.</summary>
    public static byte[] Encode<T>(this ServiceState state, T record)
    {
        var bytes = Encode(record);
        state.AddRecordCost(CostOf(bytes.Length));
        return bytes;
    }

    /// <exception cref="OperationRejectedException">The bytes are damaged.</exception>
    public static T Decode<T>(ReadOnlyMemory<byte> bytes) =>
        (T)Reader.ReadStored(Codecs.ForRecords.Of<T>(), bytes, ValueUse.Record, What)!;

    /// <summary>Decodes a record, and counts that in <see cref="ServiceState.Cost"/>.</summary>
    public static T Decode<T>(this ServiceState state, ReadOnlyMemory<byte> bytes)
    {
        state.AddRecordCost(CostOf(bytes.Length));
        return Decode<T>(bytes);
    }

    /// <summary>The record at <paramref name="key"/>; the default if there is none.</summary>
    public static T? Get<T>(this ServiceState state, string key) =>
        state.FindBytes(key) is { } bytes ? state.Decode<T>(bytes) : default;

    /// <summary>Gets a record that must exist, because another row refers to it.</summary>
    public static T GetExisting<T>(this ServiceState state, string key, string invariant)
    {
        var bytes = state.FindBytes(key);
        Invariant.Require(bytes is not null, invariant);
        return state.Decode<T>(bytes.Value);
    }

    /// <summary>Deletes a row that must exist.</summary>
    public static void DeleteExisting(this ServiceState state, string key, string invariant) =>
        Invariant.Require(state.Delete(key), invariant);

    /// <inheritdoc cref="Encode{T}(T)"/>
    public static void Put<T>(this ServiceState state, string key, T record) =>
        state.PutBytes(key, state.Encode(record));

    /// <inheritdoc cref="ServiceState.RangeBytes"/>
    public static IEnumerable<(string Key, T Value)> Range<T>(this ServiceState state, string prefix) =>
        state.RangeBytes(prefix).Select(entry => (entry.Key, state.Decode<T>(entry.Bytes)));

    /// <summary>Digests a description of code into 16 hexadecimal digits, by which a record can tell that the code has changed.</summary>
    public static string DigestOf(string text) => Digest.Of(Encoding.UTF8.GetBytes(text)).ToHex()[..16];

    private static long CostOf(long bytes) =>
        GrainPrices.RowBytesPerRecord + (GrainPrices.RowBytesPerRecordByte * bytes);
}
