namespace OrleansPbft.ReplicatedGrains;

/// <summary>A number. The stored form does not record its type, so an upgrade can change that type.</summary>
internal abstract class NumberCodec<T> : ScalarCodec<T>
    where T : struct, INumber<T>
{
    public override JsonValueKind Token => JsonValueKind.Number;

    public override T Copy(ref ValueCopier copier, T value) => value;

    public sealed override string Format(T value) =>
        Encoding.ASCII.GetString(Print(value, stackalloc byte[StoredForm.MaxScalarBytes]));

    public sealed override T Parse(ValueReader reader, string text) =>
        Encoding.UTF8.GetBytes(text) is var digits && StoredForm.IsNumber(digits)
            ? ParseNumber(reader, digits)
            : throw new CodecException("is not a number.");

    protected void WriteText(ref ValueEncoder encoder, T value) => encoder.WriteNumber(Print(value, encoder.Scratch));

    protected virtual Span<byte> Print(T value, Span<byte> room)
    {
        value.TryFormat(room, out var length, default, CultureInfo.InvariantCulture);
        return room[..length];
    }

    protected abstract bool TryParse(ReadOnlySpan<byte> text, out T value);

    /// <summary>
    /// Reads a number by its text. In JSON, that text may be in a string, because JavaScript cannot write all numbers.
    /// </summary>
    protected T ReadText(ref ValueDecoder decoder) =>
        decoder.Next == MessagePackType.String
            ? ParseQuoted(decoder.Reader, decoder.Use, decoder.ReadUtf8())
            : ParseNumber(decoder.Reader, decoder.ReadNumber());

    protected virtual T ParseQuoted(ValueReader reader, ValueUse use, ReadOnlySpan<byte> text) =>
        use == ValueUse.Json && StoredForm.IsNumber(text) ? ParseNumber(reader, text) : throw Mismatch();

    protected virtual bool IsExactly(ReadOnlySpan<byte> text, T value) => IsSameNumber(text, Format(value));

    protected static bool IsSameNumber(ReadOnlySpan<byte> text, string kept)
    {
        try
        {
            return Ascii.Equals(text, kept) || JsonElement.DeepEquals(JsonElement.Parse(text), JsonElement.Parse(kept));
        }
        catch (ArgumentOutOfRangeException)
        {
            return false; // the exponent has more than 32 bits
        }
    }

    private T ParseNumber(ValueReader reader, ReadOnlySpan<byte> text)
    {
        Require(TryParse(text, out var value));
        return !reader.IsExact || IsExactly(text, value) ? value : throw Changed();
    }
}

internal sealed class IntegerCodec<T> : NumberCodec<T>
    where T : struct, IBinaryInteger<T>
{
    public override void WriteValue(ref ValueEncoder encoder, T value)
    {
        if (long.CreateSaturating(value) is > long.MinValue and < long.MaxValue and var number)
            encoder.Pack.WriteInt64(number);
        else
            WriteText(ref encoder, value);
    }

    public override T ReadValue(ref ValueDecoder decoder)
    {
        if (decoder.Next != MessagePackType.Integer)
            return ReadText(ref decoder);
        var number = decoder.ReadInteger();
        var value = T.CreateSaturating(number);
        return Int128.CreateTruncating(value) == number ? value : throw Mismatch();
    }

    protected override bool TryParse(ReadOnlySpan<byte> text, out T value) =>
        T.TryParse(text, NumberStyles.AllowLeadingSign, CultureInfo.InvariantCulture, out value);
}

/// <summary>The shortest digits that give the same number. Processors differ in the bits of NaN, but not in these.</summary>
internal sealed class FloatCodec<T> : NumberCodec<T>
    where T : struct, IFloatingPointIeee754<T>
{
    /// <summary>Limits the time for checking a number.</summary>
    private const int MaxDigits = 21;

    public override JsonValueKind Token => JsonValueKind.Undefined;

    public override T Copy(ref ValueCopier copier, T value) => T.IsNaN(value) ? T.NaN : value;

    public override bool Matches(T snapshot, T value) =>
        T.IsNaN(snapshot) ? T.IsNaN(value) : snapshot == value && T.IsNegative(snapshot) == T.IsNegative(value);

    public override void WriteValue(ref ValueEncoder encoder, T value)
    {
        if (T.IsFinite(value))
            WriteText(ref encoder, value);
        else
            encoder.WriteString(Format(value));
    }

    public override T ReadValue(ref ValueDecoder decoder) => ReadText(ref decoder);

    /// <summary>The shortest digits of .NET give a neighbour for a few numbers, such as 2^-25. 17 digits never do.</summary>
    protected override Span<byte> Print(T value, Span<byte> room)
    {
        var shortest = base.Print(value, room);
        if (!T.IsFinite(value) || (TryParse(shortest, out var parsed) && parsed == value))
            return shortest;
        value.TryFormat(room, out var length, "G17", CultureInfo.InvariantCulture);
        return room[..length];
    }

    /// <summary>Many programs print more digits than necessary, such as 0.10000000000000001. All of them must be right.</summary>
    protected override bool IsExactly(ReadOnlySpan<byte> text, T value)
    {
        if (base.IsExactly(text, value))
            return true;
        var mantissa = (text.IndexOfAny("eE"u8) is >= 0 and var end ? text[..end] : text).TrimStart("-0."u8);
        var digits = mantissa.Length - mantissa.Count((byte)'.');
        return digits is > 0 and <= MaxDigits
            && IsSameNumber(text, value.ToString($"E{digits - 1}", CultureInfo.InvariantCulture));
    }

    protected override T ParseQuoted(ValueReader reader, ValueUse use, ReadOnlySpan<byte> text) =>
        RecordCodec.ToText(text) switch
        {
            "NaN" => T.NaN,
            "Infinity" => T.PositiveInfinity,
            "-Infinity" => T.NegativeInfinity,
            _ => base.ParseQuoted(reader, use, text),
        };

    protected override bool TryParse(ReadOnlySpan<byte> text, out T value) =>
        T.TryParse(text, NumberStyles.Float, CultureInfo.InvariantCulture, out value) && T.IsFinite(value);
}

/// <summary>A decimal with its scale: 12.50 stays 12.50.</summary>
/// <remarks>
/// Amounts of money fit into 64 bits, and have a path of their own. The general conversions of .NET take longer than
/// all the rest of a typical record.
/// </remarks>
internal sealed class DecimalCodec : NumberCodec<decimal>
{
    private const int MaxShortChars = 19;

    public override decimal Copy(ref ValueCopier copier, decimal value) => WithoutSignOfZero(value);

    public override bool Matches(decimal snapshot, decimal value) =>
        Unsafe.BitCast<decimal, UInt128>(snapshot) == Unsafe.BitCast<decimal, UInt128>(value);

    public override void WriteValue(ref ValueEncoder encoder, decimal value)
    {
        Span<int> bits = stackalloc int[4];
        decimal.GetBits(value, bits);
        if (bits[2] != 0)
        {
            WriteText(ref encoder, value);
            return;
        }

        var digits = ((ulong)(uint)bits[1] << 32) | (uint)bits[0];
        var isNegative = decimal.IsNegative(value) && digits > 0;
        var text = encoder.Scratch;
        var start = text.Length;
        for (var place = -value.Scale; place <= 0 || digits > 0; place++)
        {
            (digits, var digit) = Math.DivRem(digits, 10);
            text[--start] = (byte)('0' + digit);
            if (place == -1)
                text[--start] = (byte)'.';
        }

        if (isNegative)
            text[--start] = (byte)'-';
        encoder.WriteNumber(text[start..]);
    }

    public override decimal ReadValue(ref ValueDecoder decoder) =>
        decoder.Next == MessagePackType.Integer
            ? (decimal)decoder.ReadInteger()
            : WithoutSignOfZero(ReadText(ref decoder));

    protected override bool TryParse(ReadOnlySpan<byte> text, out decimal value) =>
        TryParseShort(text, out value)
        || (Utf8Parser.TryParse(text, out value, out var length) && length == text.Length);

    private static decimal WithoutSignOfZero(decimal value) => decimal.IsNegative(value) && value == 0 ? -value : value;

    /// <param name="text">A valid number of JSON, or nothing.</param>
    private static bool TryParseShort(ReadOnlySpan<byte> text, out decimal value)
    {
        value = 0;
        if (text.Length is 0 or > MaxShortChars)
            return false;
        var (digits, scale) = (0UL, 0);
        for (var i = text[0] == '-' ? 1 : 0; i < text.Length; i++)
        {
            if (char.IsAsciiDigit((char)text[i]))
                digits = (10 * digits) + text[i] - '0';
            else if (text[i] == '.')
                scale = text.Length - i - 1;
            else
                return false;
        }

        value = new((int)digits, (int)(digits >> 32), 0, isNegative: text[0] == '-', (byte)scale);
        return true;
    }
}
