using System.Buffers;
using System.Runtime.InteropServices;
using MessagePack;

namespace OrleansPbft.Services;

/// <summary>The output buffer of a MessagePack writer. Each thread reuses one instance.</summary>
internal sealed class MessagePackBuffer : IDisposable
{
    private const int MaxKeptBytes = 256 << 10;

    [ThreadStatic]
    private static MessagePackBuffer? _free;

    private MessagePackBuffer() { }

    /// <summary>The output, which is valid until <see cref="Dispose"/>.</summary>
    public ArrayBufferWriter<byte> Bytes { get; } = new();

    /// <summary>Room to format one number or time.</summary>
    public byte[] Scratch { get; } = new byte[StoredForm.MaxScalarBytes];

    /// <summary>Gets an empty buffer. Uses may be nested.</summary>
    public static MessagePackBuffer Rent()
    {
        (var buffer, _free) = (_free ?? new(), null);
        return buffer;
    }

    /// <summary>Inserts the header of an array or a map whose elements were counted while they were written.</summary>
    /// <param name="start">How many bytes were written and flushed before the first element.</param>
    public void InsertHeader(ref MessagePackWriter writer, int start, int count, bool isMap)
    {
        writer.Flush();
        var length = Bytes.WrittenCount - start;
        if (isMap)
            writer.WriteMapHeader(count);
        else
            writer.WriteArrayHeader(count);
        writer.Flush();
        var bytes = MemoryMarshal.AsMemory(Bytes.WrittenMemory).Span[start..];
        var header = Scratch.AsSpan(0, bytes.Length - length);
        bytes[length..].CopyTo(header);
        bytes[..length].CopyTo(bytes[header.Length..]);
        header.CopyTo(bytes);
    }

    public void Dispose()
    {
        Bytes.ResetWrittenCount();
        _free = Bytes.Capacity <= MaxKeptBytes ? this : _free;
    }
}
