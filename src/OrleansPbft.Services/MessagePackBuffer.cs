using System.Buffers;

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

    public void Dispose()
    {
        Bytes.ResetWrittenCount();
        _free = Bytes.Capacity <= MaxKeptBytes ? this : _free;
    }
}
