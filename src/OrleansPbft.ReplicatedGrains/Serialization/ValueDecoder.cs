using SerializerFoundation.CodeAnalysis;

namespace OrleansPbft.ReplicatedGrains;

/// <summary>The input and the limits while one value is read. The input may be damaged or hostile.</summary>
[NonCopyable]
[SuppressMessage("Design", "CA1001", Justification = "A reader of a span has nothing to dispose.")]
internal ref struct ValueDecoder(ValueReader reader, ReadOnlyMemory<byte> bytes, ValueUse use)
{
    /// <summary>Memory is charged in portions, because finding the call's budget takes as long as reading a value.</summary>
    private const int MaxUnchargedBytes = 16 << 10;

    public ReadOnlySpanReadBuffer Pack = new(bytes.Span);

    private long _charged;
    private int _depth;

    public readonly ValueReader Reader => reader;

    public readonly ValueUse Use => use;

    public readonly bool HasLabels => use is ValueUse.Message or ValueUse.Feed;

    /// <summary>The kind of value that <see cref="Peek"/> has seen last.</summary>
    public MessagePackType Next { get; private set; }

    /// <summary>The object whose fields a <see cref="FieldsCodec"/> sets; null if it makes an object.</summary>
    public object? Target { get; init; }

    /// <summary>True while a constructor of the application runs. Its exceptions say nothing about the input.</summary>
    public bool IsConstructing { get; set; }

    /// <summary>True once an object has lacked a member, which then has its default.</summary>
    public bool HasUsedDefaults { get; set; }

    /// <summary>The memory that reading has taken so far, in bytes.</summary>
    public long Memory { get; private set; }

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public MessagePackType Peek() => Next = Pack.NextMessagePackType;

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public void Allocate(long memory)
    {
        if ((Memory += memory) - _charged > MaxUnchargedBytes)
            ChargeUpTo(Memory - (Memory % MaxUnchargedBytes));
    }

    /// <summary>Charges the current call for memory, in the same portions as while a value is read.</summary>
    public static void Charge(long memory)
    {
        for (; memory > 0; memory -= MaxUnchargedBytes)
            GrainMeter.Allocate(Math.Min(memory, MaxUnchargedBytes));
    }

    /// <summary>Charges for the rest of the memory, once the value has been read.</summary>
    public void Finish() => ChargeUpTo(Memory);

    /// <summary>Goes one level down, to read members or elements.</summary>
    public void Enter()
    {
        if (++_depth > StoredForm.MaxDepth)
            throw StoredForm.Damaged();
    }

    public void Leave() => _depth--;

    /// <inheritdoc cref="StoredForm.ReadUtf8"/>
    public ReadOnlySpan<byte> ReadUtf8() => StoredForm.ReadUtf8(ref Pack);

    /// <summary>Copies the next value without moving past it.</summary>
    public byte[] PeekRaw()
    {
        var ahead = new ReadOnlySpanReadBuffer(Pack.GetUnreadSpan());
        return ahead.ReadRaw();
    }

    /// <summary>Looks ahead in the next map for the name of a derived type or a case. Returns false if it has none.</summary>
    /// <param name="name">Null if the discriminator is not a string.</param>
    public bool TryPeekDiscriminator(out string? name)
    {
        name = null;
        var ahead = new ReadOnlySpanReadBuffer(Pack.GetUnreadSpan());
        for (var left = ahead.ReadMapHeader(); left > 0; left--)
        {
            if (!Ascii.Equals(StoredForm.ReadUtf8(ref ahead), MemberSet.Discriminator))
            {
                ahead.Skip();
                continue;
            }

            if (ahead.NextMessagePackType == MessagePackType.String)
                name = RecordCodec.ToText(StoredForm.ReadUtf8(ref ahead));
            return true;
        }

        return false;
    }

    public string ReadString() => RecordCodec.ToText(ReadUtf8());

    public Int128 ReadInteger() =>
        Pack.NextCode == MessagePackCode.UInt64 ? Pack.ReadUInt64() : (Int128)Pack.ReadInt64();

    /// <summary>Reads any number in the syntax of JSON. The text is empty if the next value is not a number.</summary>
    public ReadOnlySpan<byte> ReadNumber() =>
        Next switch
        {
            MessagePackType.Extension => StoredForm.ReadNumberText(ref Pack),
            MessagePackType.Integer => Encoding.ASCII.GetBytes(ReadInteger().ToString(CultureInfo.InvariantCulture)),
            _ => [],
        };

    private void ChargeUpTo(long memory)
    {
        if (use != ValueUse.Record)
            Charge(memory - _charged);
        _charged = memory;
    }
}
