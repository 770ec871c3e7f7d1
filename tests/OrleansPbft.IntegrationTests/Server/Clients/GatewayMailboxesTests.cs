using OrleansPbft.Tests;

namespace OrleansPbft.Server.Tests;

public sealed class GatewayMailboxesTests
{
    private static readonly Envelope Reply = new(new byte[] { 1, 2, 3 }, origin: 0);

    private readonly ReplyRouter _replies = new();
    private readonly ManualTime _time = new();

    [Fact]
    public async Task A_flood_of_listeners_is_bounded_and_does_not_close_a_mailbox_that_is_polled()
    {
        var mailboxes = new GatewayMailboxes(_replies, _time, TimeSpan.FromHours(1));
        var (honest, listener) = (new ClientId(0), Guid.NewGuid());
        mailboxes.ExpectReplies(honest, listener, request: default);

        for (var i = 1u; i <= 3 * GatewayMailboxes.MaxListeners; i++)
        {
            mailboxes.ExpectReplies(new(i), Guid.NewGuid(), request: default);
            mailboxes.Of(honest, listener);
        }

        Assert.InRange(mailboxes.Count, 2, GatewayMailboxes.MaxListeners);
        Assert.Equal(mailboxes.Count, _replies.Count);
        Assert.True(_replies.Route(honest, new(0), Reply));
        Assert.Equal([Reply.Bytes], await mailboxes.Of(honest, listener).TakeAsync());
    }

    [Fact]
    public async Task The_poll_of_another_client_closes_an_idle_mailbox()
    {
        var mailboxes = new GatewayMailboxes(_replies, _time, TimeSpan.FromMilliseconds(1));
        var (idle, other) = (new ClientId(1), new ClientId(2));
        mailboxes.ExpectReplies(idle, Guid.Empty, request: default);
        Assert.True(_replies.Route(idle, new(0), Reply));

        await Poll.UntilAsync(() =>
        {
            _time.Advance(TimeSpan.FromSeconds(2));
            mailboxes.Of(other, Guid.Empty);
            return !_replies.Route(idle, new(0), Reply);
        });
    }
}
