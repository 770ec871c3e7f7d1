namespace OrleansPbft.GrainStore;

/// <summary>Writes and reads the rows that have this library's own records.</summary>
/// <remarks>The request pays for a record, through <see cref="ServiceState.Cost"/>. The steps of the grain call do not.</remarks>
internal static class StoredRecords
{
    /// <exception cref="OperationRejectedException">The record is too large, or has text that is not Unicode.</exception>
    public static byte[] Encode<T>(this RecordFormat<T> format, T? record)
    {
        using var buffer = MessagePackBuffer.Rent();
        var codec = new RecordCodec(buffer);
        try
        {
            format.Map(ref codec, record);
        }
        catch (CodecException loss)
        {
            throw new OperationRejectedException($"A stored record cannot be kept: ${loss.Path} {loss.Message}");
        }

        return buffer.Bytes.WrittenCount <= ServiceState.MaxBytes
            ? buffer.Bytes.WrittenSpan.ToArray()
            : throw new OperationRejectedException($"A stored record takes more than {ServiceState.MaxBytes} bytes.");
    }

    /// <exception cref="OperationRejectedException">The bytes are damaged.</exception>
    public static T Decode<T>(this RecordFormat<T> format, ReadOnlyMemory<byte> bytes)
    {
        var codec = new RecordCodec(bytes);
        try
        {
            var record = format.Map(ref codec, default);
            return codec.Reader.End ? record : throw StoredForm.Damaged();
        }
        // The messages of MessagePack may differ between its versions.
        catch (Exception failure) when (failure is CodecException || StoredForm.IsDamage(failure))
        {
            var problem = failure as CodecException ?? new("is damaged: its bytes are not in the stored form.");
            throw new OperationRejectedException($"A stored record cannot be read: ${problem.Path} {problem.Message}");
        }
    }

    /// <summary>Digests a description of code into 16 hexadecimal digits, by which a record can tell that the code has changed.</summary>
    public static string DigestOf(string text) => Digest.Of(Encoding.UTF8.GetBytes(text)).ToHex()[..16];

    extension(ServiceState state)
    {
        public byte[] Encode<T>(RecordFormat<T> format, T? record)
        {
            var bytes = format.Encode(record);
            state.AddRecordCost(CostOf(bytes.Length));
            return bytes;
        }

        public T Decode<T>(RecordFormat<T> format, ReadOnlyMemory<byte> bytes)
        {
            state.AddRecordCost(CostOf(bytes.Length));
            return format.Decode(bytes);
        }

        /// <summary>The record at <paramref name="key"/>; the default if there is none.</summary>
        public T? Get<T>(RecordFormat<T> format, string key) =>
            state.FindBytes(key) is { } bytes ? state.Decode(format, bytes) : default;

        /// <summary>Gets a record that must exist, because another row refers to it.</summary>
        public T GetExisting<T>(RecordFormat<T> format, string key, string invariant) =>
            state.Decode(format, state.GetExistingBytes(key, invariant));

        public ReadOnlyMemory<byte> GetExistingBytes(string key, string invariant)
        {
            var bytes = state.FindBytes(key);
            Invariant.Require(bytes is not null, invariant);
            return bytes.Value;
        }

        public IEnumerable<(string Key, T Value)> Range<T>(RecordFormat<T> format, string prefix) =>
            state.RangeBytes(prefix).Select(entry => (entry.Key, state.Decode(format, entry.Bytes)));

        public void Put<T>(RecordFormat<T> format, string key, T? record) =>
            state.PutBytes(key, state.Encode(format, record));

        public void Put<T>(string key, T record)
            where T : IStoredRecord<T> => state.Put(Formats.Of<T>(), key, record);

        public void Put<T>(string key, T[] records)
            where T : IStoredRecord<T> => state.Put(Formats.ArrayOf<T>(), key, records);

        public void Put(string key, long number) => state.Put(Formats.Int64, key, number);

        public void Put(string key, string? text) => state.Put(Formats.Text, key, text);

        public void DeleteExisting(string key, string invariant) => Invariant.Require(state.Delete(key), invariant);
    }

    private static long CostOf(long bytes) =>
        GrainPrices.RowBytesPerRecord + (GrainPrices.RowBytesPerRecordByte * bytes);
}
