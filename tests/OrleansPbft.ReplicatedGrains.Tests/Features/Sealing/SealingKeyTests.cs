using System.Security.Cryptography;
using System.Text.Json;
using System.Text.Json.Nodes;
using OrleansPbft.Client;
using OrleansPbft.Security;
using OrleansPbft.Services;
using OrleansPbft.Tests;

namespace OrleansPbft.ReplicatedGrains.Tests.Sealing;

/// <summary>The keys, and the vectors that the TypeScript package reads too.</summary>
public sealed class SealingKeyTests : IDisposable
{
    private static readonly string VectorFile = Path.Combine(Repository.Root, "tests", "vectors", "sealed-values.json");

    private readonly DirectoryInfo _folder = Directory.CreateTempSubdirectory("orleanspbft-sealing-");

    private static CancellationToken Cancelled => TestContext.Current.CancellationToken;

    public void Dispose() => _folder.Delete(recursive: true);

    /// <summary>From the test vectors of RFC 9180, for base mode with this suite.</summary>
    [Fact]
    public void The_published_vector_of_HPKE_opens()
    {
        using var key = HpkePrivateKey.Derive(
            Convert.FromHexString("a0ce15d49e28bd47a18a97e147582d814b08cbe00109fed5ec27d1b4e9f6f5e3")
        );
        var message = Convert.FromHexString(
            "04c06b4f6bebc7bb495cb797ab753f911aff80aefb86fd8b6fcc35525f3ab5f03e0b21bd31a86c6048af3cb2d98e0d3bf01da5cc4c39ff5370d331a4f1f7d5a4e0"
                + "58c61a45059d0c5704560e9d88b564a8b63f1364b8d1fcb3c4c6ddc1d291742465e902cd216f8908da49f8f96f"
        );
        var exported = new byte[32];

        var opened = key.TryOpen(message, "Ode on a Grecian Urn"u8, "Count-0"u8, "TestContext"u8, exported);

        Assert.Equal("Beauty is truth, truth beauty"u8.ToArray(), opened);
        Assert.Equal(
            "76c6b4f404990ae362be3efe0d60d9669d87017f9dfe33b8c2ed9fd31d295182",
            Convert.ToHexStringLower(exported)
        );
        Assert.Equal(
            "abc7e49a4c6b3566d77d0304addc6ed0e98512ffccf505e6a8e3eb25c685136f853148544876de76c0f2ef99cdc3a05ccf5ded7860c7c021238f9e2073d2356c",
            $"{key.PublicKey}"
        );
        Assert.Null(key.TryOpen(message, "Ode on a Grecian Urn"u8, "Count-1"u8));
        Assert.Null(key.TryOpen([5, .. message[1..]], "Ode on a Grecian Urn"u8, "Count-0"u8));
        Assert.Null(key.TryOpen([4, 0, .. message[2..]], "Ode on a Grecian Urn"u8, "Count-0"u8));
    }

    [Theory]
    [InlineData(0, 256)]
    [InlineData(256, 256)]
    [InlineData(257, 272)]
    [InlineData(1026, 1088)]
    [InlineData(100_000, 100_352)]
    public void A_length_is_padded(int length, int padded) => Assert.Equal(padded, Padding.Of(length));

    [Fact]
    public void Each_key_opens_exactly_what_the_vectors_say()
    {
        var vectors = JsonNode.Parse(File.ReadAllText(VectorFile))!;
        Assert.All(vectors["published"].Deserialize<PublishedKey[]>(GrainClient.Json)!, static published =>
            Assert.NotNull(published.Verify())
        );
        Assert.NotEmpty(vectors["values"]!.AsArray());

        foreach (var (domain, pem) in vectors["keys"]!.AsObject())
        {
            using var key = SealingKey.FromPem($"{pem}");
            foreach (var vector in vectors["values"]!.AsArray())
            {
                var envelope = SealedEnvelope.FromJson(vector!["sealed"].Deserialize<JsonElement>());
                if (vector["opens"]![domain] is { } expected)
                    Assert.True(
                        JsonElement.DeepEquals(expected.Deserialize<JsonElement>(), envelope!.OpenJson(key)),
                        $"{vector["name"]}"
                    );
                else if (envelope is not null)
                    Assert.Throws<PbftSealingException>(() => envelope.OpenJson(key));
            }
        }
    }

    [Fact]
    public void A_file_with_a_signing_key_is_neither_used_nor_changed()
    {
        var path = Path.Combine(_folder.FullName, "authority.pem");
        KeyFile.LoadOrCreate(path).Dispose();
        var before = File.ReadAllText(path);

        Assert.All<Func<string, SealingKey>>([SealingKey.Load, SealingKey.LoadOrCreate, SealingKey.Rotate], open =>
            Assert.Contains(
                "If it is a key that signs",
                Assert.Throws<CryptographicException>(() => open(path)).Message,
                StringComparison.Ordinal
            )
        );
        Assert.Equal(before, File.ReadAllText(path));
    }

    [Fact]
    public void A_rotation_keeps_old_values_readable_and_reaches_a_running_reader()
    {
        var path = Path.Combine(_folder.FullName, "sealing.pem");
        using var running = SealingKey.LoadOrCreate(path);
        var before = SealFor(running);

        using var rotated = SealingKey.Rotate(path);
        var after = SealFor(rotated);

        Assert.NotEqual(running.Id, rotated.Id);
        Assert.All([running, rotated], key =>
            Assert.Equal((7, 7), (before.OpenJson(key).GetInt32(), after.OpenJson(key).GetInt32()))
        );
        File.WriteAllText(path, File.ReadAllText(path).Remove(64, 9));
        Assert.Contains(
            "is not a sealing key",
            Assert.Throws<CryptographicException>(() => SealingKey.Load(path)).Message,
            StringComparison.Ordinal
        );

        static SealedEnvelope SealFor(SealingKey key) =>
            SealedEnvelope.Seal(
                "7"u8,
                TestMembers.Key("ada"),
                null,
                "Safe/a",
                [("bank", new(key.PublicKey))],
                new byte[16]
            );
    }

    [Fact]
    public async Task A_sender_believes_only_the_current_authority_in_its_cluster_file()
    {
        var client = new LiedToClient("authority");
        client.Offered = Publish("bank", 2, "second", "authority");
        Assert.Equal(TestMembers.Key("second").PublicKey, (await GetAsync()).Key);

        client.Clock.Advance(TimeSpan.FromMinutes(1));
        await AssertRefusedAsync(Publish("bank", 1, "stolen", "authority"), "which number 2 has replaced");
        await AssertRefusedAsync(Publish("bank", 3, "own", "rival"), "does not name as its authority");
        await AssertRefusedAsync(Publish("shop", 3, "own", "authority"), "no valid signature");
        await AssertRefusedAsync(
            Publish("bank", 2, "second", "authority") with
            {
                Key = $"{TestMembers.Key("own").PublicKey}",
            },
            "no valid signature"
        );

        client.Offered = Publish("bank", 2, "second", "authority");
        await GetAsync();
        client.Authority = "successor";
        await AssertRefusedAsync(client.Offered, "must run 'pbft keys sealing' again");
        client.Offered = Publish("bank", 3, "third", "successor");
        Assert.Equal(TestMembers.Key("third").PublicKey, (await GetAsync()).Key);

        Task<HpkePublicKey> GetAsync() => Sealer.GetKeyAsync(client, "bank", Cancelled);

        async Task AssertRefusedAsync(PublishedKey offered, string reason)
        {
            client.Offered = offered;
            Assert.Contains(
                reason,
                (await Assert.ThrowsAsync<PbftSealingException>(GetAsync)).Message,
                StringComparison.Ordinal
            );
        }

        static PublishedKey Publish(string domain, long version, string key, string authority) =>
            PublishedKey.Create(domain, version, TestMembers.Key(key).PublicKey, TestMembers.Key(authority));
    }

    /// <summary>All its replicas answer what the test offers.</summary>
    private sealed class LiedToClient(string authority) : IFakeClient
    {
        public string Authority { get; set; } = authority;

        public PublishedKey? Offered { get; set; }

        public ManualTime Clock { get; } = new();

        TimeProvider IPbftClient.Time => Clock;

        Sealer IPbftClient.Sealer { get; } = new(TestMembers.Key("ada"));

        ClusterInfo? IPbftClient.TrustedCluster =>
            new(
                TestMembers.Found(
                    authority: $"domain=bank member=a keys={TestMembers.Key(Authority).ClientId}; domain=shop member=d keys={TestMembers.Key("rival").ClientId}"
                )
            );

        public IPbftClient For(string service) => this;

        public Task<BundleAnswer> SubmitAsync(
            IReadOnlyList<ReadOnlyMemory<byte>> operations,
            CancellationToken cancellationToken
        ) => throw new InvalidOperationException("Reading a key writes nothing.");

        public Task<BundleAnswer> QueryAsync(
            IReadOnlyList<ReadOnlyMemory<byte>> operations,
            CancellationToken cancellationToken
        ) =>
            Task.FromResult(
                new BundleAnswer(
                    [new(ExecutionStatus.Done, ServiceJson.Encode(new[] { Offered }))],
                    default,
                    default,
                    default
                )
            );
    }
}
