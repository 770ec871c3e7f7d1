namespace OrleansPbft.ClientConsole.Clusters;

/// <summary>
/// A folder with one subfolder for each member of a cluster, as 'keys init' creates it. A subfolder holds the member's
/// keys and the cluster file.
/// </summary>
/// <param name="directory">The folder, as the user has named it.</param>
internal sealed class ClusterFolder(DirectoryInfo directory)
{
    /// <summary>The folder to use if the command line names none.</summary>
    public const string DefaultName = "cluster";

    public DirectoryInfo Root => directory;

    public string LaunchFile => Path.Combine(directory.FullName, "launch.json");

    /// <summary>True if there is a member's folder.</summary>
    public bool HasKeys => FoldersWith(ConfigFolder.Member).Any();

    /// <summary>Formats the command line that runs a 'cluster' subcommand on this folder, to show as advice.</summary>
    public string CommandTo(string command) =>
        $"{LaunchCommands.Console} cluster {command}{(directory.ToString() == DefaultName ? "" : $" {ShellWord.OfPath(directory.ToString())}")}";

    /// <summary>Keeps a second console from starting the same silos.</summary>
    /// <exception cref="IOException">Another console is starting them.</exception>
    public IDisposable Lock() =>
        FileLock.TryAcquire(Path.Combine(directory.FullName, "launch.lock"))
        ?? throw new IOException($"Another console is starting the silos of {directory}. Wait until it is done.");

    /// <summary>Finds the members' folders with these names, or all if there are no names.</summary>
    /// <exception cref="UsageException">There is no such member, or none at all.</exception>
    public SiloFolder[] Silos(params string[] names)
    {
        SiloFolder[] all = [.. FoldersWith(ConfigFolder.Member).Select(static path => new SiloFolder(path))];
        if (all is [])
            throw new UsageException(
                $"There is no cluster in {directory}. Name its folder, or make one: {CommandTo("start")}"
            );
        var known = all.Select(static silo => silo.Name).ToArray();
        return names.Except(known).FirstOrDefault() is { } unknown
            ? throw new UsageException(
                $"{directory} has no member {unknown}. Its members are {string.Join(", ", known)}."
            )
            : [.. all.Where(silo => names is [] || names.Contains(silo.Name))];
    }

    /// <summary>
    /// Finds the name of a subfolder with a client key and a cluster file; null if there is none. A client's folder is
    /// preferred to a member's folder.
    /// </summary>
    public string? FindClient() =>
        Path.GetFileName(
            FoldersWith(ConfigFolder.ClientKey)
                .Where(static path => File.Exists(Path.Combine(path, ConfigFolder.Cluster)))
                .MinBy(static path => File.Exists(Path.Combine(path, ConfigFolder.Member)))
        );

    /// <summary>
    /// Reads the newest configuration in any member's folder, which reflects the members added or removed since the
    /// founding.
    /// </summary>
    /// <exception cref="UsageException">No member has a cluster file yet.</exception>
    /// <exception cref="InvalidDataException">A file is damaged, or of another cluster.</exception>
    public ClusterConfiguration ReadConfiguration()
    {
        ClusterFile[] files =
        [
            .. Silos()
                .Select(static silo => Path.Combine(silo.FullName, ConfigFolder.Cluster))
                .Where(File.Exists)
                .DistinctBy(static path => InputFile.ReadText(path, TextKind.Cluster)) // verification is slow, and most of the files are equal
                .Select(ClusterFile.LoadOwn),
        ];
        return files is []
            ? throw new UsageException(
                $"No member in {directory} has a {ConfigFolder.Cluster}. Each founder saves the signed document in its folder."
            )
            : files.Aggregate(static (newest, file) => newest.Newest(file)).Current;
    }

    /// <summary>Gets the replica index of a folder's member; null if the member was removed, or has not been added yet.</summary>
    public static int? ReplicaOf(SiloFolder silo, ClusterConfiguration configuration) =>
        configuration.ReplicaOf(MemberFile.Load(Path.Combine(silo.FullName, ConfigFolder.Member)).Name)?.Index;

    private IEnumerable<string> FoldersWith(string file) =>
        Directory.Exists(directory.FullName)
            ? Directory
                .EnumerateDirectories(directory.FullName)
                .Where(path => File.Exists(Path.Combine(path, file)))
                .Order(StringComparer.Ordinal)
            : [];
}
