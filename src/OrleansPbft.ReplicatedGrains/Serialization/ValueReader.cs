using System.Text.Json;
using OrleansPbft.Core;

namespace OrleansPbft.ReplicatedGrains;

/// <summary>Makes the references to grains that a value has.</summary>
internal interface IGrainReferenceFactory
{
    /// <summary>Makes a reference that implements <paramref name="contract"/>.</summary>
    /// <exception cref="OperationRejectedException">There is no such grain, or it has another interface.</exception>
    object CreateReference(Type contract, GrainPath grain);
}

/// <summary>Reads values strictly: whatever the type has no place for is an error.</summary>
/// <param name="References">Makes the references to grains.</param>
/// <param name="IsExact">True to refuse a number that the type would round. That is slower.</param>
internal sealed record ValueReader(IGrainReferenceFactory References, bool IsExact = false)
{
    /// <summary>Reads a whole value.</summary>
    /// <param name="codec">The codec of its declared type.</param>
    /// <param name="json">What was written.</param>
    /// <param name="what">Begins the message of a refusal, such as "The result".</param>
    /// <exception cref="OperationRejectedException">It is no value of that type. The message names the member.</exception>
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
