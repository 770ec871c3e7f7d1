using System.Buffers;
using System.Text.Json;

namespace OrleansPbft.Services;

/// <summary>A writer of JSON with its memory. Each thread reuses one, because most values are tiny.</summary>
internal sealed class JsonBuffer : IDisposable
{
    private const int MaxKeptBytes = 64 << 10;

    [ThreadStatic]
    private static JsonBuffer? _free;

    private readonly ArrayBufferWriter<byte> _bytes = new();

    private JsonBuffer() => Writer = new(_bytes, new() { SkipValidation = true });

    public Utf8JsonWriter Writer { get; }

    /// <summary>All that was written. It is valid until <see cref="Dispose"/>.</summary>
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
