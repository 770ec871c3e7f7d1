namespace OrleansPbft.Core.Tests;

public sealed class DraftOrderTests : DraftTestBase
{
    private readonly EndorsedServices _services = NewReplica().State.Endorsed;
    private readonly DraftOrder _order = new();

    [Fact]
    public void The_client_of_the_latest_disagreement_comes_last_among_the_calls()
    {
        Disagree(Call(client: 2), hasFailed: true);
        Disagree(Call(client: 1), hasFailed: true);

        Assert.Equal(
            [Make.Client(3), Make.Client(2), Make.Client(1), Make.Client(4)],
            Sort(Make.Ping(client: 4), Call(2, client: 1), Call(2, client: 2), Call(2, client: 3))
        );
    }

    [Fact]
    public void A_request_that_was_neither_accepted_nor_failed_comes_first()
    {
        Disagree(Call(client: 1), hasFailed: false);

        Assert.Equal([Make.Client(1), Make.Client(2)], Sort(Call(client: 2), Call(client: 1)));
    }

    private IEnumerable<ClientId> Sort(params Request[] requests) =>
        _order.Sort([.. requests], _services).Select(static request => request.Id.Client);

    private void Disagree(Request request, bool hasFailed) =>
        _order.OnEndorsed(
            BatchEncoding.Encode(Make.Batch(Make.Noon, request), new(default, [], hasFailed, [])),
            _services
        );
}
