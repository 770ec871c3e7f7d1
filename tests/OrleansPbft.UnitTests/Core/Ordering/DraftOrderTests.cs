namespace OrleansPbft.Core.Tests;

public sealed class DraftOrderTests
{
    [Theory]
    [InlineData(100_000, 1)]
    [InlineData(100, 2)]
    public void The_client_that_exhausted_the_size_or_time_limit_comes_last_in_the_next_draft(int firstBytes, uint last)
    {
        var (order, services) = (new DraftOrder(), new EndorsedServices(Index: 0, Count: 1, MaxCalls: 1024));
        var draft = BatchEncoding.Encode(new Instant(1), [RequestOf(1), RequestOf(2), RequestOf(3)]);
        var outcome = new BatchOutcome(
            Digest.Zero,
            [new byte[firstBytes], new byte[10], default],
            FailsNext: false,
            []
        );

        order.OnEndorsed(BatchEncoding.Encode(draft, outcome), services);

        Assert.Equal(
            [new(3 - last), new(3), new ClientId(last)],
            order.Sort(draft.Requests, services).Select(static request => request.Id.Client)
        );
    }

    [Fact]
    public void Each_undecided_request_heads_one_draft_oldest_first()
    {
        var (order, services) = (new DraftOrder(), new EndorsedServices(Index: 0, Count: 1, MaxCalls: 1024));

        AcceptOnlyFirst(RequestOf(1), RequestOf(3));
        AcceptOnlyFirst(RequestOf(1), RequestOf(2));
        Assert.Equal([new(3), new(2), new ClientId(1)], Sort());

        AcceptOnlyFirst(RequestOf(3));
        Assert.Equal([new(2), new(1), new ClientId(3)], Sort());

        void AcceptOnlyFirst(params Request[] requests) =>
            order.OnEndorsed(
                BatchEncoding.Encode(Make.Batch(Make.Noon, requests), new(Digest.Zero, [new byte[1]], false, [])),
                services
            );

        IEnumerable<ClientId> Sort() =>
            order
                .Sort([RequestOf(1), RequestOf(2), RequestOf(3)], services)
                .Select(static request => request.Id.Client);
    }

    private static Request RequestOf(uint client) => new(new(new(client), default, 1), [new byte[1]], new byte[1]);
}
