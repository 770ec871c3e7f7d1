namespace OrleansPbft.ReplicatedGrains;

/// <summary>The limits while one value is copied from object to object.</summary>
/// <remarks>
/// Copying runs no code of the application, and refuses nothing. The copier gives up on a value that is unusual or near
/// a limit, and its caller then encodes the value. So only the writer has the rules for what can be stored.
/// </remarks>
/// <param name="isSnapshot">
/// True if the value need not be checked: its copy is only compared or written, or the value is a checked copy itself.
/// </param>
/// <param name="maxBytes">The limit of the objects, and also of the characters of the strings.</param>
internal struct ValueCopier(bool isSnapshot, long maxBytes = ValueCopier.MaxBytes)
{
    /// <summary>The limit of a copy for which a call is charged.</summary>
    public const int MaxBytes = 1 << 20;

    private const int StringOverheadBytes = 32;
    private const int MaxDepth = (ValueEncoder.MaxDepth / 2) - 1; // a dictionary can take two levels when it is written

    private long _bytes;
    private long _sharedChars;
    private long _strings;
    private int _depth;

    public readonly bool IsSnapshot => isSnapshot;

    /// <summary>
    /// True for a snapshot of a value whose size is known. Its strings are not counted, because reading each length would
    /// miss the processor's cache.
    /// </summary>
    public bool IsMeasured { get; init; }

    public bool HasGivenUp { get; private set; }

    /// <inheritdoc cref="ValueDecoder.Target"/>
    public object? Target { get; init; }

    /// <summary>Supplies the objects for the copy of a stored value; null to make objects and share strings.</summary>
    public ObjectRecycler? Recycler { get; init; }

    /// <summary>The objects that were copied; null if none can occur twice, or if the value need not be checked.</summary>
    public ObjectOwners? Owners { get; private init; }

    /// <summary>True if <see cref="TryCopy"/> would have given up because of the size.</summary>
    public readonly bool IsLarge => _bytes > MaxBytes || _sharedChars > MaxBytes;

    /// <summary>What the copy so far costs a call.</summary>
    public readonly double Steps => (double)(_bytes + _sharedChars) / GrainPrices.CopiedBytesPerStep;

    /// <summary>About how many bytes the copy takes, with its strings.</summary>
    public readonly long Memory => _bytes + (sizeof(char) * _sharedChars) + (StringOverheadBytes * _strings);

    /// <summary>Copies a value, and charges the current call. Returns false if the value must be encoded.</summary>
    /// <param name="owners">The objects of the values that are sent with this value, if those count.</param>
    public static bool TryCopy(
        Codec codec,
        object? value,
        bool isSnapshot,
        out object? copy,
        ObjectOwners? owners = null
    )
    {
        var copier = new ValueCopier(isSnapshot) { Owners = owners ?? (!isSnapshot && codec.CanShare ? new() : null) };
        copy = codec.CopyObject(ref copier, value);
        GrainMeter.Charge(copier.Steps);
        if (!isSnapshot)
            GrainMeter.Allocate(copier._bytes);
        return !copier.HasGivenUp;
    }

    /// <summary>Goes one level down, into an object of this size. Returns false if the copier has given up.</summary>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public bool TryEnter(long bytes)
    {
        HasGivenUp |= ++_depth > MaxDepth || _bytes + bytes > maxBytes;
        _bytes += HasGivenUp ? 0 : bytes;
        return !HasGivenUp;
    }

    public void Leave() => _depth--;

    /// <inheritdoc cref="ValueEncoder.Own"/>
    public void Own(object value, bool isWritable = true) => HasGivenUp |= Owners?.TryAdd(value, isWritable) == false;

    /// <summary>Counts a string that the copy shares. Returns false if the copier has given up.</summary>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public bool TryShare(int chars)
    {
        HasGivenUp |= _sharedChars + chars > maxBytes;
        _sharedChars += HasGivenUp ? 0 : chars;
        _strings++;
        return !HasGivenUp;
    }

    public T? GiveUp<T>()
    {
        HasGivenUp = true;
        return default;
    }
}

/// <summary>The contents of a state at one moment, to detect that a read-only method changes the state.</summary>
internal readonly struct ValueSnapshot(Codec codec, object? copy, byte[]? bytes)
{
    private readonly Codec _codec = codec;
    private readonly object? _copy = copy;
    private readonly byte[]? _bytes = bytes; // if the value could not be copied

    /// <param name="copy">A copy of the value that nobody changes while the snapshot is in use.</param>
    public static ValueSnapshot Of(Codec codec, object? copy) => new(codec, copy, bytes: null);

    /// <summary>Takes a snapshot if that is cheaper than encoding the value; otherwise returns null.</summary>
    public static ValueSnapshot? TryCopy(Codec codec, object? value) =>
        ValueCopier.TryCopy(codec, value, isSnapshot: true, out var copy) ? Of(codec, copy) : null;

    public static ValueSnapshot Take(Codec codec, object? value, in ValueName what) =>
        TryCopy(codec, value) ?? new(codec, copy: null, ValueWriter.Encode(codec, value, ValueUse.State, what));

    /// <summary>True if the value would be stored with the same bytes as when the snapshot was taken.</summary>
    public bool Matches(object? value, in ValueName what) =>
        (_bytes is null && _codec.MatchesObject(_copy, value))
        || ValueWriter
            .Encode(_codec, value, ValueUse.State, what)
            .AsSpan()
            .SequenceEqual(_bytes ?? ValueWriter.Encode(_codec, _copy, ValueUse.State, what));
}
