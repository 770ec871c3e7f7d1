using OrleansPbft.ClientConsole.Commands;

namespace OrleansPbft.ClientConsole.Clusters;

/// <summary>The status of a member's silo, as read from its folder.</summary>
/// <param name="Replica">The index of the member's replica; null if the member is not in the current configuration.</param>
/// <param name="Endpoint">The address of the silo's HTTP API; null if the folder does not specify one.</param>
internal sealed record SiloStatus(
    [property: JsonIgnore] SiloFolder Folder,
    int? Replica,
    [property: JsonPropertyName("running")] bool IsRunning,
    string? Endpoint
)
{
    /// <summary>True if the silo has exited because the members have agreed to upgrade to another build.</summary>
    [JsonIgnore]
    public bool AwaitsUpgrade => ExitCode == SiloExitCode.Upgrade;

    /// <summary>True if the silo runs no replica, because its build is not the one that the members have agreed on.</summary>
    [JsonIgnore]
    public bool HasOtherProgram { get; } =
        IsRunning
        && Folder.ReadWhyNoReplica()?.Contains("another program than the agreed one", StringComparison.Ordinal) == true
        && !Folder.HasAnnouncedUpgrade();

    public string Name => Folder.Name;

    public string Log => Folder.LogFile;

    [JsonPropertyName("pid")]
    public int? ProcessId { get; } = IsRunning ? Folder.ReadProcessId() : null;

    public int? ExitCode { get; } = IsRunning ? null : Folder.ReadExitCode();

    private string State =>
        (IsRunning, ProcessId, ExitCode) switch
        {
            (true, { } id, _) when HasOtherProgram => $"running another program than the agreed one, process {id}",
            (true, _, _) when Folder.HasAnnouncedUpgrade() => "stopping",
            (true, { } id, _) => $"running, process {id}",
            (true, null, _) => "stopping",
            (false, _, null or 0) => "stopped",
            (false, _, SiloExitCode.Upgrade) => $"exited with code {SiloExitCode.Upgrade}, for an upgrade",
            (false, _, { } code) => $"exited with code {code}",
        };

    /// <summary>Reads all silos of a cluster, in the order of their replicas.</summary>
    public static SiloStatus[] ReadAll(ClusterFolder cluster, ClusterConfiguration configuration) =>
        [
            .. cluster
                .Silos()
                .Select(silo => new SiloStatus(
                    silo,
                    ClusterFolder.ReplicaOf(silo, configuration),
                    silo.IsRunning,
                    MemberOptions.EndpointIn(silo.FullName)?.GetLeftPart(UriPartial.Authority)
                ))
                .OrderBy(static silo => silo.Replica ?? int.MaxValue),
        ];

    /// <summary>Describes each silo in a line, with aligned columns.</summary>
    public static IEnumerable<string> LinesOf(SiloStatus[] silos)
    {
        var width = silos.Max(static silo => silo.Name.Length);
        return silos.Select(silo =>
            $"{silo.Name.PadRight(width)}  {silo.Endpoint}  {silo.State}{(silo.Replica is null ? ", not a member" : "")}"
        );
    }
}
