using OrleansPbft.Client;
using OrleansPbft.Core;
using OrleansPbft.Services;

namespace OrleansPbft.ReplicatedGrains.Tests;

public sealed class IdempotencyStoreTests
{
    [Fact]
    public void A_name_raises_a_client_s_daily_limit()
    {
        var state = new ServiceState(new OrderedStore());
        var context = new OperationContext(new(1), new(1), new(1), 0, 1);
        var usage = $"~room/{context.Client}/0";

        state.Put(usage, 64L << 20);
        Assert.Contains("give the client a name", Assert.Throws<OperationRejectedException>(() => Call("a")).Message);

        new ClientDirectory(state, []).Set(context.Client, new($"{context.Client}", "shop", []));
        Call("a");

        state.Put(usage, 1L << 30);
        Assert.Contains("or wait", Assert.Throws<OperationRejectedException>(() => Call("b")).Message);

        void Call(string id) =>
            new IdempotencyStore(state, context).GetOrRun(
                GrainCall.LatestEvent("log") with
                {
                    Id = id,
                },
                method: null,
                static () => "1"u8.ToArray()
            );
    }
}
