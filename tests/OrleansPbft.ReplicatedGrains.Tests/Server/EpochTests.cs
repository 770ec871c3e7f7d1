using System.Collections.Concurrent;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;
using Orleans.TestingHost;
using OrleansPbft.Core;
using OrleansPbft.Security;
using OrleansPbft.Server;
using OrleansPbft.Server.Tests.Transport;
using OrleansPbft.Services;
using OrleansPbft.Tests;
using static OrleansPbft.Tests.TestMembers;

namespace OrleansPbft.ReplicatedGrains.Tests;

/// <summary>The silos of the members a, b, c and d get into the next epoch, whatever one of them does.</summary>
[Trait("Category", "Nightly")]
public sealed class EpochTests : IAsyncDisposable
{
    private readonly DirectoryInfo _folders = Directory.CreateTempSubdirectory("orleanspbft-epochs-");
    private readonly ConcurrentQueue<(string Member, bool IsUpgraded)> _starting = [];
    private readonly Dictionary<string, CapturedLog> _logs = Founders.ToDictionary(
        static name => name,
        static _ => new CapturedLog()
    );
    private readonly InProcessTestCluster _cluster;

    public EpochTests()
    {
        var builder = HostTests.Builder((short)Founders.Length);
        builder.ConfigureSiloHost(static (_, host) => host.Logging.ClearProviders());
        builder.ConfigureSilo((_, silo) => Configure(silo));
        _cluster = builder.Build();
    }

    public interface IUpgradedGrain : IReplicatedGrain, IGrainWithStringKey
    {
        Task<string> GetServiceName();
    }

    private static CancellationToken Cancelled => TestContext.Current.CancellationToken;

    [Fact]
    public async Task A_proposal_too_large_for_the_responses_of_silos_does_not_block_other_proposals()
    {
        // Pad member a's record to the maximum result size, so that it has no room for the name of a ready silo.
        var padding = Changes(
            ("domain:a:member", "a"),
            ("domain:a:roles", string.Join(',', Enumerable.Range(1, 200).Select(static i => $"{i:x32}")))
        );
        var now = DateTimeOffset.UtcNow.ToUnixTimeMilliseconds() * 1000;
        var record = new MemberRecord("a", 1, new("a-1", padding, ["a", "b", "c"], [], now), null, [], null, 0)
        {
            Time = now,
        };
        await DeployAsync(
            Found(
                options: new()
                {
                    Cluster = new(4),
                    MaxResultBytes = OperationResults.MinBytes(1) + record.Encode().Length,
                }
            )
        );
        var faulty = await ProposeAsync("a", padding);
        foreach (var member in Founders[1..3])
            faulty = (
                await SubmitAsync(Respond.Of(Current, member, faulty, ProposalResponse.Approve, Key($"{member}/admin")))
            ).Open!;
        var refusal = await Assert.ThrowsAsync<PbftOperationException>(() =>
            SubmitAsync(Respond.Of(Current, "b", faulty, ProposalResponse.Ready, Key("b/identity")))
        );
        Assert.Equal(ExecutionStatus.ResultTooLarge, refusal.Status);

        await DecideAsync(Changes((Setting.Option + nameof(ProtocolOptions.MaxBatchSize), "7")));

        await _logs["b"].LineAsync("runs r1 of epoch 1");
    }

    [Fact]
    public async Task A_silo_that_was_upgraded_early_joins_when_two_replicas_have_the_state_and_reports_what_it_cannot_read()
    {
        await DeployAsync(Found(service: "Grains", hasProgram: false));
        // Epoch 1 records the program in the configuration.
        await Task.WhenAll(_logs.Values.Select(static log => log.LineAsync("of epoch 1")));
        await UpgradeAsync("a");
        var program = Get<SiloEnvironment>("a").Program;
        foreach (var member in Founders[1..])
            NextProgram.Save(FolderOf(member), program); // as 'cluster upgrade check' does
        await Get<IGrainFactory>("b").GetGrain<ICounterGrain>("shared").Add(1);
        await DecideAsync(ConfigurationChanges.Between(Current.Program, program));
        await Task.WhenAll(Founders[1..].Select(member => _logs[member].LineAsync("Epoch 2 has another program")));

        await UpgradeAsync("b");
        await _logs["a"].LineAsync("waits to enter epoch 2, where 1 of the 2 replicas work");
        Assert.Equal(1, Get<CurrentEpoch>("a").Cluster.Info.Epoch);

        // The view change cannot end without a, because d never runs the new program.
        await BeginViewChangeAsync("b", suspecting: ["c", "d"]);
        await UpgradeAsync("c");

        await _logs["a"].LineAsync("runs r0 of epoch 2");
        Assert.Contains(
            "CounterGrain/shared",
            await _logs["a"].LineAsync("epoch 2 cannot read all that was stored"),
            StringComparison.Ordinal
        );
    }

    public async ValueTask DisposeAsync()
    {
        await _cluster.DisposeAsync();
        _folders.Delete(recursive: true);
    }

    private ClusterConfiguration Current => Get<CurrentEpoch>("b").Cluster.Configuration!;

    private void Configure(ISiloBuilder silo)
    {
        Assert.True(_starting.TryDequeue(out var start));
        HostTests.AddGrain(
            silo.AddPbftOrleansClusterMember(FolderOf(start.Member)),
            start.IsUpgraded ? typeof(UpgradedGrain) : typeof(CounterGrain)
        );
        silo.Services.AddSingleton<UpgradedService>().AddSingleton<ILoggerProvider>(_logs[start.Member]);
    }

    private async Task DeployAsync(ClusterFile file)
    {
        foreach (var member in Founders)
        {
            MemberFolder.Make(_folders, file, member);
            _starting.Enqueue((member, IsUpgraded: false));
        }

        await _cluster.DeployAsync(Cancelled);
    }

    /// <summary>Restarts a member's silo with a program that has another grain class.</summary>
    private async Task UpgradeAsync(string member)
    {
        await _cluster.StopSiloAsync(SiloOf(member), Cancelled);
        _starting.Enqueue((member, IsUpgraded: true));
        await _cluster.StartAdditionalSiloAsync();
    }

    private Task BeginViewChangeAsync(string member, string[] suspecting)
    {
        var replica = Get<SiloNodes>(member).Own!;
        foreach (var name in suspecting)
        {
            var sender = Current.ReplicaOf(name)!.Value;
            var signer = new ReplicaSigner(Current.Membership.Id, sender, Key($"{name}/voting"));
            replica.Deliver(new(signer.Sign(new Suspect(View.Initial, sender) { IsFinal = true }), sender.Index));
        }

        return HostTests.EventuallyAsync(() =>
            Task.FromResult(replica.Gauges.State == nameof(ReplicaCondition.ViewChanging))
        );
    }

    /// <summary>Has b propose a change, and c and d approve it.</summary>
    private async Task DecideAsync(ConfigurationChanges changes)
    {
        var (current, proposal) = (Current, await ProposeAsync("b", changes));
        foreach (var member in Founders[2..])
            await SubmitAsync(Respond.Of(current, member, proposal, ProposalResponse.Approve, Key($"{member}/admin")));
    }

    private async Task<ConfigurationProposal> ProposeAsync(string member, ConfigurationChanges changes)
    {
        var record = await SubmitAsync(new ReadMember(member));
        return (await SubmitAsync(Propose.Of(Current, record, changes, [], Key($"{member}/admin")))).Open!;
    }

    private Task<MemberRecord> SubmitAsync(ConfigurationCommand command) =>
        Get<SiloClients>("b").Configuration.SubmitAsync(command, Cancelled);

    private string FolderOf(string member) => Path.Combine(_folders.FullName, member);

    private InProcessSiloHandle SiloOf(string member) =>
        _cluster.Silos.Single(silo =>
            silo.IsActive && silo.ServiceProvider.GetRequiredService<ReplicaFolder>().Member == member
        );

    private T Get<T>(string member)
        where T : notnull => SiloOf(member).ServiceProvider.GetRequiredService<T>();

    /// <summary>
    /// An injected service. Injected services count as part of the program, so one assembly can provide two different
    /// programs.
    /// </summary>
    public sealed class UpgradedService
    {
        public string Name { get; } = "upgraded";
    }

    public sealed class UpgradedGrain(UpgradedService service) : ReplicatedGrain<CounterState>, IUpgradedGrain
    {
        public Task<string> GetServiceName() => Task.FromResult(service.Name);
    }
}
