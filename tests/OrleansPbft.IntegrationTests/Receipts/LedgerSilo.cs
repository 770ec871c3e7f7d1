using System.Text;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Options;
using OrleansPbft.ClientConsole.Tests.Support;
using OrleansPbft.Security;
using OrleansPbft.Server;
using OrleansPbft.Server.Tests.Support;
using OrleansPbft.Services;
using OrleansPbft.Tests;

namespace OrleansPbft.Receipts.Tests;

/// <summary>A <see cref="TestSilo"/> with a ledger, and what tests of receipts need: a client and a folder.</summary>
public class LedgerSilo : IAsyncLifetime
{
    private readonly DirectoryInfo _folder = Directory.CreateTempSubdirectory("orleanspbft-ledger-");
    private TestSilo _silo = null!;

    public string Address => _silo.Address;

    public PbftClient Client { get; private set; } = null!;

    public KeyValueClient Store => new(Client);

    public IGrainFactory Grains => _silo.Grains;

    /// <summary>The file that a verifier trusts.</summary>
    public string ClusterFile => Path.Combine(_folder.FullName, ConfigFolder.Cluster);

    /// <summary>The file with the role authority's key.</summary>
    public string AuthorityKey => Path.Combine(_folder.FullName, "authority.pem");

    internal IReadOnlyList<Node.ReplicaHost> Replicas => _silo.Services.GetRequiredService<Server.SiloNodes>().All;

    /// <summary>The console's options for this silo.</summary>
    internal string[] ConsoleOptions =>
        ["--endpoint", Address, "--timeout", "50", .. ClientKey is { } key ? (string[])["--key", key] : []];

    /// <summary>The key file of <see cref="Client"/> and of the console; null if each client makes a key of its own.</summary>
    protected virtual string? ClientKey => null;

    private static CancellationToken Cancelled => TestContext.Current.CancellationToken;

    /// <param name="ledgerMiB">The retention.</param>
    /// <param name="keys">
    /// Names the replicas' keys. Two silos with the same keys look to a verifier like one cluster that has forked.
    /// </param>
    public static async Task<LedgerSilo> StartAsync(int ledgerMiB = 64, string keys = "own")
    {
        var silo = new LedgerSilo();
        await silo.InitializeAsync(ledgerMiB, keys);
        return silo;
    }

    public ValueTask InitializeAsync() => new(InitializeAsync(ledgerMiB: 64, keys: "own"));

    /// <summary>A path at which there is nothing yet.</summary>
    public string NewPath() => Path.Combine(_folder.FullName, Path.GetRandomFileName());

    public Task SetFaultAsync(int replica, string? mode) => Grains.GetGrain<IReplicaGrain>(replica).SetFault(mode);

    /// <summary>Writes a key, and returns the index of that entry.</summary>
    public async Task<long> PutAsync(string key, string value) =>
        (await Store.PutAsync(key, Encoding.UTF8.GetBytes(value), cancellationToken: Cancelled)).LedgerIndex!.Value;

    /// <summary>Writes the key "filler" many times, and returns the index of the last entry.</summary>
    public async Task<long> FillAsync(int entries, int valueBytes = 1)
    {
        ReadOnlyMemory<byte> put = KeyValueOperation.Put("filler", new byte[valueBytes]);
        var last = -1L;
        foreach (var bundle in Enumerable.Repeat(put, entries).Chunk(200_000 / (valueBytes + 200)))
            last = (await Client.SubmitAsync(bundle, Cancelled)).Results[^1].LedgerIndex!.Value;
        return last;
    }

    /// <summary>Verifies a receipt from its text, as an outsider does.</summary>
    public async Task<VerifiedReceipt> VerifyAsync(string text) =>
        Receipt.Verify(text, await ClusterInfo.LoadAsync(ClusterFile, Cancelled));

    /// <summary>Gets the receipt of an entry, and verifies it.</summary>
    public async Task<VerifiedReceipt> ProveAsync(long index) =>
        await VerifyAsync($"{await Client.GetReceiptAsync(index, Cancelled)}");

    /// <summary>Saves the receipt of an entry, and returns its file.</summary>
    public async Task<string> SaveReceiptAsync(long index)
    {
        var file = NewPath();
        await File.WriteAllTextAsync(file, $"{await Client.GetReceiptAsync(index, Cancelled)}", Cancelled);
        return file;
    }

    public async ValueTask DisposeAsync()
    {
        await Client.DisposeAsync();
        await _silo.DisposeAsync();
        _folder.Delete(recursive: true);
        GC.SuppressFinalize(this);
    }

    /// <summary>Runs the console against this silo.</summary>
    internal Task<ConsoleRun> RunAsync(params string[] arguments) =>
        ConsoleRun.OfAsync([.. arguments, .. ConsoleOptions]);

    private static CurrentEpoch CreateEpoch(IServiceProvider services, string keys)
    {
        var options = services.GetRequiredService<IOptions<PbftOptions>>().Value;
        var cluster = LocalKeys.CreateCluster(
            options,
            [.. Enumerable.Range(0, options.Replicas).Select(i => TestMembers.NewKey($"{keys}/{i}"))]
        );
        return ActivatorUtilities.CreateInstance<CurrentEpoch>(services, cluster);
    }

    private async Task InitializeAsync(int ledgerMiB, string keys)
    {
        var authority = TestMembers.Key("authority");
        KeyFile.Save(AuthorityKey, authority);
        _silo = await TestSilo.StartWithAsync(
            silo =>
            {
                silo.AddPbftLocalCluster().AddPbftEndpoints(TestSilo.AnyPort);
                silo.AddService<KeyValueStore>().AddService<RegisterService>();
                silo.Services.AddSingleton(services => CreateEpoch(services, keys));
            },
            $"--Pbft:LedgerMiB={ledgerMiB}",
            $"--Pbft:RoleAuthority={authority.ClientId}",
            "--Pbft:FaultInjection:Enabled=true",
            $"--Pbft:ClientTimeout={SafetyNet.Limit}",
            "--Pbft:PrimaryTerm=01:00:00"
        );
        Client = await PbftClient.ConnectAsync(
            new()
            {
                Endpoints = [new(Address)],
                KeyFile = ClientKey,
                RequestTimeout = SafetyNet.Limit,
            },
            Cancelled
        );
        await File.WriteAllTextAsync(ClusterFile, Client.Cluster.ToJson(), Cancelled);
    }
}

/// <summary>A <see cref="LedgerSilo"/> whose clients all have one key, so that each of them may read every entry.</summary>
public sealed class SingleKeyLedgerSilo : LedgerSilo
{
    protected override string ClientKey => AuthorityKey;
}
