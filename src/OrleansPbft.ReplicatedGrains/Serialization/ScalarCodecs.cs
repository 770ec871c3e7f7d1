namespace OrleansPbft.ReplicatedGrains;

/// <summary>An immutable value that has a text. By default, the value is written as a string with that text.</summary>
internal abstract class ScalarCodec<T> : Codec<T>
{
    public override JsonValueKind Token => JsonValueKind.String;

    /// <summary>Returns the text of a value, which also serves as the key of a dictionary.</summary>
    /// <exception cref="CodecException">The value would be read back as something else.</exception>
    public abstract string Format(T value);

    /// <exception cref="CodecException">The text is not a valid value.</exception>
    public abstract T Parse(ValueReader reader, string text);

    public override void WriteValue(ref ValueEncoder encoder, T value) => encoder.WriteString(Format(value));

    public override T ReadValue(ref ValueDecoder decoder)
    {
        if (decoder.Next == MessagePackType.String)
            return Parse(decoder.Reader, decoder.ReadString());
        return AcceptsNumbers(ref decoder) && decoder.ReadNumber() is [_, ..] digits
            ? Parse(decoder.Reader, Encoding.ASCII.GetString(digits))
            : throw Mismatch();
    }

    /// <summary>By default only a snapshot shares the value, because writing or reading might refuse the value.</summary>
    public override T? Copy(ref ValueCopier copier, T? value) =>
        copier.IsSnapshot || value is null ? value : copier.GiveUp<T>();

    public override bool Matches(T? snapshot, T? value) =>
        typeof(T).IsValueType
            ? EqualityComparer<T>.Default.Equals(snapshot, value)
            : (object?)snapshot == (object?)value;

    protected virtual bool AcceptsNumbers(ref ValueDecoder decoder) => false;
}

internal sealed class BooleanCodec : Codec<bool>
{
    public override void WriteValue(ref ValueEncoder encoder, bool value) => encoder.Pack.WriteBoolean(value);

    public override bool ReadValue(ref ValueDecoder decoder) =>
        decoder.Next == MessagePackType.Boolean ? decoder.Pack.ReadBoolean() : throw Mismatch();

    public override bool Copy(ref ValueCopier copier, bool value) => value;

    public override bool Matches(bool snapshot, bool value) => snapshot == value;
}

internal sealed class StringCodec : ScalarCodec<string>
{
    public override string Format(string value) => value;

    public override string Parse(ValueReader reader, string text) => text;

    public override void WriteValue(ref ValueEncoder encoder, string value) => encoder.WriteString(value);

    public override string ReadValue(ref ValueDecoder decoder) =>
        decoder.Next == MessagePackType.String ? decoder.ReadString() : throw Mismatch();

    public override string? Copy(ref ValueCopier copier, string? value)
    {
        if (value is null || copier.IsMeasured)
            return value;
        if (!copier.TryShare(value.Length))
            return null;
        if (copier.IsSnapshot)
            return value;
        return copier.Recycler?.NextString(value) ?? (ServiceState.IsUnicode(value) ? value : copier.GiveUp<string>());
    }

    public override bool Matches(string? snapshot, string? value) => snapshot == value;
}

/// <summary>Bytes. Those that come from JSON are a string in Base64.</summary>
internal sealed class BytesCodec : Codec<byte[]>
{
    public override bool IsOwned => true;

    public override void WriteValue(ref ValueEncoder encoder, byte[] value)
    {
        encoder.RequireSize(value.Length);
        if (value.Length > 0)
            encoder.Own(value);
        encoder.Pack.WriteBinary(value);
    }

    public override byte[] ReadValue(ref ValueDecoder decoder)
    {
        if (decoder.Next == MessagePackType.Binary)
            return Clone(StoredForm.ReadBytes(ref decoder.Pack));
        Require(decoder.Next == MessagePackType.String);
        var text = decoder.ReadUtf8();
        Require(Base64.IsValid(text, out var length));
        var value = new byte[length];
        Require(Base64.DecodeFromUtf8(text, value, out _, out _) == OperationStatus.Done);
        return value;
    }

    public override byte[]? Copy(ref ValueCopier copier, byte[]? value)
    {
        if (value is null || !copier.TryEnter(Bytes + value.Length))
            return null;
        copier.Leave();
        if (value.Length > 0)
            copier.Own(value);
        return Clone(value);
    }

    public override bool Matches(byte[]? snapshot, byte[]? value) =>
        snapshot is null == value is null && snapshot.AsSpan().SequenceEqual(value);

    /// <summary>Makes a new array even if it is empty, so that a grain cannot tell a copy from a decoded value.</summary>
    private static byte[] Clone(ReadOnlySpan<byte> bytes)
    {
        var copy = new byte[bytes.Length];
        bytes.CopyTo(copy);
        return copy;
    }
}

internal sealed class CharCodec : ScalarCodec<char>
{
    public override string Format(char value) => value.ToString();

    public override char Parse(ValueReader reader, string text) => text is [var only] ? only : throw Mismatch();
}

/// <summary>A URI that every system parses identically.</summary>
internal sealed class UriCodec : ScalarCodec<Uri>
{
    public override string Format(Uri value) =>
        value.Equals(TryParse(value.OriginalString))
            ? value.OriginalString
            : throw new CodecException("would be read back as another URI, or is that of a file.");

    public override Uri Parse(ValueReader reader, string text) => TryParse(text) ?? throw Mismatch();

    private static Uri? TryParse(string text) =>
        Uri.TryCreate(ArgumentFilters.Relative(text), UriKind.RelativeOrAbsolute, out var uri) ? uri : null;
}

internal sealed class CommitmentCodec : ScalarCodec<Commitment>
{
    public override string Format(Commitment value) => value.Digest.ToHex();

    public override Commitment Parse(ValueReader reader, string text) =>
        Commitment.TryParse(text, out var commitment) ? commitment : throw Mismatch();

    public override Commitment Copy(ref ValueCopier copier, Commitment value) => value;
}

internal sealed class FileReferenceCodec : ScalarCodec<FileReference>
{
    public override string Format(FileReference value) => value.ToString();

    public override FileReference Parse(ValueReader reader, string text) =>
        FileReference.TryParse(text, out var file) ? file : throw Mismatch();

    public override FileReference? Copy(ref ValueCopier copier, FileReference? value) => value;
}

internal sealed class ClientIdCodec : ScalarCodec<ClientId>
{
    public override string Format(ClientId value) => $"{value}";

    public override ClientId Parse(ValueReader reader, string text) =>
        ClientId.TryParse(text, out var id) ? id : throw Mismatch();

    public override ClientId Copy(ref ValueCopier copier, ClientId value) => value;
}

/// <summary>Digits in a string, because most readers of JSON round large numbers.</summary>
internal sealed class BigIntegerCodec : ScalarCodec<BigInteger>
{
    private const int MaxBits = 4096; // conversion takes quadratic time
    private const int MaxChars = MaxBits / 3;

    public override string Format(BigInteger value) =>
        value.GetBitLength() <= MaxBits
            ? value.ToString(CultureInfo.InvariantCulture)
            : throw new CodecException($"has more than {MaxBits} bits.");

    public override BigInteger Parse(ValueReader reader, string text) =>
        text.Length <= MaxChars
        && BigInteger.TryParse(text, NumberStyles.AllowLeadingSign, CultureInfo.InvariantCulture, out var value)
            ? value
            : throw Mismatch();

    public override BigInteger Copy(ref ValueCopier copier, BigInteger value) =>
        value.GetBitLength() is <= MaxBits and var bits && copier.TryShare((int)bits / 3)
            ? value
            : copier.GiveUp<BigInteger>();

    protected override bool AcceptsNumbers(ref ValueDecoder decoder) => true;
}

internal interface IEnumCodec
{
    /// <summary>The stored names of the enum's members.</summary>
    IEnumerable<string> Names { get; }
}

/// <summary>The names of the values, so that a new version can add and reorder them.</summary>
/// <remarks>Flags are written by their single bits, because a new version may add a bit to a name such as All.</remarks>
internal sealed class EnumCodec<T> : ScalarCodec<T>, IEnumCodec
    where T : struct, Enum
{
    private readonly (string Name, string Field, T Value)[] _members =
    [
        .. typeof(T)
            .GetFields(BindingFlags.Public | BindingFlags.Static)
            .OrderBy(static field => field.MetadataToken)
            .Select(static field =>
                (
                    field.GetCustomAttribute<JsonStringEnumMemberNameAttribute>()?.Name ?? field.Name,
                    field.Name,
                    (T)field.GetValue(null)!
                )
            ),
    ];

    private readonly Dictionary<T, string> _names = [];
    private readonly Dictionary<string, T> _values = new(StringComparer.Ordinal);
    private readonly bool _isFlags = typeof(T).IsDefined(typeof(FlagsAttribute));

    public EnumCodec()
    {
        foreach (var (name, _, value) in _members)
        {
            if (!_isFlags || BitOperations.PopCount(BitsOf(value)) <= 1)
                _names.TryAdd(value, name);
            _values.TryAdd(name, value);
        }
    }

    public override string Shape =>
        $"{Type.Name} {{ {string.Join(", ", _members.Select(static member => $"{member.Name} = {member.Value:D}"))} }}";

    public IEnumerable<string> Names => _members.Select(static member => member.Name);

    public override T Copy(ref ValueCopier copier, T value) => value;

    public override string Format(T value) => _names.GetValueOrDefault(value) ?? FormatUnnamed(value);

    public override T Parse(ValueReader reader, string text)
    {
        reader.CheckEnum?.Invoke(Type, text);
        if (_values.TryGetValue(text, out var value))
            return value;
        if (text is ['-' or (>= '0' and <= '9'), ..])
        {
            Require(Enum.TryParse(text, out value));
            return reader.IsLiteral && Format(value) is var written && written != text
                ? throw new CodecException($"must be written as '{written}' in a signed call.")
                : value;
        }

        var fields = Array.ConvertAll(text.Split(", "), flag =>
            Array.Find(_members, member => member.Name == flag).Field
        );
        return fields.Contains(null) || !_isFlags ? throw Mismatch() : Enum.Parse<T>(string.Join(',', fields));
    }

    // In a stored state, a number might mean another member in this version. In JSON it might too, because generated
    // clients know only the names, and number the members from 0.
    protected override bool AcceptsNumbers(ref ValueDecoder decoder) =>
        !decoder.Reader.IsExact && decoder.Use != ValueUse.Json;

    private static ulong BitsOf(T value) =>
        Unsafe.SizeOf<T>() switch
        {
            sizeof(byte) => Unsafe.BitCast<T, byte>(value),
            sizeof(ushort) => Unsafe.BitCast<T, ushort>(value),
            sizeof(uint) => Unsafe.BitCast<T, uint>(value),
            _ => Unsafe.BitCast<T, ulong>(value),
        };

    /// <summary>Writes flags if each bit has a name, or else a number, unless a renamed member has the same text.</summary>
    private string FormatUnnamed(T value)
    {
        List<string?> flags = [];
        for (var bits = _isFlags ? BitsOf(value) : 0; bits != 0; bits &= bits - 1)
            flags.Add(_names.GetValueOrDefault((T)Enum.ToObject(Type, 1UL << BitOperations.TrailingZeroCount(bits))));
        var text =
            flags is [] || flags.Contains(null)
                ? Convert.ToDecimal(value, CultureInfo.InvariantCulture).ToString(CultureInfo.InvariantCulture)
                : string.Join(", ", flags);
        return Parse(new(References: null), text).Equals(value) ? text : throw Changed();
    }
}

/// <summary>A reference to a replicated grain, such as <c>"Account/alice"</c>.</summary>
internal sealed class ReferenceCodec<T> : ScalarCodec<T>
    where T : IAddressable
{
    public override string Format(T value)
    {
        (value as IGrainPathSource)?.RequireStorable();
        return GrainInterface.PathOf(value).ToString();
    }

    public override T Parse(ValueReader reader, string text) =>
        GrainPath.Parse(text) is { } grain
            ? (T)reader.References!.CreateReference(Type, grain)
            : throw new CodecException(
                $"is not a reference to a grain, such as \"{GrainInterface.Of(Type).Name}/KEY\"."
            );
}

internal sealed class NullableCodec<T>(Codec<T> inner) : Codec<T?>
    where T : struct
{
    public override IEnumerable<(string Step, Codec Codec)> Children => [("", inner)];

    public override void WriteValue(ref ValueEncoder encoder, T? value) =>
        inner.WriteValue(
            ref encoder,
            inner.IsNull(value!.Value)
                ? throw new CodecException(
                    "has a union that is null, and would be read back as no union. Assign null instead."
                )
                : value.Value
        );

    public override T? ReadValue(ref ValueDecoder decoder) => inner.ReadValue(ref decoder);

    public override T? Copy(ref ValueCopier copier, T? value) =>
        value is not { } present ? null
        : inner.IsNull(present) ? copier.GiveUp<T?>()
        : inner.Copy(ref copier, present);

    public override bool Matches(T? snapshot, T? value) =>
        snapshot is { } before && value is { } now ? inner.Matches(before, now) : snapshot.HasValue == value.HasValue;
}
