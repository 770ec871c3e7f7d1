using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;
using OrleansPbft.Cryptography;
using OrleansPbft.Journal;
using OrleansPbft.Journal.Storage;
using OrleansPbft.Links.Tests;
using OrleansPbft.Silo.Epochs;
using OrleansPbft.Silo.Hosts;
using OrleansPbft.Tests;

namespace OrleansPbft.Silo.Tests;

/// <summary>The silo of one member, whose peers are all down, hears of the next epoch.</summary>
public sealed class MemberHostTests : IAsyncLifetime
{
    private readonly DirectoryInfo _folder = Directory.CreateTempSubdirectory("orleanspbft-member-");
    private readonly ClusterFile _founded = TestMembers.Found(addresses: LinkedCluster.FreeAddresses(4));
    private readonly CapturedLog _log = new();
    private IHost _host = null!; // set by InitializeAsync

    private MemberHost Member => _host.Services.GetRequiredService<MemberHost>();

    private MachineHosts Machines => _host.Services.GetRequiredService<MachineHosts>();

    private ClusterFile Next => _founded.Then(TestMembers.NewVotingKey("b", "b/next"));

    public async ValueTask InitializeAsync()
    {
        _founded.Save(Path.Combine(_folder.FullName, ConfigFolder.Cluster));
        await File.WriteAllTextAsync(
            Path.Combine(_folder.FullName, ConfigFolder.Member),
            TestMembers.FileOf("a", _founded.Current.Members[0].Address).ToJson()
        );
        KeyFile.Save(Path.Combine(_folder.FullName, ConfigFolder.IdentityKey), TestMembers.Key("a/identity"));
        KeyFile.Save(Path.Combine(_folder.FullName, ConfigFolder.ClientKey), TestMembers.Key("a/client"));
        MemberDirectory.Create(
            new DirectoryStorage(_folder.CreateSubdirectory("journal").FullName),
            TestMembers.Key("a/voting")
        );
        var builder = Host.CreateEmptyApplicationBuilder(new() { ContentRootPath = _folder.FullName });
        builder.Logging.AddProvider(_log);
        builder.UseOrleans(silo => silo.UseOneProcess().AddPbftFederation(_folder.FullName, "http://127.0.0.1:0"));
        _host = builder.Build();
        await _host.StartAsync(TestContext.Current.CancellationToken);
    }

    [Fact]
    public async Task A_replica_that_has_executed_its_journal_enters_it_at_once()
    {
        Member.Learn(Next);

        await _log.LineAsync("of epoch 1");
    }

    /// <summary>Its journal may be the last one that leads to the state with which that epoch starts.</summary>
    [Fact]
    public async Task A_halted_replica_stays_with_its_journal_while_nobody_else_has_the_state()
    {
        Machines.Own!.Halt(new IOException("The disk has failed."));

        Member.Learn(Next);

        await await Task.WhenAny(_log.LineAsync("waits to enter epoch 1"), _log.LineAsync("of epoch 1"));
        Assert.Equal(0, _log.CountOf("of epoch 1"));
        Assert.NotNull(Machines.Own?.Halted); // so its process is restarted
    }

    public async ValueTask DisposeAsync()
    {
        await _host.StopAsync(CancellationToken.None);
        _host.Dispose();
        _log.Dispose();
        _folder.Delete(recursive: true);
    }
}
