using System.Collections.Concurrent;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Orleans.Streams;
using OrleansPbft.Tests;

namespace OrleansPbft.ReplicatedGrains.Tests.ScaleOut;

/// <summary>
/// Silos join, leave and are killed while tickets are sold. Each order is repeated with its call id until two different
/// silos have answered, and must get exactly one ticket.
/// </summary>
public sealed class ScaleOutLoadTests
{
    private const int AnswersPerStep = 5;

    private readonly ConcurrentDictionary<string, int> _tickets = [];
    private readonly ConcurrentDictionary<int, int> _answersByPort = [];
    private readonly ConcurrentQueue<string> _published = [];
    private Task _load = Task.CompletedTask;
    private volatile bool _isEnding;
    private int _orders;

    private static CancellationToken Cancelled => TestContext.Current.CancellationToken;

    [Fact, Trait("Category", "Nightly")]
    public Task Nothing_is_lost_or_done_twice_while_silos_come_and_go() =>
        RunAsync(usesFederation: false, usesProcesses: false, rounds: 1);

    [Theory, Trait("Category", "Nightly")]
    [InlineData(false)]
    [InlineData(true)]
    public Task Nothing_is_lost_or_done_twice_while_processes_come_and_go(bool usesFederation) =>
        RunAsync(usesFederation, usesProcesses: true, rounds: 2);

    private async Task RunAsync(bool usesFederation, bool usesProcesses, int rounds)
    {
        await using var cluster = new ScaleOutCluster(usesFederation);
        var caller = await cluster.StartSiloAsync(cluster.Plan()); // before there is any replica
        if (usesFederation)
            await cluster.StartReplicasAsync();
        var replicas = await Task.WhenAll((usesFederation ? [] : cluster.Members).Select(JoinAsync));
        if (usesFederation)
            await JoinAsync(member: null); // two silos must survive, to answer each order
        var subscription = await SubscribeAsync(caller);
        _load = Task.WhenAll(
            Enumerable.Range(0, usesProcesses ? 8 : 4).Select(_ => Task.Run(() => BuyAsync(caller), Cancelled))
        );
        try
        {
            for (var round = 0; round < rounds; round++)
            {
                var (leaving, killed) = (await JoinAsync(member: null), await JoinAsync(member: null));
                await ServesAsync(leaving.Port);
                await leaving.EndAsync(false);
                await ServesAsync(killed.Port);
                await Task.WhenAll(
                    replicas.Skip(round).Take(1).Append(killed).Select(static silo => silo.EndAsync(true))
                );
                await ServesAsync(caller.Address().Endpoint.Port);
                if (round + 1 < rounds)
                    await ServesAsync((await JoinAsync(usesFederation ? null : cluster.Members[round])).Port);
            }
        }
        finally
        {
            _isEnding = true;
        }

        await _load.InTime();
        Assert.Equal(_orders, await caller.Office().Sold());
        Assert.Equal(Enumerable.Range(1, _orders), _tickets.Values.Order());
        await HostTests.EventuallyAsync(() => Task.FromResult(_published.Count >= _orders));
        Assert.Equal(_tickets.OrderBy(static sale => sale.Value).Select(static sale => sale.Key), _published);
        await subscription.UnsubscribeAsync();

        async Task<RunningSilo> JoinAsync(string? member)
        {
            var plan = cluster.Plan(member);
            if (!usesProcesses)
            {
                var host = await cluster.StartSiloAsync(plan);
                return new(plan.Port, isKilled => cluster.EndAsync(host, isKilled));
            }

            var process = cluster.StartProcess(plan);
            await HostTests.EventuallyAsync(() =>
                Task.FromResult(process.HasExited || SilosOf(caller).Any(silo => silo.Endpoint.Port == plan.Port))
            );
            Assert.False(process.HasExited);
            return new(plan.Port, async isKilled =>
            {
                if (isKilled)
                    process.Kill();
                process.StandardInput.Close();
                await process.WaitForExitAsync(Cancelled).InTime();
                Assert.Equal(isKilled, process.ExitCode != 0);
            });
        }
    }

    private static SiloAddress[] SilosOf(IHost caller) =>
        [.. caller.Get<IClusterManifestProvider>().Current.Silos.Keys];

    private async Task<StreamSubscriptionHandle<string>> SubscribeAsync(IHost caller)
    {
        await ScaleOutTests.BecomesHealthyAsync(caller);
        return await caller
            .Services.GetRequiredKeyedService<IStreamProvider>(BoxOffice.Sales)
            .GetStream<string>(BoxOffice.Sales, BoxOffice.Main)
            .SubscribeAsync(
                (order, _) =>
                {
                    _published.Enqueue(order);
                    return Task.CompletedTask;
                }
            );
    }

    /// <summary>Waits until a silo has answered more orders.</summary>
    private async Task ServesAsync(int port)
    {
        var goal = _answersByPort.GetValueOrDefault(port) + AnswersPerStep;
        await HostTests.EventuallyAsync(() =>
            Task.FromResult(_load.IsCompleted || _answersByPort.GetValueOrDefault(port) >= goal)
        );
        Report($"The silo at {port} serves. There are {_orders} orders.");
    }

    private async Task BuyAsync(IHost caller)
    {
        while (!_isEnding)
        {
            var order = $"order {Interlocked.Increment(ref _orders)}";
            var patience = TimeSpan.FromSeconds(1);
            for (HashSet<int> answered = []; answered.Count < 2; )
            {
                await Task.Delay(50, Cancelled); // leaves processor time to silos that are starting
                try
                {
                    // An impatient caller repeats the order while the first attempt may still be running.
                    var (ticket, port) = await ScaleOutCluster
                        .AskAgentAsync(caller, SilosOf(caller).Shuffle().First(), agent => agent.Buy(order))
                        .WaitAsync(patience, Cancelled);
                    Assert.Equal(_tickets.GetOrAdd(order, ticket), ticket);
                    answered.Add(port);
                    _answersByPort.AddOrUpdate(port, 1, static (_, count) => count + 1);
                }
                catch (Exception failure)
                    when (failure
                            is OrleansException
                                or TimeoutException
                                or OperationCanceledException
                                or (PbftException and not PbftOperationException)
                    )
                {
                    if (failure is TimeoutException)
                        patience *= 2;
                    Report($"{order} is repeated after a {failure.GetType().Name}.");
                }
            }
        }
    }

    private static void Report(string line) =>
        TestContext.Current.TestOutputHelper?.WriteLine($"{DateTime.UtcNow:mm:ss.f} {line}");

    /// <param name="EndAsync">Kills the silo if the argument is true, and otherwise lets it leave.</param>
    private sealed record RunningSilo(int Port, Func<bool, Task> EndAsync);
}
