using Microsoft.AspNetCore.Server.Kestrel.Core;

namespace OrleansPbft.Server;

/// <summary>
/// Divides up the process's limit on open files, so that connections cannot use the file descriptors that the replicas'
/// journals and databases need.
/// </summary>
/// <param name="Journals">How many journals the process keeps.</param>
internal sealed record OpenFileBudget(long Limit, int Journals, int Replicas)
{
    /// <summary>The limit on open files that docs/guides/deployment.md recommends.</summary>
    public const int AdvisedLimit = 65_536;

    private const int RuntimeFiles = 480; // each loaded assembly takes two file descriptors
    private const int FilesPerJournal = 256 + 32; // RocksDB's SST files, its other files, and journal segments
    private const int FilesPerPeer = 10;
    private const int MinConnections = 16;
    private const string LimitsFile = "/proc/self/limits";
    private const string LimitName = "Max open files";

    /// <summary>
    /// Returns how many connections each address may accept, and logs a warning if that is fewer than wanted. The limit
    /// on open files is known only on Linux.
    /// </summary>
    /// <param name="wanted">How many connections the settings allow at each address.</param>
    /// <param name="addresses">At how many addresses without TLS the silo serves its operator.</param>
    public static int Fit(KestrelServerOptions kestrel, int wanted, int addresses)
    {
        if (
            !File.Exists(LimitsFile)
            || ParseLimit(InputFile.ReadText(LimitsFile, TextKind.Note).Split('\n')) is not { } limit
        )
            return wanted;
        var services = kestrel.ApplicationServices;
        if (services.GetService<EndpointSettings>() is { Problems: [_, ..] })
            return wanted; // the silo will not start, and is about to list all of its problems
        var silo = services.GetRequiredService<SiloServices>();
        var cluster = silo.Cluster;
        var hasJournals = silo.Options.Value.HasJournals;
        var budget = new OpenFileBudget(
            limit,
            Journals: hasJournals ? Math.Max(1, cluster.Hosted.Length) : 0,
            cluster.Options.Cluster.Replicas
        );
        var fitted = (int)Math.Min(wanted, budget.ConnectionsAtEach(addresses));
        if (fitted < wanted)
            services.GetRequiredService<ILogger<OpenFileBudget>>().FewOpenFiles(limit, fitted, wanted, AdvisedLimit);
        return fitted;
    }

    /// <summary>
    /// Reads the soft limit on open files, which .NET has already raised to the hard limit. Returns null if there is no
    /// limit.
    /// </summary>
    public static long? ParseLimit(IEnumerable<string> lines) =>
        lines.FirstOrDefault(static line => line.StartsWith(LimitName, StringComparison.Ordinal)) is { } found
        && long.TryParse(
            found[LimitName.Length..].TrimStart().Split(' ')[0],
            CultureInfo.InvariantCulture,
            out var soft
        )
            ? soft
            : null;

    /// <summary>
    /// Returns how many connections fit at each address. The web server for metrics and health probes gets a quarter of
    /// the spare file descriptors. The rest is divided equally among the operator's addresses, the TLS address for
    /// peers and clients, and pending TLS handshakes.
    /// </summary>
    public long ConnectionsAtEach(int addresses)
    {
        var left = Limit - RuntimeFiles - (Journals * FilesPerJournal) - (Replicas * FilesPerPeer);
        return Math.Max(MinConnections, left * 3 / 4 / (Math.Max(1, addresses) + 2));
    }
}
