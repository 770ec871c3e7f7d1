using System.Runtime.InteropServices;
using System.Text.Json;
using OrleansPbft.ReplicatedGrains.CompilerServices;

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
    /// <summary>True to skip the members that a type lacks.</summary>
    public bool SkipsUnknown { get; init; }

    /// <summary>For the arguments of a client, that client. They can have only its own observers.</summary>
    public ClientId? Signer { get; init; }

    /// <summary>Reads a whole value.</summary>
    /// <exception cref="OperationRejectedException">It is not a value of that type.</exception>
    public object? ReadAll(Codec codec, ReadOnlySpan<byte> json, in ValueName what)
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

    /// <inheritdoc cref="ReadAll(Codec, ReadOnlySpan{byte}, in ValueName)"/>
    public object? ReadAll(Codec codec, JsonElement json, in ValueName what) =>
        ReadAll(codec, JsonMarshal.GetRawUtf8Value(json), what);

    /// <summary>Copies an argument or a result, unless nothing can change it.</summary>
    /// <exception cref="OperationRejectedException">It is too large, or cannot be kept.</exception>
    public object? Copy(Codec codec, object? value, in ValueName what)
    {
        if (value is null || codec.CanShare(value))
            return value;
        var json = ValueWriter.ToBytes(codec, value, what);
        Costs.Text(json.Length);
        return ReadAll(codec, json.Span, what);
    }

    /// <summary>Reads a text that is one value.</summary>
    /// <exception cref="JsonException">It is not JSON.</exception>
    public object? Read(Codec codec, ReadOnlySpan<byte> text, string step)
    {
        var json = new Utf8JsonReader(text);
        json.Read();
        var value = Read(codec, ref json, step);
        json.Read(); // it throws if more follows
        return value;
    }

    /// <summary>Reads a member or an element.</summary>
    /// <inheritdoc cref="Codec.Read" path="/param"/>
    public object? Read(Codec codec, ref Utf8JsonReader json, string step)
    {
        try
        {
            GrainMeter.Allocate(Codec.TokenBytes + (json.TokenType == JsonTokenType.Null ? 0 : codec.Bytes));
            if (json.TokenType != JsonTokenType.Null)
                return codec.Read(this, ref json);
            return codec.Type.IsValueType && codec is not NullableCodec ? throw new CodecException("is null.") : null;
        }
        catch (CodecException mismatch) when (mismatch.Prepend(step))
        {
            throw;
        }
    }

    /// <summary>Reads a string or a name, whose escapes may stand for half a surrogate pair.</summary>
    public static string Text(ref Utf8JsonReader json)
    {
        try
        {
            return json.GetString()!;
        }
        catch (InvalidOperationException)
        {
            throw new CodecException("is not valid Unicode.");
        }
    }
}
