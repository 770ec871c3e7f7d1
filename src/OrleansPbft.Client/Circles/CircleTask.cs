namespace OrleansPbft.Client;

/// <summary>
/// A command of <c>pbft grains circle</c>, which the console passes to the application's program. Only that program has the
/// private classes, and the console needs neither Orleans nor a circle's keys.
/// </summary>
[JsonDerivedType(typeof(Keys), nameof(Keys))]
[JsonDerivedType(typeof(Draft), nameof(Draft))]
[JsonDerivedType(typeof(Host), nameof(Host))]
internal abstract record CircleTask(string Folder)
{
    /// <summary>The environment variable that has the task as JSON.</summary>
    public const string Variable = "PBFT_CIRCLE_TASK";

    internal sealed record Keys(string Folder, string Name, bool IsNew) : CircleTask(Folder);

    /// <param name="Renews">The file of the charter in force; null for a new circle.</param>
    internal sealed record Draft(
        string Folder,
        Invitation[] Participants,
        int? Needed,
        string? Renews,
        string[] Removals,
        string Output,
        string[]? ExtraRoles = null
    ) : CircleTask(Folder);

    internal sealed record Invitation(string CardFile, string[] Roles, bool IsGuest);

    /// <param name="Charter">The file of a charter to accept first; null for none.</param>
    internal sealed record Host(
        string Folder,
        string? Charter,
        string? Fingerprint,
        Uri[] Endpoints,
        string? ClientFolder,
        string? KeyFile,
        string? Token,
        TimeSpan Timeout
    ) : CircleTask(Folder);
}

/// <summary>The program's answer, which is the line of its output that begins with <see cref="Prefix"/>.</summary>
/// <param name="Fields">The answer for <c>--json</c>; null if the task has failed.</param>
internal sealed record CircleTaskResult(string[] Lines, Dictionary<string, string>? Fields)
{
    private const string Prefix = "pbft-circle-result ";

    public static CircleTaskResult? TryParse(string line) =>
        line.StartsWith(Prefix, StringComparison.Ordinal)
            ? JsonSerializer.Deserialize<CircleTaskResult>(line[Prefix.Length..])
            : null;

    public string ToLine() => Prefix + JsonSerializer.Serialize(this);
}
