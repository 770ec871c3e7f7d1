using System.Buffers.Binary;

namespace OrleansPbft.Security;

/// <summary>
/// Gathers messages for one receiver until they are sent under one MAC. They are written as the body of a PACK, the
/// message kind that wraps several messages. Not thread-safe.
/// </summary>
internal sealed class OutgoingPack
{
    // A buffer that grew beyond this is not reused.
    private const int MaxKeptBytes = 64 << 10;

    // The offset of the first message's body in the buffer.
    private const int EntryBytes = EnvelopeEncoding.PackHeaderBytes + EnvelopeEncoding.PackEntryHeaderBytes;

    private byte[] _body = new byte[512];
    private int _length = EnvelopeEncoding.PackHeaderBytes;

    public int Count { get; private set; }

    /// <summary>The kind of the first message. There must be one.</summary>
    public MessageKind FirstKind => (MessageKind)_body[EnvelopeEncoding.PackHeaderBytes];

    /// <summary>The body of the first message, if it is the only one.</summary>
    public ReadOnlySpan<byte> FirstBody => _body.AsSpan(EntryBytes, _length - EntryBytes);

    /// <summary>All messages as the body of a PACK.</summary>
    public ReadOnlySpan<byte> Body
    {
        get
        {
            BinaryPrimitives.WriteUInt16LittleEndian(_body, (ushort)Count);
            return _body.AsSpan(0, _length);
        }
    }

    /// <summary>Each message by itself.</summary>
    public IEnumerable<(MessageKind Kind, ReadOnlyMemory<byte> Body)> Messages
    {
        get
        {
            for (var position = EnvelopeEncoding.PackHeaderBytes; position < _length; )
            {
                var bytes = (int)BinaryPrimitives.ReadUInt32LittleEndian(_body.AsSpan(position + 1));
                yield return (
                    (MessageKind)_body[position],
                    _body.AsMemory(position + EnvelopeEncoding.PackEntryHeaderBytes, bytes)
                );
                position += EnvelopeEncoding.PackEntryHeaderBytes + bytes;
            }
        }
    }

    /// <summary>
    /// True if one more message may share the MAC. The first always fits, however long it is, because it can be sent
    /// alone.
    /// </summary>
    public bool HasRoom(int bodyBytes) =>
        Count == 0
        || (
            Count < EnvelopeEncoding.MaxPackMessages
            && _length + EnvelopeEncoding.PackEntryHeaderBytes + bodyBytes <= EnvelopeEncoding.MaxPackBodyBytes
        );

    public void Add(MessageKind kind, ReadOnlySpan<byte> body)
    {
        var length = _length + EnvelopeEncoding.PackEntryHeaderBytes + body.Length;
        if (length > _body.Length)
            Array.Resize(ref _body, Math.Max(length, 2 * _body.Length));
        var writer = new WireWriter(_body.AsSpan(_length));
        writer.WriteByte((byte)kind);
        writer.WriteLength(body.Length);
        writer.WriteBytes(body);
        _length = length;
        Count++;
    }

    public void Clear()
    {
        if (_body.Length > MaxKeptBytes)
            _body = new byte[512];
        _length = EnvelopeEncoding.PackHeaderBytes;
        Count = 0;
    }
}
