using OrleansPbft.ClientConsole.Keys;
using OrleansPbft.Services;

namespace OrleansPbft.Server.Tests.Support;

/// <summary>The folders of four members that serve all clients with the built-in services.</summary>
internal sealed class MemberFolders : IDisposable
{
    private readonly DirectoryInfo _root = Directory.CreateTempSubdirectory("orleanspbft-members-");

    public MemberFolders(IEnumerable<ReplicaAddress>? addresses = null) =>
        FederationGenerator.MakeAll(
            _root,
            [.. addresses ?? Enumerable.Range(7000, 4).Select(static port => new ReplicaAddress("127.0.0.1", port))],
            httpPort: 5080,
            "client",
            static (members, _) =>
                FoundingOptions.Found(
                    members,
                    "KeyValueStore",
                    new() { Cluster = new(4) },
                    clients: null,
                    ClusterConfiguration.BuiltInProgram
                )
        );

    public string this[int replica] => Path.Combine(_root.FullName, $"replica-{replica}");

    public void Dispose() => _root.Delete(recursive: true);
}
