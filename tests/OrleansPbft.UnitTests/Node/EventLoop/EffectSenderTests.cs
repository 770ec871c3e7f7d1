using OrleansPbft.Core;
using OrleansPbft.Node.Tests.EventLoop.Support;

namespace OrleansPbft.Node.Tests.EventLoop;

public sealed class EffectSenderTests
{
    private static readonly Effect LargeAnswer = Effect.Answer(
        new Reply(default, default, default, ReplyStatus.Executed, new byte[1 << 20], default)
    );

    private readonly LoopUnderTest _replica = new();
    private readonly EffectSender _sender;

    public EffectSenderTests() => _sender = new(_replica.Context);

    /// <summary>A few large results can take too much memory, so the loop takes no inputs while too many bytes wait.</summary>
    [Fact]
    public void Too_many_bytes_of_unsent_results_pause_the_replica()
    {
        Answer(times: 32);
        Assert.True(_sender.HasRoom);

        Answer(times: 1);
        Assert.False(_sender.HasRoom);

        _sender.Flush(default);
        Assert.True(_sender.HasRoom);
    }

    /// <summary>
    /// A batch can have 64 MiB of results. The backups would hear nothing until all of them were authenticated.
    /// </summary>
    [Fact]
    public void A_heartbeat_waits_for_only_one_slice_of_large_results()
    {
        Answer(times: 100);
        _sender.Flush(default);

        _sender.Add(default, Effect.Broadcast(new Suspect(default, default)), trace: default);
        _sender.Flush(default);
        Assert.Equal((1, 8, 92), (_replica.Sent.Messages.Count, _replica.Sent.Replies, _sender.Waiting));

        while (_sender.Waiting > 0)
            _sender.Flush(default);
        Assert.Equal((100, true), (_replica.Sent.Replies, _sender.HasRoom));
    }

    private void Answer(int times)
    {
        for (var i = 0; i < times; i++)
            _sender.Add(default, LargeAnswer, trace: default);
    }
}
