namespace OrleansPbft;

/// <summary>Names an uploaded file, and fixes its content. It has no key, and grains can store it (see <c>pbft docs secrets files</c>).</summary>
/// <remarks>In JSON it is the string of <see cref="ToString"/>.</remarks>
[JsonConverter(typeof(FileReferenceJson))]
public sealed record FileReference
{
    /// <summary>The size limit of a file: 256 MiB.</summary>
    public const long MaxLength = 256 << 20;

    internal static readonly string TooLarge =
        $"A file may have at most {MaxLength >> 20} MiB. Compress it, or split it into several files.";

    internal const string Form = "The reference of a file is the text that its upload has returned: ID-LENGTH-DIGEST.";

    internal FileReference(string id, long length, string digest) => (Id, Length, Digest) = (id, length, digest);

    /// <summary>The size of the file's content, in bytes.</summary>
    public long Length { get; }

    internal string Id { get; }

    internal string Digest { get; }

    /// <summary>Reads what <see cref="ToString"/> writes.</summary>
    /// <returns>The reference.</returns>
    /// <exception cref="FormatException">The text is anything else.</exception>
    public static FileReference Parse(string text) =>
        TryParse(text, out var file) ? file : throw new FormatException(Form);

    /// <inheritdoc cref="Parse" path="/summary"/>
    /// <returns>False if the text is anything else.</returns>
    public static bool TryParse([NotNullWhen(true)] string? text, [NotNullWhen(true)] out FileReference? file)
    {
        file =
            text is { Length: < 128 }
            && text.Split('-') is [{ Length: 32 } id, var digits, { Length: 64 } digest]
            && (id + digest).All(char.IsAsciiHexDigitLower)
            && long.TryParse(digits, NumberStyles.None, CultureInfo.InvariantCulture, out var length)
            && length <= MaxLength
            && new FileReference(id, length, digest) is var parsed
            && parsed.ToString() == text
                ? parsed
                : null;
        return file is not null;
    }

    /// <summary>Formats the reference so that <see cref="Parse"/> can read it.</summary>
    /// <returns>The file's id, length and digest, with hyphens between them.</returns>
    public override string ToString() => string.Create(CultureInfo.InvariantCulture, $"{Id}-{Length}-{Digest}");

    internal sealed class FileReferenceJson : JsonConverter<FileReference>
    {
        public override FileReference Read(
            ref Utf8JsonReader reader,
            Type typeToConvert,
            JsonSerializerOptions options
        ) => TryParse(reader.GetString(), out var file) ? file : throw new JsonException(Form);

        public override void Write(Utf8JsonWriter writer, FileReference value, JsonSerializerOptions options) =>
            writer.WriteStringValue(value.ToString());
    }
}
