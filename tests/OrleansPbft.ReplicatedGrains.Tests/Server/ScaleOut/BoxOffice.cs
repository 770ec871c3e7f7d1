using System.Security.Claims;
using Orleans.Concurrency;
using Orleans.Placement;
using Orleans.Streams;

namespace OrleansPbft.ReplicatedGrains.Tests.ScaleOut;

public interface IBoxOffice : IReplicatedGrain, IGrainWithStringKey
{
    /// <summary>Publishes the order, and returns the ticket's number, from 1.</summary>
    Task<int> Sell(string order);

    Task Watch(ISalesBoard board);

    [ReadOnly]
    Task<int> Sold();

    [ReadOnly]
    Task<string> Buyer();
}

public interface ISalesBoard : IGrainObserver
{
    Task OnSold(int ticket);
}

public interface ITicketAgent : IGrainWithStringKey
{
    Task<(int Ticket, int SiloPort)> Buy(string order);

    Task<string> AskAs(string user);

    Task Subscribe();

    Task<string[]> Heard();
}

/// <summary>A service that only the silos with a replica register.</summary>
public sealed class TicketRoll
{
    public int Step { get; } = 1;
}

[AllowRead(GrainData.Events)]
public sealed class BoxOffice(TicketRoll roll) : ReplicatedGrain, IBoxOffice
{
    public const string Main = "main";
    public const string Sales = "sales";

    private readonly HashSet<ISalesBoard> _boards = [];
    private int _sold;

    public async Task<int> Sell(string order)
    {
        _sold += roll.Step;
        await this.GetStreamProvider(Sales).GetStream<string>(Sales, Key).OnNextAsync(order);
        foreach (var board in _boards)
            await board.OnSold(_sold);
        return _sold;
    }

    public Task Watch(ISalesBoard board) => Task.FromResult(_boards.Add(board));

    public Task<int> Sold() => Task.FromResult(_sold);

    public Task<string> Buyer() => Task.FromResult(CallerName ?? "nobody");
}

/// <summary>An ordinary grain that uses the replicated box office.</summary>
[RandomPlacement]
public sealed class TicketAgent(IPbftClient client, ILocalSiloDetails silo) : Grain, ITicketAgent
{
    private readonly List<string> _heard = [];

    public async Task<(int Ticket, int SiloPort)> Buy(string order) =>
        (
            await GrainFactory.GetGrain<IBoxOffice>(BoxOffice.Main).WithCallId(order).Sell(order),
            silo.SiloAddress.Endpoint.Port
        );

    public Task<string> AskAs(string user) =>
        client
            .ForUser(new ClaimsPrincipal(new ClaimsIdentity([new Claim(ClaimTypes.Name, user)], "test")), "theatre")
            .GetGrain<IBoxOffice>(BoxOffice.Main)
            .Buyer();

    public Task Subscribe() =>
        this.GetStreamProvider(BoxOffice.Sales)
            .GetStream<string>(BoxOffice.Sales, BoxOffice.Main)
            .SubscribeAsync(
                (order, _) =>
                {
                    _heard.Add(order);
                    return Task.CompletedTask;
                }
            );

    public Task<string[]> Heard() => Task.FromResult(_heard.ToArray());
}
