namespace OrleansPbft.Services;

/// <summary>
/// A <see cref="Utf8JsonWriter"/> with its output buffer. Each thread reuses one instance, because most values are too
/// small to justify a new writer.
/// </summary>
internal sealed class JsonBuffer : IDisposable
{
    private const int MaxKeptBytes = 64 << 10;

    [ThreadStatic]
    private static JsonBuffer? _free;

    private readonly ArrayBufferWriter<byte> _bytes = new();

    private JsonBuffer() => Writer = new(_bytes, new() { SkipValidation = true });

    public Utf8JsonWriter Writer { get; }

    /// <summary>The JSON written so far. The span is valid until <see cref="Dispose"/>.</summary>
    public ReadOnlySpan<byte> Written
    {
        get
        {
            Writer.Flush();
            return _bytes.WrittenSpan;
        }
    }

    /// <summary>Gets an empty buffer. Uses may be nested.</summary>
    public static JsonBuffer Rent()
    {
        (var buffer, _free) = (_free ?? new(), null);
        return buffer;
    }

    public void Dispose()
    {
        Writer.Reset();
        _bytes.ResetWrittenCount();
        _free = _bytes.Capacity <= MaxKeptBytes ? this : _free;
    }
}
