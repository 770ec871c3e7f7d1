using MessagePack;
using SerializerFoundation;

namespace OrleansPbft.Services;

/// <summary>The memory into which MessagePack is written. Each thread reuses one instance.</summary>
internal sealed class MessagePackBuffer : IDisposable
{
    private const int MaxKeptBytes = 256 << 10;

    [ThreadStatic]
    private static MessagePackBuffer? _free;

    /// <summary>The output, which is valid until <see cref="Dispose"/>.</summary>
    public Output Bytes = new();

    private MessagePackBuffer() { }

    /// <summary>Room to format one number or time.</summary>
    public byte[] Scratch { get; } = new byte[StoredForm.MaxScalarBytes];

    /// <summary>Gets an empty buffer. Uses may be nested.</summary>
    public static MessagePackBuffer Rent()
    {
        (var buffer, _free) = (_free ?? new(), null);
        return buffer;
    }

    /// <summary>Inserts the header of an array or a map whose elements were counted while they were written.</summary>
    /// <param name="start">How many bytes were written before the first element.</param>
    public void InsertHeader(int start, int count, bool isMap)
    {
        var length = Bytes.WrittenCount - start;
        if (isMap)
            Bytes.WriteMapHeader(count);
        else
            Bytes.WriteArrayHeader(count);
        var bytes = Bytes.WrittenSpan[start..];
        var header = Scratch.AsSpan(0, bytes.Length - length);
        bytes[length..].CopyTo(header);
        bytes[..length].CopyTo(bytes[header.Length..]);
        header.CopyTo(bytes);
    }

    public void Dispose()
    {
        Bytes.WrittenCount = 0;
        _free = Bytes.Capacity <= MaxKeptBytes ? this : _free;
    }

    /// <summary>Has MessagePack's <c>Write</c> methods. Unlike the library's buffers, it lets us change what is written.</summary>
    public struct Output() : IWriteBuffer
    {
        private byte[] _array = [];

        public int WrittenCount { get; set; }

        public readonly int Capacity => _array.Length;

        public readonly Span<byte> WrittenSpan => _array.AsSpan(0, WrittenCount);

        public readonly ReadOnlyMemory<byte> WrittenMemory => _array.AsMemory(0, WrittenCount);

        readonly long IWriteBuffer.BytesWritten => WrittenCount;

        public Span<byte> GetSpan(int sizeHint)
        {
            if (_array.Length - WrittenCount <= sizeHint)
                Array.Resize(ref _array, Math.Max(2 * _array.Length, checked(WrittenCount + sizeHint + 256)));
            return _array.AsSpan(WrittenCount);
        }

        public void Advance(int bytesWritten) => WrittenCount += bytesWritten;

        readonly void IWriteBuffer.Flush() { }

        readonly void IDisposable.Dispose() { }
    }
}
