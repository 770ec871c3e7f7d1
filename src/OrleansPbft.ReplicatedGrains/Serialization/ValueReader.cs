using System.Text.Json;

namespace OrleansPbft.ReplicatedGrains;

internal interface IGrainReferenceFactory
{
    /// <summary>Makes a reference that implements <paramref name="contract"/>.</summary>
    /// <exception cref="OperationRejectedException">There is no such grain, or it has another interface.</exception>
    object CreateReference(Type contract, GrainPath grain);
}

/// <summary>Reads values strictly: a member that the type lacks is an error.</summary>
/// <param name="IsExact">True to refuse a number that the type would round. That is slower.</param>
internal sealed record ValueReader(IGrainReferenceFactory References, bool IsExact = false)
{
    /// <summary>Reads a whole value.</summary>
    /// <param name="what">Begins the message of a refusal, such as "The result".</param>
    /// <exception cref="OperationRejectedException">It is not a value of that type.</exception>
    public object? ReadAll(Codec codec, JsonElement json, string what)
    {
        try
        {
            return Read(codec, json, step: "");
        }
        catch (CodecException mismatch)
        {
            throw new OperationRejectedException($"{what} cannot be read: ${mismatch.Path} {mismatch.Message}");
        }
    }

    public object? ReadAll(Codec codec, ReadOnlyMemory<byte> json, string what) =>
        ReadAll(codec, JsonElement.Parse(json.Span), what);

    /// <summary>Reads a member or an element.</summary>
    public object? Read(Codec codec, JsonElement json, string step)
    {
        try
        {
            GrainMeter.Allocate(Codec.TokenBytes + (json.ValueKind == JsonValueKind.Null ? 0 : codec.Bytes));
            if (json.ValueKind != JsonValueKind.Null)
                return codec.Read(this, json);
            return codec.Type.IsValueType && codec is not NullableCodec ? throw new CodecException("is null.") : null;
        }
        catch (CodecException mismatch) when (mismatch.Prepend(step))
        {
            throw;
        }
    }

    /// <summary>Reads a string or a name, whose escapes may stand for half a surrogate pair.</summary>
    public static string Text<T>(T source, Func<T, string?> read)
    {
        try
        {
            return read(source)!;
        }
        catch (InvalidOperationException)
        {
            throw new CodecException("is not valid Unicode.");
        }
    }
}
