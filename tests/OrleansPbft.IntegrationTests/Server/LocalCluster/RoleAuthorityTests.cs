using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Options;
using OrleansPbft.ClientConsole.Tests.Support;
using OrleansPbft.Node;
using OrleansPbft.Server.Tests.Support;
using OrleansPbft.Services;
using OrleansPbft.Tests;

namespace OrleansPbft.Server.Tests;

/// <summary>The role authority is named at founding, and is part of the cluster's id.</summary>
public sealed class RoleAuthorityTests : IDisposable
{
    private const string Alice = "0000000000000000000000000000000a";
    private const string Bob = "f000000000000000000000000000000b";

    private readonly string _directory = Directory.CreateTempSubdirectory("orleanspbft-authority-").FullName;

    public void Dispose() => Directory.Delete(_directory, recursive: true);

    [Fact]
    public void The_digest_depends_on_the_ids_and_not_on_their_spelling()
    {
        Assert.Equal(DigestOf($"{Alice},{Bob}"), DigestOf($"{Bob.ToUpperInvariant()}, {Alice},{Alice}"));
        Assert.Distinct([DigestOf(""), DigestOf(Alice), DigestOf(Bob), DigestOf($"{Alice},{Bob}")]);

        static Digest DigestOf(string ids) =>
            AgreedParameters.DigestOf("s", new() { Cluster = new(4) }, roleAuthority: RoleAuthorityList.Parse(ids));
    }

    [Theory]
    [InlineData("admin.pem")]
    [InlineData(Alice + "0")]
    [InlineData(Alice + ",")]
    [InlineData("0x00000000000000000000000000000a")]
    public void An_invalid_value_is_refused(string value)
    {
        var refusal = Assert.Throws<OptionsValidationException>(() =>
            ClusterOf(silo => silo.AddPbftLocalCluster(options => options.RoleAuthority = value))
        );

        Assert.Contains("RoleAuthority must be client ids", refusal.Message, StringComparison.Ordinal);
    }

    [Fact]
    [Trait("Category", "Nightly")]
    public async Task A_durable_cluster_refuses_another_authority_and_keeps_its_data()
    {
        await using (var silo = await StartAsync(Alice))
            await silo.Connect().SubmitAsync([0]);

        foreach (var other in new[] { Bob, "" })
        {
            var refusal = await Assert.ThrowsAsync<JournalMismatchException>(() => StartAsync(other));
            Assert.Contains($"RoleAuthority '{Alice}'", refusal.Message, StringComparison.Ordinal);
        }

        await using var again = await StartAsync(Alice);
        Assert.Equal(Alice, Assert.Single(again.Cluster.RoleAuthority).ToString());
        Assert.True((await again.StatusOf(0)).LastExecuted > 0);

        Task<TestSilo> StartAsync(string authority) =>
            TestSilo.StartAsync(configure: options =>
            {
                options.Replicas = 1;
                options.JournalDirectory = _directory;
                options.RoleAuthority = authority;
            });
    }

    [Fact]
    public async Task A_replica_with_a_folder_gets_the_authority_from_the_cluster_file()
    {
        await ConsoleRun.OfAsync(
            "keys",
            "init",
            "--out",
            _directory,
            "--access",
            "Open",
            "--role-authority",
            $"{Bob},{Alice}"
        );
        var (folder, path) = (Path.Combine(_directory, "replica-0"), Path.Combine(_directory, "cluster.json"));

        var cluster = ClusterOf(
            silo => silo.AddPbftOrleansClusterMember(folder),
            $"--Pbft:RoleAuthority={Bob},{Alice}"
        );
        var shown = await ConsoleRun.OfAsync("keys", "show", path);
        var json = await File.ReadAllTextAsync(path, TestContext.Current.CancellationToken);

        Assert.Equal([Alice, Bob], cluster.RoleAuthority.Select(static id => id.ToString()));
        Assert.Contains($"role authority {Bob}", shown.Output, StringComparison.Ordinal);
        Assert.Throws<InvalidDataException>(() =>
            ClusterFile.Parse(json.Replace($",{Bob}", "", StringComparison.Ordinal))
        );
        Assert.Throws<OptionsValidationException>(() =>
            ClusterOf(silo => silo.AddPbftOrleansClusterMember(folder), $"--Pbft:RoleAuthority={Bob}")
        );
        Assert.Throws<OptionsValidationException>(() =>
            ClusterOf(silo => silo.AddPbftOrleansClusterMember(folder, static options => options.RoleAuthority = Bob))
        );
        var asFederation = Assert.Throws<OptionsValidationException>(() =>
            ClusterOf(silo => silo.AddPbftFederationMember(folder))
        );
        Assert.Contains(RoleAuthorityList.FederationRule, asFederation.Message, StringComparison.Ordinal);
    }

    /// <summary>Builds a host without starting it.</summary>
    private static EpochContext ClusterOf(Action<ISiloBuilder> configure, params string[] arguments)
    {
        using var host = TestHost.BuildSilo(silo => configure(silo.UseSingleSiloClustering()), arguments);
        return host.Services.GetRequiredService<CurrentEpoch>().Cluster;
    }
}
