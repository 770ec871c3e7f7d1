using System.Net;
using System.Security.Cryptography;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using OrleansPbft.Server;
using OrleansPbft.Tests;

namespace OrleansPbft.ReplicatedGrains.Tests;

[Trait("Category", "Long")]
public sealed class FileSiloTests : IDisposable
{
    private readonly DirectoryInfo _root = Directory.CreateTempSubdirectory("orleanspbft-files-");
    private readonly KeyPair _authority = KeyPair.Create();

    private static CancellationToken Cancelled => TestContext.Current.CancellationToken;

    public void Dispose()
    {
        _authority.Dispose();
        _root.Delete(recursive: true);
    }

    [Fact]
    public async Task A_users_file_passes_a_relay_and_comes_back_from_a_backup()
    {
        var content = FileTests.Content(600_000);
        using var key = SealingKey.Create();
        FileReference file;
        using (var silo = await StartAsync("first"))
        {
            var address = silo.Services.GetServices<IHostedService>().OfType<EndpointServer>().Single().Urls.First();
            await using var authority = await PbftClient.ConnectAsync(
                new PbftClientOptions
                {
                    Key = _authority,
                    Endpoints = [new(address)],
                    RequestTimeout = SafetyNet.Limit,
                },
                Cancelled
            );
            var relayKey = KeyConsent.Create(silo.Services.GetRequiredService<CallerKey>().Keys, "relay@bank");
            await authority.EnrollClientAsync(relayKey, "relay@bank", [], Cancelled);
            await authority.PublishSealingKeyAsync("bank", key, cancellationToken: Cancelled);
            using var http = new HttpClient();
            using var userKey = ECDsa.Create(ECCurve.NamedCurves.nistP256);
            var relay = new RecordingRelay(new HttpCallRelay(http, new($"{address}/v1/relay")));
            var ada = new SigningClient(userKey, authority.Cluster, relay) { Lifetime = TimeSpan.FromMinutes(4) };
            await authority.EnrollSigningUserAsync(ada.CreateConsent("ada@bank"), "ada@bank", [], Cancelled);

            var upload = await ada.CreateUploadAsync(ada.GetGrain<IBinder>("a"), ["bank"], Cancelled);
            file = await upload.SendAsync(ada, new MemoryStream(content), null, Cancelled);
            await ada.GetGrain<IBinder>("a").Attach(file);

            Assert.Equal(content, await DownloadAsync(ada, file, key));
            var (request, read) = (relay.Requests[1], relay.Requests[^1]);
            await RefusesAsync(HttpStatusCode.UnprocessableEntity, [.. request[..^1], (byte)~request[^1]]);
            await RefusesAsync(HttpStatusCode.BadRequest, request[(request.IndexOf((byte)'\n') + 1)..]);
            await RefusesAsync(HttpStatusCode.RequestEntityTooLarge, [.. request, .. new byte[5000]]);
            await authority.RemoveRolesAsync(ada.Id, Cancelled);
            await RefusesAsync(HttpStatusCode.Forbidden, read);
            await RestoreAsync(silo, "second");
            await silo.StopAsync(Cancelled);

            async Task RefusesAsync(HttpStatusCode status, byte[] sent) =>
                Assert.Equal(
                    (int)status,
                    (
                        await Assert.ThrowsAsync<PbftRefusedException>(() => relay.TransferAsync(sent, Cancelled))
                    ).StatusCode
                );
        }

        using var restored = await StartAsync("second");
        Assert.Equal(content, await DownloadAsync(restored.Services.GetRequiredService<IPbftClient>(), file, key));
        await restored.StopAsync(Cancelled);
    }

    private static async Task<byte[]> DownloadAsync(IPbftClient client, FileReference file, SealingKey key)
    {
        using var content = new MemoryStream();
        await client.DownloadFileAsync(file, content, key, null, Cancelled);
        return content.ToArray();
    }

    private Task<IHost> StartAsync(string directory) =>
        HostTests.StartAsync(
            typeof(Binder),
            options =>
            {
                options.JournalDirectory = Path.Combine(_root.FullName, directory);
                options.RoleAuthority = $"domain=bank keys={_authority.ClientId}";
                options.Protocol.LedgerMiB = 16;
            },
            add: static silo => silo.AddPbftEndpoints("http://127.0.0.1:0")
        );

    private Task<string> RestoreAsync(IHost silo, string directory) =>
        RestoreTests.RestoreAsync(silo, Path.Combine(_root.FullName, directory), isRehearsal: false);

    private sealed class RecordingRelay(ICallRelay relay) : ICallRelay
    {
        public List<byte[]> Requests { get; } = [];

        public Task<ClientId> GetIdAsync(CancellationToken cancellationToken) => relay.GetIdAsync(cancellationToken);

        public Task<string> SendAsync(string token, long knownEpoch, CancellationToken cancellationToken) =>
            relay.SendAsync(token, knownEpoch, cancellationToken);

        public Task<ReadOnlyMemory<byte>> TransferAsync(
            ReadOnlyMemory<byte> request,
            CancellationToken cancellationToken
        )
        {
            lock (Requests)
                Requests.Add(request.ToArray());
            return relay.TransferAsync(request, cancellationToken);
        }
    }
}
