using OrleansPbft.Core;
using OrleansPbft.Tests;

namespace OrleansPbft.Client.Tests;

/// <summary>A cluster that was restored from a backup gives out session numbers again, perhaps to another program with the same key.</summary>
public sealed class RestoredClusterTests
{
    [Theory]
    [InlineData((byte)ReplyStatus.Executed)]
    [InlineData((byte)ReplyStatus.ResultDropped)]
    public async Task The_reply_to_another_request_with_the_same_number_is_not_taken_for_an_answer(byte status)
    {
        await using var test = new ClientUnderTest();
        var (call, sent) = await test.SubmitFirstAsync();
        var other = new Request(sent.Request, [ClientUnderTest.Bytes("another operation")], default).ComputeDigest();

        foreach (var replica in new[] { 0, 1 })
        {
            test.Transport.Deliver(test.Replicas.Seal(replica, sent.Request, (ReplyStatus)status, SealedReplicas.Results("r"), executed: other));
        }


        await Assert.ThrowsAsync<PbftSessionLostException>(call.InTime);
        var (next, again) = await test.SubmitFirstAsync(session: 2);
        test.Reply(again, ReplyStatus.Executed, replicas: [0, 1]);
        Assert.Equal("r", ClientUnderTest.Text(await next.InTime()));
    }

    [Fact]
    public async Task One_liar_cannot_end_a_session_with_another_digest()
    {
        await using var test = new ClientUnderTest();
        var (call, sent) = await test.SubmitFirstAsync();

        test.Reply(sent, ReplyStatus.Executed, replicas: [0]);
        test.Transport.Deliver(test.Replicas.Seal(3, sent.Request, ReplyStatus.Executed, SealedReplicas.Results("r"), executed: Digest.Of([1])));
        test.Reply(sent, ReplyStatus.Executed, replicas: [1]);

        Assert.Equal("r", ClientUnderTest.Text(await call.InTime()));
    }
}
