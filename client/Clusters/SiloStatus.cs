using System.Text.Json.Nodes;
using OrleansPbft.ClientConsole.Commands;
using OrleansPbft.Cryptography;

namespace OrleansPbft.ClientConsole.Clusters;

/// <summary>What the folder of a member says about its silo.</summary>
/// <param name="Folder">The folder.</param>
/// <param name="Replica">Its replica; null if it is no member now.</param>
/// <param name="IsRunning">True if the silo runs.</param>
/// <param name="Endpoint">The address of its HTTP API; null if the folder does not say.</param>
internal sealed record SiloStatus(SiloFolder Folder, int? Replica, bool IsRunning, string? Endpoint)
{
    private const int UpgradeExitCode = 3;

    /// <summary>True if it has ended because the members have agreed on another program.</summary>
    public bool AwaitsUpgrade => ExitCode == UpgradeExitCode;

    private int? ProcessId { get; } = IsRunning ? Folder.ReadProcessId() : null;

    private int? ExitCode { get; } = IsRunning ? null : Folder.ReadExitCode();

    private string State =>
        (IsRunning, ProcessId, ExitCode) switch
        {
            (true, { } id, _) => $"running, process {id}",
            (true, null, _) => "stopping",
            (false, _, null or 0) => "stopped",
            (false, _, UpgradeExitCode) => $"exited with code {UpgradeExitCode}, for an upgrade",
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
        var width = silos.Max(static silo => silo.Folder.Name.Length);
        return silos.Select(silo =>
            $"{silo.Folder.Name.PadRight(width)}  {silo.Endpoint}  {silo.State}{(silo.Replica is null ? ", not a member" : "")}"
        );
    }

    public JsonNode ToJson() =>
        new JsonObject
        {
            ["name"] = Folder.Name,
            ["replica"] = Replica,
            ["running"] = IsRunning,
            ["pid"] = ProcessId,
            ["exitCode"] = ExitCode,
            ["endpoint"] = Endpoint,
            ["log"] = Folder.LogFile,
        };
}
