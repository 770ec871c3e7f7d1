namespace OrleansPbft.ClientConsole.Clusters;

/// <summary>Reads and writes JSON files that people may edit. Comments are allowed, and unknown properties are refused.</summary>
internal static class SettingsFile
{
    private static readonly JsonSerializerOptions Format = new(ConsoleJson.Indented)
    {
        ReadCommentHandling = JsonCommentHandling.Skip,
        RespectNullableAnnotations = true,
        RespectRequiredConstructorParameters = true,
        UnmappedMemberHandling = JsonUnmappedMemberHandling.Disallow,
    };

    /// <summary>Reads the file; null if there is none.</summary>
    /// <exception cref="InvalidDataException">The file is malformed.</exception>
    public static T? Load<T>(string path)
        where T : class
    {
        try
        {
            return File.Exists(path)
                ? JsonSerializer.Deserialize<T>(InputFile.ReadText(path, TextKind.Settings), Format)
                : null;
        }
        catch (JsonException damaged)
        {
            throw new InvalidDataException($"{path} cannot be read. Correct or delete it. {damaged.Message}", damaged);
        }
    }

    public static void Save<T>(string path, T settings) =>
        FileSync.Replace(path, file => JsonSerializer.Serialize(file, settings, Format));
}
