using System.Collections.Concurrent;
using Microsoft.Extensions.DependencyInjection;

namespace OrleansPbft.ReplicatedGrains.Tests;

[Trait("Category", "Long")]
public sealed class RequestPathTests
{
    [Fact]
    public async Task An_orleans_call_passes_the_three_grains_and_its_id_outlives_the_client_grain()
    {
        ConcurrentQueue<string> seen = [];
        using var silo = await HostTests.StartAsync(typeof(CounterGrain), add: builder =>
            builder.AddIncomingGrainCallFilter(call =>
            {
                // Orleans passes the timers of its own system targets through the filter too.
                if (call.Grain is not SystemTarget && !IsRoundWithoutRequests(call))
                    seen.Enqueue($"{call.Grain.GetType().Name}.{call.MethodName}");
                (call.Grain as Server.ClientGrain as IGrainBase)?.DeactivateOnIdle();
                return call.Invoke();
            })
        );
        var counter = silo.Services.GetRequiredService<IGrainFactory>().GetGrain<ICounterGrain>("shared");

        Assert.Equal(1, await counter.WithCallId("a").Add(1));
        Assert.Equal(1, await counter.WithCallId("a").Add(1));

        Assert.Equal(
            ["ClientGrain.Submit", "ReplicaGrain.Deliver", "LeaderGrain.Order", "LeaderGrain.Broadcast"],
            seen.SkipWhile(static name => name != "ClientGrain.Submit")
                .Where(static name => !name.EndsWith(".Add", StringComparison.Ordinal))
                .Distinct()
        );
        await silo.StopAsync(TestContext.Current.CancellationToken);
    }

    /// <summary>A replica also calls its leader for time-outs, which can fall between any two other calls.</summary>
    private static bool IsRoundWithoutRequests(IIncomingGrainCallContext call) =>
        call.MethodName == "Order"
        && call.Request.GetArgument(0) is Server.InProcess<Node.LeaderRound> round
        && !round.Value.Inputs.Any(static input => input.Subject is Core.Request);
}
