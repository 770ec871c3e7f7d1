namespace OrleansPbft.ReplicatedGrains;

/// <summary>Writes whole values, and charges the current call for them.</summary>
internal static class ValueWriter
{
    /// <summary>Writes a value in the stored form.</summary>
    /// <param name="owners">The objects of the grain's other states or the call's other arguments, if those count.</param>
    /// <exception cref="OperationRejectedException">The value is too large, or cannot be kept.</exception>
    public static byte[] Encode(
        Codec codec,
        object? value,
        ValueUse use,
        in ValueName what,
        ObjectOwners? owners = null
    ) => EncodeMeasured(codec, value, use, what, owners, out _);

    /// <inheritdoc cref="Encode"/>
    /// <param name="memory">The memory that reading the state will be charged.</param>
    public static byte[] EncodeMeasured(
        Codec codec,
        object? value,
        ValueUse use,
        in ValueName what,
        ObjectOwners? owners,
        out long memory
    )
    {
        using var buffer = MessagePackBuffer.Rent();
        memory = Write(buffer, codec, value, use, what, owners);
        return buffer.Bytes.WrittenSpan.ToArray();
    }

    /// <summary>Writes a value that is stored until its receiver reads it.</summary>
    /// <inheritdoc cref="Encode" path="/exception"/>
    public static Payload ToPayload(Codec codec, object? value, in ValueName what, ObjectOwners? owners = null)
    {
        var bytes = Encode(codec, value, ValueUse.Message, what, owners);
        Costs.Text(bytes.Length);
        return new(bytes);
    }

    /// <summary>Writes a value for a projection.</summary>
    /// <param name="known">The <see cref="ValueReader.KnownMembers"/> from reading the value.</param>
    /// <inheritdoc cref="Encode" path="/exception"/>
    public static byte[] ToFeed(Codec codec, object? value, in ValueName what, Dictionary<MemberSet, bool[]> known)
    {
        using var buffer = MessagePackBuffer.Rent();
        Write(buffer, codec, value, ValueUse.Feed, what, owners: null, known);
        return buffer.Bytes.WrittenSpan.ToArray();
    }

    /// <summary>Writes an argument or a result as JSON.</summary>
    /// <inheritdoc cref="Encode" path="/exception"/>
    public static ReadOnlyMemory<byte> ToJson(
        Codec codec,
        object? value,
        in ValueName what,
        ObjectOwners? owners = null,
        SkippedMembers.Check? skipped = null
    )
    {
        using var buffer = MessagePackBuffer.Rent();
        Write(buffer, codec, value, ValueUse.Json, what, owners, skipped: skipped);
        return ConvertToJson(buffer.Bytes.WrittenMemory, dropsLabels: false, what);
    }

    /// <summary>Converts a value that was just encoded, and charges for the bytes that JSON adds.</summary>
    /// <exception cref="OperationRejectedException">The JSON is too large.</exception>
    public static byte[] ConvertToJson(ReadOnlyMemory<byte> encoded, bool dropsLabels, in ValueName what)
    {
        var json = StoredForm.TryToJson(encoded, dropsLabels, ServiceState.MaxBytes)
            ?? throw new OperationRejectedException($"{what} takes more than {ServiceState.MaxBytes} bytes.");
        GrainMeter.ChargeEncoded(Math.Max(0, json.Length - encoded.Length));
        return json;
    }

    /// <inheritdoc cref="ToJson"/>
    public static JsonElement ToElement(Codec codec, object? value, in ValueName what)
    {
        var json = ToJson(codec, value, what);
        Costs.Text(json.Length);
        return JsonElement.Parse(json.Span);
    }

    /// <returns>The <see cref="ValueEncoder.StateMemory"/>.</returns>
    private static long Write(
        MessagePackBuffer buffer,
        Codec codec,
        object? value,
        ValueUse use,
        in ValueName what,
        ObjectOwners? owners,
        Dictionary<MemberSet, bool[]>? known = null,
        SkippedMembers.Check? skipped = null
    )
    {
        var isChecked = ValueEncoder.IsChecked(use);
        owners ??= isChecked && codec.CanShare ? new() : null;
        var encoder = new ValueEncoder(buffer, use, owners, what) { KnownMembers = known, Skipped = skipped };
        try
        {
            codec.WriteObject(ref encoder, value);
            encoder.Finish();
            if (isChecked && encoder.ReadingRunsCode)
                IValueContext.Current?.Reader.Decode(codec, buffer.Bytes.WrittenMemory, use);
            return encoder.StateMemory;
        }
        catch (CodecException loss)
        {
            throw new OperationRejectedException(
                $"{what} cannot be kept: {TypeNames.Describe(codec.Type)}{loss.Path} {loss.Message}"
            );
        }
        finally
        {
            // Reading the state was charged in full. Its longer keys must not keep a state out of the feed.
            if (use == ValueUse.Feed)
                GrainMeter.ChargeLoaded(buffer.Bytes.WrittenCount);
            else if (use != ValueUse.Record)
                GrainMeter.ChargeEncoded(buffer.Bytes.WrittenCount);
        }
    }
}
