namespace OrleansPbft;

/// <summary>
/// The primary key of a replicated grain, for the methods that read a grain's data without calling the grain. A string,
/// a <see cref="long"/> and a <see cref="Guid"/> convert implicitly.
/// </summary>
/// <remarks>
/// A string may also be the text of another kind of key, as it appears in a page of keys. In that text, the extension
/// of a compound key follows a plus sign: <c>42+savings</c>. In JSON, a key is a string with that text.
/// </remarks>
[JsonConverter(typeof(Converter))]
public readonly record struct GrainKey
{
    internal const string NoChar =
        "A char would select the grain whose key is its number, such as 65 for 'A'. Pass a string.";

    private readonly string? _text;

    /// <summary>Creates a string key.</summary>
    /// <exception cref="ArgumentNullException"><paramref name="key"/> is null.</exception>
    public GrainKey(string key) => _text = key ?? throw new ArgumentNullException(nameof(key));

    /// <summary>Creates an integer key, or with an extension a compound key. A blank extension is ignored.</summary>
    public GrainKey(long key, string? extension = null)
        : this(GrainInterface.FormatKey(key, extension)) { }

    /// <summary>Does not compile. It keeps C# from taking the character for an integer key.</summary>
    /// <exception cref="NotSupportedException">Always.</exception>
    [Obsolete(NoChar, error: true)]
    public GrainKey(char key, string? extension = null) => throw new NotSupportedException(NoChar);

    /// <summary>Creates a Guid key, or with an extension a compound key. A blank extension is ignored.</summary>
    public GrainKey(Guid key, string? extension = null)
        : this(GrainInterface.FormatKey(key, extension)) { }

    internal string Text => _text ?? throw new InvalidOperationException("The default GrainKey identifies no grain.");

    /// <inheritdoc cref="GrainKey(string)"/>
    public static implicit operator GrainKey(string key) => new(key);

    /// <summary>Creates an optional string key, which is null if the string is null.</summary>
    public static implicit operator GrainKey?(string? key) => key is null ? default(GrainKey?) : new GrainKey(key);

    /// <summary>Creates an integer key.</summary>
    public static implicit operator GrainKey(long key) => new(key);

    /// <inheritdoc cref="GrainKey(char, string?)"/>
    [Obsolete(NoChar, error: true)]
    public static implicit operator GrainKey(char key) => new(key);

    /// <summary>Creates a Guid key.</summary>
    public static implicit operator GrainKey(Guid key) => new(key);

    /// <summary>Returns the key's text, as it appears in a page of keys.</summary>
    public override string ToString() => _text ?? "";

    internal sealed class Converter : JsonConverter<GrainKey>
    {
        public override GrainKey Read(ref Utf8JsonReader reader, Type typeToConvert, JsonSerializerOptions options) =>
            new(reader.GetString() ?? throw new JsonException());

        public override void Write(Utf8JsonWriter writer, GrainKey value, JsonSerializerOptions options) =>
            writer.WriteStringValue(value.Text);

        public override GrainKey ReadAsPropertyName(
            ref Utf8JsonReader reader,
            Type typeToConvert,
            JsonSerializerOptions options
        ) => Read(ref reader, typeToConvert, options);

        public override void WriteAsPropertyName(
            Utf8JsonWriter writer,
            GrainKey value,
            JsonSerializerOptions options
        ) => writer.WritePropertyName(value.Text);
    }
}
