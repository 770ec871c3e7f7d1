using OrleansPbft.Core;
using OrleansPbft.GrainStore;

namespace OrleansPbft.Services.Tests;

public sealed class WorkOrderTests
{
    [Fact]
    public void The_one_way_calls_of_a_grain_stay_in_order_although_their_clients_take_turns()
    {
        var state = new ServiceState(new());
        uint[] clients = [1, 1, 1, 2, 2, 1];
        foreach (var (index, client) in clients.Index())
        {
            new WorkStore(state).Add(
                new OneWayCall("Account", $"{index}", "Receive", 1, new(new(1), index, 0), "Account/sender", null, [])
                {
                    Origin = $"{new WorkOrigin(new(client), User: null, Member: null)}",
                }
            );
        }

        var scheduler = new WorkScheduler(
            state,
            features: [],
            MemberKeys.None,
            default(OperationContext) with
            {
                Timestamp = new(2),
            }
        );
        List<string> receivers = [];
        while (scheduler.FindNext() is { } due)
            receivers.Add(scheduler.Take(due).Key);

        Assert.Equal(["0", "1", "2", "3", "4", "5"], receivers);
    }
}
