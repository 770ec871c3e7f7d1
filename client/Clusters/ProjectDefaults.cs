namespace OrleansPbft.ClientConsole.Clusters;

/// <summary>
/// The file cluster-defaults.json beside a silo's project. 'cluster start --project' founds a new cluster with these
/// values, unless its command line overrides them.
/// </summary>
/// <param name="Orleans">
/// The default of --orleans, which joins the silos into one Orleans cluster instead of running them independently.
/// </param>
/// <param name="Domains">The default of --role-authority.</param>
/// <param name="Options">Values of --option, such as LedgerMiB=256. Values on the command line override these values.</param>
internal sealed record ProjectDefaults(bool Orleans = false, DomainDefaults[]? Domains = null, string[]? Options = null)
{
    public const string FileName = "cluster-defaults.json";

    /// <summary>Reads the file of a project, if there is one. A path in it is relative to the file.</summary>
    /// <param name="project">The project's file or folder; null if there is no project.</param>
    /// <exception cref="InvalidDataException">The file is malformed.</exception>
    public static ProjectDefaults Load(FileSystemInfo? project)
    {
        var folder = project is FileInfo file ? file.DirectoryName : project?.FullName;
        if (folder is null || SettingsFile.Load<ProjectDefaults>(Path.Combine(folder, FileName)) is not { } defaults)
            return new();
        if (defaults.Domains?.Any(static domain => string.IsNullOrEmpty(domain?.KeyFile)) == true)
            throw new InvalidDataException($"Each domain in {FileName} needs a name and a keyFile.");
        return defaults with
        {
            Domains = Array.ConvertAll(defaults.Domains ?? [], domain =>
                domain with
                {
                    KeyFile = TypedPath.FindProblem($"A keyFile in {FileName}", domain.KeyFile) is { } problem
                        ? throw new InvalidDataException(problem)
                        : Path.GetFullPath(domain.KeyFile, folder),
                }
            ),
        };
    }

    /// <summary>Creates the domains' key files if they are missing, and returns the values of --role-authority.</summary>
    public string[] CreateAuthorities() => Array.ConvertAll(Domains ?? [], static domain =>
        {
            using var key = KeyFile.LoadOrCreate(domain.KeyFile);
            return $"domain={domain.Name} keys={key.ClientId} roles={string.Join(',', domain.Roles ?? [])}";
        });
}

/// <param name="KeyFile">The key of the domain's role authority.</param>
internal sealed record DomainDefaults(string Name, string KeyFile, string[]? Roles = null);
