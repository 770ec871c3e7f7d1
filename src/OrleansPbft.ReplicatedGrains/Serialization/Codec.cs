namespace OrleansPbft.ReplicatedGrains;

/// <summary>
/// Writes, reads and copies the values of one declared type (docs/internals/values.md#the-encoding). Equal contents
/// have equal bytes at every replica, and a value is stored exactly or rejected.
/// </summary>
/// <remarks>Only a whole value passes these untyped methods. Its parts use those of <see cref="Codec{T}"/>.</remarks>
internal abstract class Codec(Type type)
{
    /// <summary>What reading any value is charged, as bytes of memory.</summary>
    public const int TokenBytes = 16;

    private StrongBox<bool>? _canShare; // another thread could see half of a bool?
    private StrongBox<bool>? _canChange;

    public Type Type { get; } = type;

    /// <summary>The memory that reading a value takes, without its members, elements and characters.</summary>
    public long Bytes { get; } = type.IsValueType || type.ContainsGenericParameters ? 0 : MemorySize.OfObject(type);

    /// <summary>Why its values cannot be kept, as the predicate of a sentence; null if they can.</summary>
    public virtual string? Problem => null;

    /// <summary>The codecs of its members or elements, each with the step of the path that leads there.</summary>
    public virtual IEnumerable<(string Step, Codec Codec)> Children => [];

    /// <summary>Describes its stored layout in one line; null if the name of the type implies it.</summary>
    public virtual string? Shape => null;

    /// <summary>String or Number if every value is one, and so can be a property name; otherwise Undefined.</summary>
    public virtual JsonValueKind Token => JsonValueKind.Undefined;

    /// <summary>True if its objects can change or are compared by reference, so that each may be in only one place.</summary>
    public virtual bool IsOwned => false;

    /// <summary>False if the types prove that a value is written alike for ever, and has no owned object.</summary>
    public bool CanChange =>
        (
            _canChange ??= new(Codecs.Walk("", this).Any(static part => part.Codec.IsOwned || part.Codec.IsWritable))
        ).Value;

    /// <summary>True if whoever refers to one of its values can assign that value's fields.</summary>
    protected virtual bool IsWritable => false;

    /// <inheritdoc cref="ObjectOwners.CanShare"/>
    public bool CanShare => (_canShare ??= new(ObjectOwners.CanShare([this]))).Value;

    /// <inheritdoc cref="Codec{T}.Write"/>
    public abstract void WriteObject(ref ValueEncoder encoder, object? value);

    /// <inheritdoc cref="Codec{T}.Read"/>
    public abstract object? ReadObject(ref ValueDecoder decoder);

    /// <inheritdoc cref="Codec{T}.Copy"/>
    public abstract object? CopyObject(ref ValueCopier copier, object? value);

    /// <inheritdoc cref="Codec{T}.Matches"/>
    public abstract bool MatchesObject(object? snapshot, object? value);

    /// <summary>A valid text for error messages; null if the type's name says enough.</summary>
    protected virtual string? Example => null;

    protected CodecException Mismatch() =>
        new($"is not a valid {TypeNames.Describe(Type)}{(Example is null ? "" : $", such as {Example}")}.");

    protected CodecException Changed() => new($"would be changed by the type {TypeNames.Describe(Type)}.");

    protected void RequireSupported()
    {
        if (Problem is { } problem)
            throw new CodecException(problem);
    }

    protected void Require(bool isValid)
    {
        if (!isValid)
            throw Mismatch();
    }
}

/// <inheritdoc/>
/// <param name="type">The declared type, if that is not <typeparamref name="T"/>.</param>
internal abstract class Codec<T>(Type? type = null) : Codec(type ?? typeof(T))
{
    /// <summary>Writes a value, which may be null.</summary>
    /// <exception cref="CodecException">The value would be read back as something else.</exception>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public void Write(ref ValueEncoder encoder, T? value)
    {
        encoder.RequireMemory(value is null ? TokenBytes : TokenBytes + Bytes);
        if (value is null)
            encoder.Pack.WriteNil();
        else
            WriteValue(ref encoder, value);
    }

    /// <summary>Reads a value, which may be null.</summary>
    /// <exception cref="CodecException">The next value is not of this type.</exception>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public T? Read(ref ValueDecoder decoder)
    {
        if (decoder.Peek() == MessagePackType.Nil)
            return ReadNull(ref decoder);
        decoder.Allocate(TokenBytes + Bytes);
        return ReadValue(ref decoder);
    }

    /// <summary>True for a struct that is written as null.</summary>
    public virtual bool IsNull(T value) => false;

    /// <summary>Makes a deep copy. The result is meaningless if the copier has given up.</summary>
    public abstract T? Copy(ref ValueCopier copier, T? value);

    /// <summary>True only if a value would be written like its snapshot. False proves no difference.</summary>
    public abstract bool Matches(T? snapshot, T? value);

    public sealed override void WriteObject(ref ValueEncoder encoder, object? value) => Write(ref encoder, (T?)value);

    public sealed override object? ReadObject(ref ValueDecoder decoder) => Read(ref decoder);

    public sealed override object? CopyObject(ref ValueCopier copier, object? value) => Copy(ref copier, (T?)value);

    public sealed override bool MatchesObject(object? snapshot, object? value) => Matches((T?)snapshot, (T?)value);

    /// <summary>Writes a value that is not null.</summary>
    public abstract void WriteValue(ref ValueEncoder encoder, T value);

    /// <summary>Reads a value that is not null, after <see cref="ValueDecoder.Peek"/>.</summary>
    public abstract T ReadValue(ref ValueDecoder decoder);

    protected virtual T? ReadNull(ref ValueDecoder decoder)
    {
        decoder.Allocate(TokenBytes);
        decoder.Pack.TryReadNil();
        return default(T) is null ? default : throw new CodecException("is null.");
    }
}

/// <typeparam name="T">
/// The type, or <see cref="object"/> for a type such as a pointer that cannot be a type argument.
/// </typeparam>
internal sealed class UnsupportedCodec<T>(Type type, string remedy) : Codec<T>(type)
{
    public override string Problem => $"is of the type {TypeNames.Describe(Type)}, which cannot be kept. {remedy}";

    public override void WriteValue(ref ValueEncoder encoder, T value) => throw new CodecException(Problem);

    public override T ReadValue(ref ValueDecoder decoder) => throw new CodecException(Problem);

    public override T? Copy(ref ValueCopier copier, T? value) => copier.GiveUp<T>();

    public override bool Matches(T? snapshot, T? value) => false;
}

/// <summary>The subject of an error message, such as "The result". It is formatted only on failure.</summary>
/// <param name="Grain">The grain that the value belongs to, if any.</param>
internal readonly record struct ValueName(string Text, GrainPath? Grain = null)
{
    public static implicit operator ValueName(string text) => new(text);

    public override string ToString() => Grain is { } grain ? $"{Text} of {grain}" : Text;
}
