using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;
using Orleans.TestingHost;
using OrleansPbft.Tests;

namespace OrleansPbft.ReplicatedGrains.Tests;

/// <summary>A local cluster runs on one silo, and refuses to run beside another.</summary>
[Trait("Category", "Long")]
public sealed class TestClusterTests
{
    private static CancellationToken Cancelled => TestContext.Current.CancellationToken;

    /// <summary>Follows the TestCluster example in docs/guides/test-grains.md.</summary>
    [Fact]
    public async Task A_TestCluster_of_one_silo_serves_its_own_client_and_clients_with_roles()
    {
        var builder = new TestClusterBuilder(initialSilosCount: 1);
        await using var cluster = builder
            .AddSiloBuilderConfigurator<Replicas>()
            .AddClientBuilderConfigurator<Replicas>()
            .Build();
        await cluster.DeployAsync(Cancelled);
        await using var authority = await PbftClient.ConnectAsync(
            new PbftClientOptions { Key = Replicas.Authority }.UseOrleans(cluster.Client),
            Cancelled
        );
        await authority.SetRolesAsync(authority.Id, "tess", ["teller"], Cancelled);

        await authority.GetGrain<UnenforceableRuleTests.ITill>("a").Open();
        await Assert.ThrowsAsync<UnauthorizedAccessException>(
            cluster.GrainFactory.GetGrain<UnenforceableRuleTests.ITill>("a").Open
        );
    }

    [Fact]
    public async Task A_second_silo_does_not_start_and_the_first_keeps_working()
    {
        await using var cluster = await StartAsync(static _ => true);
        var counter = cluster.Client.GetGrain<ICounterGrain>("shared");
        await counter.Add(2);

        var refusal = await Assert.ThrowsAsync<CannotJoinException>(() => cluster.StartAdditionalSiloAsync());

        Assert.Contains("AddPbftOrleansClusterMember(folder)", refusal.Message, StringComparison.Ordinal);
        Assert.Equal(3, await counter.Add(1));
    }

    /// <summary>Both silos find the membership table empty before either adds itself.</summary>
    [Fact]
    [Trait("Category", "Nightly")]
    public async Task Two_silos_that_start_at_once_do_not_both_run()
    {
        var meeting = new Meeting();
        var builder = HostTests.Builder(0);
        builder.Options.InitializeClientOnDeploy = false;
        builder.ConfigureSiloHost(static (_, host) => host.Logging.ClearProviders());
        builder.ConfigureSilo(
            (_, silo) =>
            {
                HostTests.AddGrain(silo.AddPbftLocalCluster(), typeof(CounterGrain));
                silo.Services.AddSingleton<ILifecycleParticipant<ISiloLifecycle>>(meeting);
            }
        );
        await using var cluster = builder.Build();

        Task[] starts = [cluster.StartAdditionalSiloAsync(), cluster.StartAdditionalSiloAsync()];
        await Task.WhenAll(starts)
            .InTime()
            .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing | ConfigureAwaitOptions.ContinueOnCapturedContext);

        Assert.Contains(starts, static start => start.Exception?.InnerException is CannotJoinException);
    }

    [Fact]
    [Trait("Category", "Nightly")]
    public async Task A_local_cluster_stops_when_a_silo_without_replicas_joins()
    {
        await using var cluster = await StartAsync(static silo => silo == 1);
        var stopping = new TaskCompletionSource();
        var lifetime = cluster.Silos[0].ServiceProvider.GetRequiredService<IHostApplicationLifetime>();
        await using var _ = lifetime.ApplicationStopping.Register(stopping.SetResult);

        await cluster.StartAdditionalSiloAsync();

        await stopping.Task.InTime();
    }

    private static async Task<InProcessTestCluster> StartAsync(Func<int, bool> hasReplicas)
    {
        var (builder, started) = (HostTests.Builder(1), 0);
        builder.ConfigureSiloHost(static (_, host) => host.Logging.ClearProviders());
        builder.ConfigureSilo(
            (_, silo) =>
                HostTests.AddGrain(
                    hasReplicas(++started) ? silo.AddPbftLocalCluster() : silo.WithoutPbftReplica(),
                    typeof(CounterGrain)
                )
        );
        var cluster = builder.Build();
        await cluster.DeployAsync(Cancelled);
        return cluster;
    }

    private sealed class Replicas : ISiloConfigurator, IClientBuilderConfigurator
    {
        public static KeyPair Authority { get; } = KeyPair.Create();

        public void Configure(IConfiguration configuration, IClientBuilder clientBuilder) =>
            clientBuilder.Services.AddPbftSerializer();

        public void Configure(ISiloBuilder siloBuilder) =>
            HostTests.AddGrain(
                siloBuilder.AddPbftLocalCluster(static options =>
                    (options.JournalDirectory, options.RoleAuthority) = (
                        PbftOptions.InMemory,
                        $"{Authority.PublicKey.ClientId}"
                    )
                ),
                typeof(UnenforceableRuleTests.Till)
            );
    }

    private sealed class Meeting : ILifecycleParticipant<ISiloLifecycle>
    {
        private readonly TaskCompletionSource _both = new(TaskCreationOptions.RunContinuationsAsynchronously);
        private int _arrived;

        public void Participate(ISiloLifecycle lifecycle) =>
            lifecycle.Subscribe<Meeting>(ServiceLifecycleStage.AfterRuntimeGrainServices - 1, _ =>
            {
                if (Interlocked.Increment(ref _arrived) == 2)
                    _both.SetResult();
                return _both.Task;
            });
    }
}
