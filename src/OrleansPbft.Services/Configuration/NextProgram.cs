namespace OrleansPbft.Services;

/// <summary>The file that names the program that a silo's operator has checked and installed for an upgrade.</summary>
/// <remarks>It also names the removals to which the operator has consented.</remarks>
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
                    .Deserialize(InputFile.ReadText(path, TextKind.Settings), EpochJson.Default.ConfigurationChanges)
                    ?.Values.ToDictionary(static setting => setting.Key, static setting => setting.Value ?? "")
                : null;
        }
        catch (JsonException wrong)
        {
            throw new InvalidDataException($"{path} is damaged. Run 'pbft cluster upgrade check' again.", wrong);
        }
    }

    /// <summary>Adds the settings that approve removals to those of a program.</summary>
    public static Dictionary<string, string> WithRemovals(
        IReadOnlyDictionary<string, string> program,
        IEnumerable<string> removals
    ) =>
        program
            .Concat(removals.Select(name => KeyValuePair.Create(Setting.Removal + name, ApprovalFor(program))))
            .ToDictionary();

    /// <summary>The value of a removal's setting. It names the program, so each upgrade's proposal shows all its removals.</summary>
    public static string ApprovalFor(IReadOnlyDictionary<string, string> program) =>
        $"for {ConfigurationChanges.Of(program).Digest.ToHex()[..8]}";

    /// <summary>Finds a removal or a choice of a checked build that an upgrade to that build must name, and does not; null for none.</summary>
    public static string? FindOmitted(IReadOnlyDictionary<string, string> checkedBuild, ClusterConfiguration next) =>
        next.DescribeDifference(checkedBuild) is not null
            ? null
            : checkedBuild
                .Where(setting =>
                    Setting.IsRemoval(setting.Key) && next.Settings.GetValueOrDefault(setting.Key) != setting.Value
                )
                .Select(static setting => setting.Key[Setting.Removal.Length..])
                .FirstOrDefault(static name => Removal.BlocksCalls(name) || PastChoice.IsChoice(name));

    public static void Save(string folder, IReadOnlyDictionary<string, string> program) =>
        FileSync.ReplacePublic(Path.Combine(folder, ConfigFolder.NextProgram), file =>
            file.Write(
                Encoding.UTF8.GetBytes(
                    EpochJson.Indent(ConfigurationChanges.Of(program), EpochJson.Default.ConfigurationChanges)
                )
            )
        );
}
