namespace OrleansPbft.Core.Tests;

public sealed class DraftOrderTests
{
    [Fact]
    public void A_client_whose_outcome_has_left_no_room_for_later_requests_comes_last_in_the_next_draft()
    {
        var (order, services) = (new DraftOrder(), new EndorsedServices(Mask: 1, Count: 1));
        var draft = BatchEncoding.Encode(new Instant(1), [RequestOf(1), RequestOf(2), RequestOf(3)]);
        var outcome = new BatchOutcome(Digest.Zero, [new byte[1000], new byte[10], default], FailsNext: false, []);

        order.OnEndorsed(BatchEncoding.Encode(draft, outcome), services);

        Assert.Equal(
            [new(2), new(3), new ClientId(1)],
            order.Sort(draft.Requests, services).Select(static request => request.Id.Client)
        );
    }

    private static Request RequestOf(uint client) => new(new(new(client), default, 1), [new byte[1]], new byte[1]);
}
