namespace OrleansPbft.Client;

/// <summary>
/// The tokens that a running silo has made for the programs of its own account, in a private file that it keeps locked.
/// </summary>
/// <remarks>
/// Another account may listen at the silo's port once the silo has ended, or at the same port of another loopback
/// address. So a token goes only to an address in the file, and only while the lock is held. This type is not a record,
/// because a record's <c>ToString</c> would print the tokens.
/// </remarks>
/// <param name="operatorToken">Null if the operators have tokens of their own, or need none.</param>
/// <param name="clientToken">Reaches only the client port. Null in a federation, and if that port is open.</param>
internal sealed class LocalTokens(string? operatorToken, string? clientToken, IPEndPoint[] addresses)
{
    // Machines can share a home directory, but not their loopback addresses. So a file's name says where its silo runs:
    // by an id that survives a change of the host's name, and by that name, which is all that 1.0.0 writes and reads.
    // A Mac changes its name with its network.
    private static readonly string MachineId = OperatingSystem.IsLinux() ? IdentifyLinux() : "";

    private static string Extension => OperatingSystem.IsMacOS() ? ".token" : $".{Environment.MachineName}.token";

    /// <summary>The folder with the files of this account's silos; null if the account has no home directory.</summary>
    public static string? Folder => StateFolder.PathOf("tokens", Environment.GetEnvironmentVariable);

    /// <summary>A sentence for the error of a program that has found no token.</summary>
    public static string WhereSearched =>
        Folder is { } folder
            ? $"No token of a running silo at that address is in {folder}, which XDG_STATE_HOME or the home directory selects."
            : "This account has no home directory in which to find the token of its own silo.";

    public string? Operator => operatorToken;

    public string? Client => clientToken;

    private IPEndPoint[] Addresses => addresses;

    /// <summary>Lists the loopback addresses at which nobody else can listen while a server listens at a URL.</summary>
    public static IPEndPoint[] LoopbackOf(Uri url)
    {
        IPAddress[] found =
            url.Scheme != Uri.UriSchemeHttp ? []
            : url.Host is "localhost" or "[::]" ? [IPAddress.Loopback, IPAddress.IPv6Loopback]
            : url.Host is "0.0.0.0" ? [IPAddress.Loopback]
            : IPAddress.TryParse(url.Host, out var ip) && IPAddress.IsLoopback(ip) ? [ip]
            : [];
        return Array.ConvertAll(found, address => new IPEndPoint(address, url.Port));
    }

    /// <summary>Finds the tokens of the silo that this account runs at an endpoint; null if it runs none there.</summary>
    /// <param name="endpoint">Becomes the only address that may get the tokens. <c>localhost</c> stands for two.</param>
    public static LocalTokens? Find(ref Uri endpoint, string? folder)
    {
        if (LoopbackOf(endpoint) is not [_, ..] wanted)
            return null;
        foreach (var tokens in FilesIn(folder).Select(TryRead).OfType<LocalTokens>())
        {
            if (wanted.Intersect(tokens.Addresses).FirstOrDefault() is not { } address)
                continue;
            endpoint = new UriBuilder(endpoint) { Host = $"{address.Address}" }.Uri;
            return tokens;
        }

        return null;
    }

    /// <summary>Offers the tokens until the result is disposed of, and deletes the files of killed silos.</summary>
    /// <exception cref="IOException">The folder cannot be written.</exception>
    /// <exception cref="UnauthorizedAccessException">The folder cannot be written.</exception>
    public IDisposable Publish(string folder)
    {
        PrivateFiles.CreateDirectory(folder);
        foreach (var stale in FilesIn(folder).Where(static file => TryRead(file) is null))
            FileSharing.Retry(() => File.Delete(stale));
        var path = Path.Combine(folder, $"{Guid.CreateVersion7():N}{MachineId}{Extension}");
        return new Publication(
            path,
            FileLock.CreateHeld(path, $"{Operator}\n{Client}\n{string.Join<IPEndPoint>(' ', addresses)}")
        );
    }

    /// <summary>Lists the newest file first, because a silo's successor may listen before the silo has ended.</summary>
    private static IEnumerable<string> FilesIn(string? folder) =>
        Directory.Exists(folder)
            ? Directory
                .EnumerateFiles(folder, "*.token", new EnumerationOptions())
                .Where(static path => IsOfThisMachine(Path.GetFileName(path)))
                .OrderDescending(StringComparer.Ordinal)
            : [];

    private static bool IsOfThisMachine(string name) =>
        name.EndsWith(Extension, StringComparison.Ordinal)
        || (MachineId.Length > 0 && name.Contains(MachineId, StringComparison.Ordinal));

    /// <summary>Identifies the machine and the network namespace, because containers have loopback addresses of their own.</summary>
    /// <returns>A part of a file's name; empty if the system does not tell.</returns>
    private static string IdentifyLinux()
    {
        try
        {
            var machine = ((string[])["/etc/machine-id", "/proc/sys/kernel/random/boot_id"])
                .Where(File.Exists)
                .Select(static path => InputFile.ReadText(path, TextKind.Note).Trim())
                .FirstOrDefault(static id => id.Length >= 32);
            return machine is not null && new FileInfo("/proc/self/ns/net").LinkTarget is { } network
                ? $".{Digest.Of(Encoding.UTF8.GetBytes($"OrleansPbft tokens {machine} {network}")).ToHex()[..16]}"
                : "";
        }
        catch (Exception failure) when (failure is IOException or UnauthorizedAccessException or InvalidDataException)
        {
            return ""; // a sandbox hides these files, so only the host's name counts
        }
    }

    private static LocalTokens? TryRead(string path)
    {
        try
        {
            return FileLock.ReadIfHeld(path)?.Split('\n') is [var first, var second, var addresses, ..]
                ? new(
                    first is "" ? null : first,
                    second is "" ? null : second,
                    Array.ConvertAll(addresses.Split(' '), IPEndPoint.Parse)
                )
                : null;
        }
        catch (Exception failure) when (failure is IOException or UnauthorizedAccessException)
        {
            return null; // its silo has just ended, or belongs to another account
        }
    }

    private sealed class Publication(string path, IDisposable held) : IDisposable
    {
        public void Dispose()
        {
            held.Dispose();
            if (File.Exists(path))
                FileSharing.Retry(() => File.Delete(path));
        }
    }
}
