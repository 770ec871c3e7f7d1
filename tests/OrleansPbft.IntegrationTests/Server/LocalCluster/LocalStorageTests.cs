using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Options;
using OrleansPbft.Server.Tests.Support;
using OrleansPbft.Server.Tests.Transport;
using OrleansPbft.Tests;

namespace OrleansPbft.Server.Tests;

/// <summary>Only somebody who has chosen memory loses data in a restart. eng/try-readme restarts the stock silo.</summary>
public sealed class LocalStorageTests : IDisposable
{
    private readonly DirectoryInfo _directory = Directory.CreateTempSubdirectory("orleanspbft-storage-");

    public void Dispose() => _directory.Delete(recursive: true);

    [Theory]
    [InlineData]
    [InlineData("--Pbft:JournalDirectory=")]
    [InlineData("--Pbft:JournalDirectory= ")]
    public async Task An_own_host_does_not_start_until_it_has_chosen(params string[] settings)
    {
        var builder = Host.CreateEmptyApplicationBuilder(new() { Args = settings });
        builder.UseOrleans(static silo =>
            silo.UseSingleSiloClustering().UseSmallDirectoryCache().AddPbftLocalCluster()
        );
        using var host = builder.Build();

        var refusal = await Assert.ThrowsAsync<OptionsValidationException>(() =>
            host.StartAsync(TestContext.Current.CancellationToken)
        );

        Assert.Contains("pbft.JournalDirectory = ", Assert.Single(refusal.Failures), StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("", "pbft-data", true)]
    [InlineData(" ", "pbft-data", true)]
    [InlineData("elsewhere", "elsewhere", true)]
    [InlineData(":memory:", ":memory:", false)]
    [InlineData(":Memory:", ":Memory:", false)]
    public void The_standard_host_keeps_journals_unless_memory_is_chosen(string setting, string directory, bool isKept)
    {
        var options = new PbftOptions { JournalDirectory = setting };

        LocalStorage.UseDefault(options);

        Assert.Equal((directory, isKept), (options.JournalDirectory, options.HasJournals));
    }

    [Theory]
    [InlineData("Production", null, false)]
    [InlineData("Staging", null, false)]
    [InlineData("Production", true, true)]
    [InlineData("Development", null, true)]
    [InlineData("Development", false, false)]
    public void Outside_development_a_cluster_is_founded_only_on_request(string environment, bool? allows, bool founds)
    {
        var data = Path.Combine(_directory.FullName, "data");
        var host = Host.CreateEmptyApplicationBuilder(new() { EnvironmentName = environment });
        var options = new PbftOptions { JournalDirectory = data };
        options.Bind(host.Configuration, host.Environment);
        options.AllowNewCluster = allows ?? options.AllowNewCluster;

        if (founds)
        {
            Assert.Equal(
                LocalKeys.CreateCluster(options).Id,
                LocalKeys.CreateCluster(new() { JournalDirectory = data }).Id
            );
            return;
        }

        var refusal = Assert.ThrowsAny<JournalException>(() => LocalKeys.CreateCluster(options));
        Assert.Contains($"There is no cluster in {data}", refusal.Message, StringComparison.Ordinal);
        Assert.Contains("--new-cluster", refusal.Message, StringComparison.Ordinal);
        Assert.Empty(_directory.GetFileSystemInfos());
    }

    [Theory]
    [InlineData(2, true)]
    [InlineData(3, false)]
    public void The_silos_key_is_made_later_only_for_data_of_an_earlier_release(int version, bool isMade)
    {
        var options = new PbftOptions { JournalDirectory = _directory.FullName, AllowNewCluster = true };
        LocalKeys.CreateCluster(options);
        var key = Assert.Single(_directory.GetFiles("client.pem", SearchOption.AllDirectories)).FullName;
        File.Delete(key);
        File.WriteAllText(Path.Combine(_directory.FullName, LimitHistory.FileName), $"1 8192 0 {version}\n");

        var refusal = Record.Exception(() =>
        {
            LocalKeys.CreateCluster(options);
            Assert.False(File.Exists(key)); // the start may still be refused, and must then change nothing
            LocalKeys.AddUnusedClientKey(options);
        });

        Assert.Equal((isMade, !isMade), (File.Exists(key), refusal is JournalException));
    }

    [Fact]
    public void A_member_cannot_choose_memory()
    {
        using var members = new MemberFolders(LinkedCluster.FreeAddresses(4));
        using var host = TestHost.BuildSilo(silo =>
            silo.UseSingleSiloClustering()
                .AddPbftFederationMember(members[0], static pbft => pbft.JournalDirectory = PbftOptions.InMemory)
        );

        var refusal = Assert.Throws<OptionsValidationException>(() =>
            host.Services.GetRequiredService<IOptions<PbftOptions>>().Value
        );

        Assert.Contains("of a member must be a directory", refusal.Message, StringComparison.Ordinal);
    }

    [Fact]
    [Trait("Category", "Long")]
    public async Task The_data_of_another_cluster_tells_how_to_start_empty()
    {
        await (await TestSilo.StartAsync(1, options => options.JournalDirectory = _directory.FullName)).DisposeAsync();

        var refusal = await Assert.ThrowsAnyAsync<JournalException>(() =>
            TestSilo.StartAsync(1, options => (options.JournalDirectory, options.LedgerMiB) = (_directory.FullName, 16))
        );

        Assert.Contains($"To start empty, move {_directory.FullName} away", refusal.Message, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData(7, "")]
    [InlineData(4, "f000000000000000000000000000000b")]
    public void Data_that_does_not_fit_tells_how_to_start_empty(int replicas, string authority)
    {
        LocalKeys.CreateCluster(new() { JournalDirectory = _directory.FullName, AllowNewCluster = true });

        var refusal = Assert.ThrowsAny<JournalException>(() =>
            LocalKeys.CreateCluster(
                new()
                {
                    JournalDirectory = _directory.FullName,
                    Replicas = replicas,
                    RoleAuthority = authority,
                }
            )
        );

        Assert.Contains($"To start empty, move {_directory.FullName} away", refusal.Message, StringComparison.Ordinal);
    }
}
