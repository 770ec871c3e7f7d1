namespace OrleansPbft.ReplicatedGrains;

/// <summary>One part of a key, as <see cref="ValueRange"/> defines it.</summary>
/// <param name="Name">The name of its field; empty if the key is neither a tuple nor a record.</param>
/// <param name="Depth">How often the encoding of the key escapes this part.</param>
/// <param name="End">The terminators that follow the part in that encoding.</param>
internal sealed record KeyPart(string Name, Codec Codec, int Depth, string End);

/// <summary>Knows the parts of one type of <see cref="OrderedKey"/>, and finds the encoded keys of a range.</summary>
internal sealed class KeyLayout
{
    private readonly int _maxChars;

    private KeyLayout(IEnumerable<KeyPart> parts, int maxChars)
    {
        Parts = [.. parts];
        _maxChars = maxChars;
    }

    public KeyPart[] Parts { get; }

    /// <summary>The layout of <see cref="OrderedKey.Encode(object)"/>, for a type that it supports.</summary>
    public static KeyLayout OfCollection(Type key, Codecs codecs) =>
        new(Split(new("", codecs.Of(key), Depth: 0, End: ""), codecs), Row.MaxKeyBytes);

    /// <summary>The layout of a value whose parts are joined as one flat tuple, so that other text can follow.</summary>
    /// <param name="maxChars">The longest part that a query may have.</param>
    public static KeyLayout OfFlattened(Type value, Codecs codecs, int maxChars) =>
        new(
            OfCollection(value, codecs)
                .Parts.Select(static part => part with { Depth = 1, End = OrderedKey.Terminator }),
            maxChars
        );

    /// <summary>Converts the parts of a value to the texts of a <see cref="RangeQuery"/>.</summary>
    /// <exception cref="ArgumentException">A part is null, or its type has no stored order.</exception>
    public static string[] Format(object? value)
    {
        GrainMeter.Charge(GrainPrices.StepsPerLookup);
        if (value is string text)
            GrainMeter.ChargeEncoded(text.Length);

        return value switch
        {
            null => throw new ArgumentNullException(nameof(value), "A range cannot have a part that is null."),
            string part => ServiceState.IsUnicode(part)
                ? [part]
                : throw new ArgumentException("A part of the range is not valid Unicode."),
            IAddressable grain => [$"{GrainInterface.PathOf(grain)}"],
            _ when !OrderedKey.Supports(value.GetType()) => throw new ArgumentException(
                $"A {TypeNames.Describe(value.GetType())} has no stored order. Pass a value of the part's own type."
            ),
            _ when OrderedKey.FieldsOf(value.GetType()) is [_, ..] fields =>
            [
                .. fields.SelectMany(part => Format(part.GetValue(value))),
            ],
            bool flag => [flag ? "true" : "false"],
            _ =>
            [
                $"{ValueWriter.ToElement(Codecs.For(value.GetType().Assembly).Of(value.GetType()), value, "The range")}",
            ],
        };
    }

    /// <param name="hasNulls">True if the parts are encoded with <see cref="OrderedKey.AfterNull"/>.</param>
    /// <exception cref="OperationRejectedException">The query does not fit the number or the types of the parts.</exception>
    public KeyBounds Resolve(RangeQuery query, ValueReader reader, bool hasNulls = false)
    {
        var next = query.Values.Length;
        var used = (query.Prefix ?? query.From ?? query.Before) is null ? next : next + 1;
        if (used > Parts.Length)
            throw new OperationRejectedException(
                $"The range uses {used} parts, but there are only these: {string.Join(", ", Parts.Select(static part => TypeNames.Describe(part.Codec.Type)))}. A prefix or a bound applies to the part after the values."
            );
        if (query.Prefix is not null && Parts[next].Codec.Type != typeof(string))
            throw new OperationRejectedException(
                $"Part {next + 1} is not a string, so it has no prefix. Use a lower and an upper bound."
            );

        var head = string.Concat(query.Values.Select((value, index) => EncodePart(index, value) + Parts[index].End));
        var bounds = new KeyBounds(head, To: null, query.Descending).StartingWith(head);
        if (next == 1 && Parts[0].End is "")
            bounds = bounds.Below(head + '\0'); // without a terminator, longer keys have the same prefix
        if (query.Prefix is { } prefix)
        {
            var start = head + EncodePart(next, prefix);
            bounds = prefix is "" ? bounds.AtLeast(start) : bounds.StartingWith(start); // all texts, but not null
        }

        if (query.From is { } from)
            bounds = bounds.AtLeast(head + EncodePart(next, from));
        if (query.Before is { } before)
            bounds = bounds.Below(head + EncodePart(next, before));
        return bounds;

        string EncodePart(int index, string text) =>
            Encode(index, text, reader) is var part && hasNulls
                ? OrderedKey.Escape(OrderedKey.AfterNull(part), Parts[index].Depth)
                : OrderedKey.Escape(part, Parts[index].Depth);
    }

    private static IEnumerable<KeyPart> Split(KeyPart whole, Codecs codecs)
    {
        var fields = OrderedKey.FieldsOf(whole.Codec.Type);
        var terminator = OrderedKey.Escape(OrderedKey.Terminator, whole.Depth);
        return fields is []
            ? [whole]
            : fields.SelectMany(member =>
            {
                var part = whole with { Name = TypeMember.Normalize(member.Name), Codec = codecs.Of(member.FieldType) };
                // The last field of a long tuple holds further elements of the same tuple.
                var isRest = part.Name == "rest" && TypeNames.IsOfPlatform(whole.Codec.Type);
                var end = member == fields[^1] ? terminator + whole.End : terminator;
                return Split(isRest ? part : part with { Depth = whole.Depth + 1, End = end }, codecs);
            });
    }

    private string Encode(int index, string? text, ValueReader reader)
    {
        var what = $"Part {index + 1} of the range";
        if (text is null || text.Length > _maxChars)
            throw new OperationRejectedException($"{what} must be a string of at most {_maxChars} characters.");

        GrainMeter.Charge(GrainPrices.StepsPerLookup + text.Length);
        var codec = Parts[index].Codec;
        var isQuoted = !codec.Type.IsPrimitive && codec.Type != typeof(decimal) && codec is not IObjectCodec;
        try
        {
            var json = isQuoted ? ServiceJson.Encode(text) : Encoding.UTF8.GetBytes(text);
            var value = (reader with { IsExact = true }).ReadAll(codec, JsonElement.Parse(json), what);
            return OrderedKey.Encode(value);
        }
        catch (OperationRejectedException) when (codec is IEnumCodec choices)
        {
            throw new OperationRejectedException(
                $"{what} is '{JsonEncodedText.Encode(text)}', but {TypeNames.Describe(codec.Type)} has only: {string.Join(", ", choices.Names)}."
            );
        }
        catch (JsonException) // its message may differ between versions of .NET
        {
            throw new OperationRejectedException($"{what} must be of the type {TypeNames.Describe(codec.Type)}.");
        }
    }
}
