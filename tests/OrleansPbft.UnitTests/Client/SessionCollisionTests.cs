using OrleansPbft.Core;
using OrleansPbft.Tests;

namespace OrleansPbft.Client.Tests;

/// <summary>
/// Two programs with the same client key may choose the same session id. Neither may accept the other's results.
/// </summary>
public sealed class SessionCollisionTests
{
    [Theory]
    [InlineData((byte)ReplyStatus.Executed)]
    [InlineData((byte)ReplyStatus.ResultDropped)]
    public async Task A_reply_to_another_request_with_the_same_number_is_ignored(byte status)
    {
        await using var test = new ClientUnderTest();
        var (call, sent) = await test.SubmitNextAsync();
        var other = new Request(sent.Request, [ClientUnderTest.Bytes("another operation")], default).ComputeDigest();

        foreach (var replica in new[] { 0, 1 })
        {
            test.Transport.Deliver(
                test.Replicas.Sign(
                    replica,
                    sent.Request,
                    (ReplyStatus)status,
                    SignedReplicas.Results("r"),
                    executed: other
                )
            );
        }

        await Assert.ThrowsAsync<PbftSessionLostException>(call.InTime);
        var (next, again) = await test.SubmitNextAsync();
        Assert.NotEqual(sent.Request.Session, again.Request.Session);
        test.Reply(again, ReplyStatus.Executed, replicas: [0, 1]);
        Assert.Equal("r", ClientUnderTest.Text(await next.InTime()));
    }

    [Fact]
    public async Task One_Byzantine_replica_cannot_end_a_session_with_another_digest()
    {
        await using var test = new ClientUnderTest();
        var (call, sent) = await test.SubmitNextAsync();

        test.Reply(sent, ReplyStatus.Executed, replicas: [0]);
        test.Transport.Deliver(
            test.Replicas.Sign(
                3,
                sent.Request,
                ReplyStatus.Executed,
                SignedReplicas.Results("r"),
                executed: Digest.Of([1])
            )
        );
        test.Reply(sent, ReplyStatus.Executed, replicas: [1]);

        Assert.Equal("r", ClientUnderTest.Text(await call.InTime()));
    }
}
