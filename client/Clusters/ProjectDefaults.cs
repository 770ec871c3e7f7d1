namespace OrleansPbft.ClientConsole.Clusters;

/// <summary>
/// The file cluster-defaults.json beside a silo's project. 'cluster start --project' founds a new cluster with these
/// values, unless its command line has others.
/// </summary>
/// <param name="Orleans">
/// The default of --orleans, which joins the silos into one Orleans cluster instead of running them independently.
/// </param>
/// <param name="RoleAuthorityKey">
/// The key file of the role authority, the client that assigns roles to other clients. The file is created if it is
/// missing.
/// </param>
/// <param name="Options">
/// Values of --option, such as LedgerMiB=256. Values on the command line override these values.
/// </param>
internal sealed record ProjectDefaults(bool Orleans = false, string? RoleAuthorityKey = null, string[]? Options = null)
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
        return defaults.RoleAuthorityKey is { } key
            ? defaults with
            {
                RoleAuthorityKey = Path.GetFullPath(key, folder),
            }
            : defaults;
    }
}
