using System.Text;
using System.Text.Json;
using OrleansPbft.Security;

namespace OrleansPbft.Services;

/// <summary>The file that names the program that a silo's operator has checked and installed for an upgrade.</summary>
internal static class NextProgram
{
    /// <summary>Reads the settings that name the build; null if there is no such file.</summary>
    /// <exception cref="InvalidDataException">The file is damaged.</exception>
    public static IReadOnlyDictionary<string, string>? Load(string folder)
    {
        var path = Path.Combine(folder, ConfigFolder.NextProgram);
        try
        {
            return File.Exists(path)
                ? JsonSerializer
                    .Deserialize(File.ReadAllBytes(path), EpochJson.Default.ConfigurationChanges)
                    ?.Values.ToDictionary(static setting => setting.Key, static setting => setting.Value ?? "")
                : null;
        }
        catch (JsonException wrong)
        {
            throw new InvalidDataException($"{path} is damaged. Run 'pbft cluster upgrade check' again.", wrong);
        }
    }

    public static void Save(string folder, IReadOnlyDictionary<string, string> program) =>
        FileSync.Replace(Path.Combine(folder, ConfigFolder.NextProgram), file =>
            file.Write(
                Encoding.UTF8.GetBytes(
                    EpochJson.Indent(ConfigurationChanges.Of(program), EpochJson.Default.ConfigurationChanges)
                )
            )
        );
}
