namespace OrleansPbft.ReplicatedGrains;

internal interface IGrainReferenceFactory
{
    /// <summary>Makes a reference that implements <paramref name="contract"/>.</summary>
    /// <exception cref="OperationRejectedException">There is no such grain, or it has another interface.</exception>
    object CreateReference(Type contract, GrainPath grain);
}

/// <summary>Reads whole values. By default, a member that the type lacks is an error.</summary>
/// <param name="References">Null if the values have no references to grains.</param>
/// <param name="IsExact">True to refuse a number or a time that the type would round. That is slower.</param>
internal sealed record ValueReader(IGrainReferenceFactory? References, bool IsExact = false)
{
    /// <summary>True while this thread runs <see cref="ReadFeed"/>.</summary>
    [field: ThreadStatic]
    public static bool IsReadingFeed { get; private set; }

    /// <summary>Sees each enum with its stored text, and may throw a <see cref="CodecException"/>.</summary>
    public Action<Type, string>? CheckEnum { get; init; }

    /// <summary>Sees each sealed value, and may throw a <see cref="CodecException"/>.</summary>
    public Action<SealedEnvelope>? CheckSealed { get; init; }

    /// <summary>
    /// True outside of the replicas, whose version of a type may have more members. A value that has an unknown member
    /// and also lacks a known one is still refused, because that member may have been renamed.
    /// </summary>
    public bool SkipsUnknownMembers { get; init; }

    /// <summary>If not null, receives the unknown members.</summary>
    public SkippedMembers? Skipped { get; init; }

    /// <summary>For the arguments of a client, its <see cref="GrainCall.Skipped"/>. A default must not replace such a null.</summary>
    public IReadOnlySet<string>? SkippedNulls { get; init; }

    /// <summary>For a message, what its publisher's classes have retired. A default would be an invented value.</summary>
    public RetiredMembers? Unsent { get; init; }

    /// <summary>
    /// True for the answer to a call, and for an observer's call. It has every member of the replicas' types, so a default would be an invented value.
    /// </summary>
    public bool RequiresAllMembers { get; init; }

    /// <summary>True for the arguments of a client. Whoever reads a call by its members' names would overlook an id.</summary>
    public bool RequiresNames { get; init; }

    /// <summary>
    /// True for the arguments of a signed call. Others read those in a receipt, without the replicas' version of the
    /// types. So nothing may depend on that version: no position, retired member, default other than null, or number
    /// in place of an enum's name.
    /// </summary>
    public bool IsLiteral { get; init; }

    /// <summary>For the arguments of a client, that client. They can have only its own observers.</summary>
    public ClientId? Signer { get; init; }

    /// <summary>
    /// If not null, receives the types whose constructors have read the clock or random numbers while they supplied
    /// defaults, each with a flag for the members that did not need a default.
    /// </summary>
    public Dictionary<MemberSet, bool[]>? KnownMembers { get; init; }

    /// <summary>If not null, counts the members that the values lack.</summary>
    public MissingMembers? Missing { get; init; }

    /// <summary>If not null, counts the values of retired members.</summary>
    public RetiredValues? Retired { get; init; }

    /// <summary>Reads a value in the stored form.</summary>
    /// <exception cref="OperationRejectedException">The bytes are not a value of that type.</exception>
    public object? ReadStored(Codec codec, ReadOnlyMemory<byte> bytes, ValueUse use, in ValueName what) =>
        ReadMeasured(codec, bytes, use, what, target: null, out _);

    /// <inheritdoc cref="ReadStored"/>
    /// <param name="target">The <see cref="ValueDecoder.Target"/>.</param>
    /// <param name="memory">The memory that was charged; null if some members were not in the bytes.</param>
    public object? ReadMeasured(
        Codec codec,
        ReadOnlyMemory<byte> bytes,
        ValueUse use,
        in ValueName what,
        object? target,
        out long? memory
    )
    {
        var decoder = new ValueDecoder(this, bytes, use) { Target = target };
        try
        {
            var value = Decode(codec, ref decoder);
            memory = decoder.HasUsedDefaults || value is PartialFields ? null : decoder.Memory;
            return value;
        }
        catch (CodecException mismatch)
        {
            throw Refuse(what, mismatch);
        }
    }

    /// <inheritdoc cref="ReadStored"/>
    public object? ReadPayload(Codec codec, Payload payload, in ValueName what) =>
        ReadStored(codec, payload.Bytes, ValueUse.Message, what);

    /// <summary>Reads a value for a projection, with hash tables that resist chosen keys as at a replica.</summary>
    /// <inheritdoc cref="ReadStored" path="/exception"/>
    public object? ReadFeed(Codec codec, ReadOnlyMemory<byte> bytes)
    {
        IsReadingFeed = true;
        try
        {
            return ReadStored(codec, bytes, ValueUse.Feed, "The value");
        }
        finally
        {
            IsReadingFeed = false;
        }
    }

    /// <summary>Reads a value from JSON.</summary>
    /// <exception cref="OperationRejectedException">The JSON is not a value of that type.</exception>
    public object? ReadAll(Codec codec, ReadOnlySpan<byte> json, in ValueName what)
    {
        try
        {
            return DecodeJson(codec, json);
        }
        catch (CodecException mismatch)
        {
            throw Refuse(what, mismatch);
        }
    }

    /// <inheritdoc cref="ReadAll(Codec, ReadOnlySpan{byte}, in ValueName)"/>
    public object? ReadAll(Codec codec, JsonElement json, in ValueName what) =>
        ReadAll(codec, JsonMarshal.GetRawUtf8Value(json), what);

    /// <summary>Copies an argument or a result, as if it were written and read.</summary>
    /// <exception cref="OperationRejectedException">The value is too large, or cannot be kept.</exception>
    public object? Copy(Codec codec, object? value, in ValueName what) =>
        ValueCopier.TryCopy(codec, value, isSnapshot: false, out var copy)
            ? copy
            : ReadPayload(codec, ValueWriter.ToPayload(codec, value, what), what);

    /// <exception cref="JsonException">The text is not JSON.</exception>
    /// <exception cref="CodecException">The JSON is not a value of that type.</exception>
    public object? DecodeJson(Codec codec, ReadOnlySpan<byte> json)
    {
        using var buffer = MessagePackBuffer.Rent();
        try
        {
            StoredForm.FromJson(json, buffer);
        }
        catch (InvalidOperationException)
        {
            throw new CodecException("is not valid Unicode.");
        }

        return Decode(codec, buffer.Bytes.WrittenMemory, ValueUse.Json);
    }

    /// <exception cref="CodecException">The bytes are not a value of that type.</exception>
    public object? Decode(Codec codec, ReadOnlyMemory<byte> bytes, ValueUse use)
    {
        var decoder = new ValueDecoder(this, bytes, use);
        return Decode(codec, ref decoder);
    }

    private static object? Decode(Codec codec, ref ValueDecoder decoder)
    {
        try
        {
            var value = codec.ReadObject(ref decoder);
            decoder.Finish();
            return decoder.Pack.End ? value : throw StoredForm.Damaged();
        }
        // The library's messages may differ between its versions.
        catch (Exception failure) when (StoredForm.IsDamage(failure) && !decoder.IsConstructing)
        {
            throw new CodecException("is damaged: its bytes are not in the stored form.");
        }
    }

    private static OperationRejectedException Refuse(in ValueName what, CodecException mismatch) =>
        new($"{what} cannot be read: ${mismatch.Path} {mismatch.Message}");
}
