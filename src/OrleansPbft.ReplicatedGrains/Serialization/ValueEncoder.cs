namespace OrleansPbft.ReplicatedGrains;

/// <summary>What a value is encoded for. That decides the keys of members with an <c>[Id]</c>, and the limits.</summary>
internal enum ValueUse
{
    /// <summary>An argument or a result on its way to or from JSON. The keys are names.</summary>
    Json,

    /// <summary>A grain's fields, a state or a collection entry. The keys are ids.</summary>
    State,

    /// <summary>
    /// An event, a stream item, a request or an argument that waits for its receiver. The receiver may have another
    /// version of the class, or no class at all, so the keys have both the id and the name.
    /// </summary>
    Message,

    /// <summary>A state for a projection. Its keys are the current names, so it may be larger than any state.</summary>
    Feed,

    /// <summary>A part of a history's entry or of a schema. The request pays for it, and not the grain call.</summary>
    Record,
}

/// <summary>The output and the limits while one value is written.</summary>
/// <param name="owners">The objects that were written; null if none can occur twice.</param>
internal ref struct ValueEncoder(MessagePackBuffer buffer, ValueUse use, ObjectOwners? owners, ValueName what)
{
    /// <summary>How deep a value may be. The JSON around an argument or a result has up to four more levels.</summary>
    public const int MaxDepth = ServiceJson.MaxDepth - 4;

    private readonly long _maxBytes = use == ValueUse.Feed ? GrainPrices.MaxBytes : ServiceState.MaxBytes;
    private long _memoryLeft = IsChecked(use) ? GrainPrices.MaxStateMemory : long.MaxValue;
    private long _leastBytes; // a lower bound, which grows before the bytes are written
    private int _depth;

    public readonly ref MessagePackBuffer.Output Pack => ref Buffer.Bytes;

    public ValueUse Use { get; } = use;

    public readonly ObjectOwners? Owners => owners;

    /// <summary>The types of which only the flagged members are written; null to write all members.</summary>
    public Dictionary<MemberSet, bool[]>? KnownMembers { get; init; }

    /// <summary>For the arguments of a caller outside of the replicas, the types that it must not send.</summary>
    public SkippedMembers.Check? Skipped { get; init; }

    public readonly Span<byte> Scratch => Buffer.Scratch;

    /// <summary>For a state, the memory that reading the bytes so far will be charged.</summary>
    public readonly long StateMemory => GrainPrices.MaxStateMemory - _memoryLeft;

    /// <summary>
    /// True if reading the value calls a constructor or compares objects, which may fail. Such a value is read once
    /// before it is kept.
    /// </summary>
    public bool ReadingRunsCode { get; set; }

    /// <summary>How many of the enclosing values have a type with <c>[Immutable]</c>. Their parts may be shared.</summary>
    public int ImmutableDepth { get; set; }

    private MessagePackBuffer Buffer { get; } = buffer;

    /// <summary>False for the uses that only pass on values which were checked when the application handed them over.</summary>
    public static bool IsChecked(ValueUse use) => use is not (ValueUse.Feed or ValueUse.Record);

    /// <summary>Checks the exact size.</summary>
    public void Finish() => RequireSize(Pack.WrittenCount - _leastBytes);

    /// <summary>Goes one level down, to write members or elements.</summary>
    public void Enter()
    {
        if (++_depth >= MaxDepth)
            throw TooDeep();
    }

    public void Leave() => _depth--;

    /// <inheritdoc cref="MessagePackBuffer.InsertHeader"/>
    public readonly void InsertHeader(int start, int count, bool isMap) => Buffer.InsertHeader(start, count, isMap);

    /// <summary>Sorts the elements that were written last, by their bytes.</summary>
    /// <param name="bounds">How many bytes were written before the first element, and after each element.</param>
    public readonly void SortElements(List<int> bounds)
    {
        Costs.Sort(bounds.Count);
        var target = Pack.WrittenSpan[bounds[0]..];
        var unsorted = target.ToArray();
        var elements = new ReadOnlyMemory<byte>[bounds.Count - 1];
        for (var i = 0; i < elements.Length; i++)
            elements[i] = unsorted.AsMemory(bounds[i] - bounds[0], bounds[i + 1] - bounds[i]);
        Array.Sort(elements, static (left, right) => left.Span.SequenceCompareTo(right.Span));
        foreach (var element in elements)
        {
            element.Span.CopyTo(target);
            target = target[element.Length..];
        }
    }

    public void WriteString(string text)
    {
        RequireSize(text.Length);
        if (!ServiceState.IsUnicode(text))
            throw new CodecException("is not valid Unicode, perhaps because a surrogate pair was cut.");
        Pack.WriteString(text);
    }

    public void WriteUtf8(ReadOnlySpan<byte> text)
    {
        RequireSize(text.Length);
        Pack.WriteString(text);
    }

    /// <inheritdoc cref="StoredForm.WriteNumber"/>
    public void WriteNumber(ReadOnlySpan<byte> text)
    {
        RequireSize(text.Length / 4); // an integer takes fewer bytes than its text
        StoredForm.WriteNumber(ref Pack, text);
    }

    /// <summary>Notes that the value holds an object that can change, or is compared by reference.</summary>
    /// <param name="isWritable">False if the member's type lets nobody change the object.</param>
    public readonly void Own(object value, bool isWritable = true)
    {
        if (ImmutableDepth > 0 || owners?.TryAdd(value, isWritable) != false)
            return;
        throw new CodecException(
            "is an object that another member holds too, and would be read back as two. Keep it in one place and its key elsewhere, copy it, or mark its class [Immutable]. If it cannot change, make it a record, with an Equals of its own if it has collections. "
                + "A record's 'with' shares its lists, so declare those as IReadOnlyList or ImmutableList."
        );
    }

    /// <summary>Notes what reading will be charged, so that no value is written that a call cannot load.</summary>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public void RequireMemory(long bytes)
    {
        if ((_memoryLeft -= bytes) < 0)
            throw TooMuchMemory();
    }

    /// <summary>Notes that at least so many more bytes follow, and throws if the value is then too large.</summary>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public void RequireSize(long bytes)
    {
        if ((_leastBytes += bytes) > _maxBytes)
            throw TooLarge();
    }

    private static CodecException TooDeep() =>
        new($"is more than {MaxDepth} levels deep. If an object refers to its parent, keep the parent's key instead.");

    private readonly OperationRejectedException TooLarge() => new($"{what} takes more than {_maxBytes} bytes.");

    private readonly OperationRejectedException TooMuchMemory() =>
        new(
            $"{what} would take more than {GrainPrices.MaxStateMemory} bytes of memory when it is read. Keep large collections in an IReplicatedDictionary or IReplicatedList."
        );
}
