namespace OrleansPbft.Client;

/// <summary>An argument of a <see cref="GrainCall"/>. Either all arguments of a call have names, or none has.</summary>
/// <param name="Name">The name of its parameter; null for a positional argument.</param>
/// <param name="Json">One well-formed JSON value, which is copied into the call unchanged.</param>
internal readonly record struct GrainArgument(string? Name, ReadOnlyMemory<byte> Json)
{
    public static implicit operator GrainArgument(JsonElement value) => Of(name: null, value);

    public static GrainArgument Of(string? name, JsonElement value) =>
        new(name, JsonMarshal.GetRawUtf8Value(value).ToArray());
}
