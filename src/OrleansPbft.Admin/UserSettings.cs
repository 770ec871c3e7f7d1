using OrleansPbft.Security;

namespace OrleansPbft.Admin;

/// <summary>Reads settings in the same way for the silo and the console.</summary>
internal static class UserSettings
{
    /// <summary>Reads an appsettings.json. A missing file has no settings.</summary>
    /// <param name="addJson"><c>AddJsonStream</c>, whose package this project does not have.</param>
    /// <exception cref="InvalidDataException">The file is malformed. The message names it, and the place.</exception>
    public static IConfigurationRoot Load(
        string path,
        Func<IConfigurationBuilder, Stream, IConfigurationBuilder> addJson
    )
    {
        var json = File.Exists(path) ? InputFile.ReadText(path, TextKind.Settings) : "{}";
        try
        {
            return addJson(new ConfigurationBuilder(), new MemoryStream(Encoding.UTF8.GetBytes(json))).Build();
        }
        catch (Exception wrong) when (wrong is JsonException or FormatException or InvalidOperationException)
        {
            throw new InvalidDataException($"{path} has no valid settings. {wrong.Message}", wrong);
        }
    }

    /// <summary>
    /// Gets a setting from the last source in which it is not empty; null if there is none. A deployment's template
    /// leaves an unset variable empty, which is no choice.
    /// </summary>
    public static string? ValueOf(IConfiguration configuration, string key) =>
        ((configuration as IConfigurationRoot)?.Providers ?? [])
            .Select(source => source.TryGet(key, out var value) ? value : null)
            .Append(configuration[key])
            .LastOrDefault(static value => value is { Length: > 0 });
}
