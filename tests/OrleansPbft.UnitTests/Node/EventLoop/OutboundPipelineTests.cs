using System.Buffers;
using OrleansPbft.Core;
using OrleansPbft.Node.Tests.EventLoop.Support;
using OrleansPbft.Tests;

namespace OrleansPbft.Node.Tests.EventLoop;

public sealed class OutboundPipelineTests
{
    /// <summary>
    /// A few large results can take too much memory. So the machine also waits if too many bytes wait for their tags,
    /// not only if too many effects do.
    /// </summary>
    [Fact]
    public void Large_results_that_wait_hold_up_the_machine()
    {
        // Nothing is authenticated.
        var context = Loops.MakeContext(new(), new RequestVerifier(), new ManualTime()) with { Run = static _ => { } };
        var pipeline = new OutboundPipeline(context, static failure => throw failure);
        var answer = LargeAnswer();

        pipeline.Add(answer);
        pipeline.Flush();
        Assert.True(pipeline.HasRoom);
        pipeline.Add(answer);
        pipeline.Flush();
        Assert.False(pipeline.HasRoom);
    }

    /// <summary>
    /// A batch can have 64 MiB of results. The backups would hear nothing until all of them were authenticated.
    /// </summary>
    [Fact]
    public void A_heartbeat_waits_only_for_a_slice_of_large_results()
    {
        var (pool, sent) = (new Queue<IThreadPoolWorkItem>(), new SentMessages());
        var context = Loops.MakeContext(new(), new RequestVerifier(), new ManualTime()) with
        {
            Run = pool.Enqueue,
            Outgoing = sent,
        };
        var pipeline = new OutboundPipeline(context, static failure => throw failure);
        var reply = new Reply(default, default, default, ReplyStatus.Executed, new byte[1 << 20], default);
        for (var i = 0; i < 100; i++)
            pipeline.Add(Effect.Answer(reply));
        pipeline.Flush();
        var room = pipeline.WhenRoomAsync();
        pool.Dequeue().Execute();

        pipeline.Add(Effect.Broadcast(new Suspect(default, default)));
        pipeline.Flush();
        pool.Dequeue().Execute();

        Assert.Equal((1, 8, false), (sent.Messages.Count, sent.Replies, room.IsCompleted));
        while (pool.TryDequeue(out var work))
            work.Execute();
        Assert.Equal((100, true), (sent.Replies, room.IsCompleted));
    }

    private static Effect LargeAnswer()
    {
        var options = new ProtocolOptions
        {
            Cluster = new(1),
            MaxResultBytes = 40 << 20,
            MaxSessionReplyBytes = 40 << 20,
        };
        var outbox = new Outbox();
        var replica = new Replica(new(0), options, new(options, new(42), new LargeResults()));
        replica.Start(new(1), outbox);
        replica.Step(new(2), Input.Of(new Read(new(1), number: 1, [new byte[1]], new byte[100])), outbox);
        return Assert.Single(outbox.Effects.ToArray(), static effect => effect.Kind == EffectKind.AnswerRead);
    }

    private sealed class LargeResults : IStateMachine
    {
        public string Name => "Large/1";

        public StateTree State { get; } = new();

        public void Apply(ReadOnlySpan<byte> operation, in OperationContext context, IBufferWriter<byte> result) =>
            Query(operation, result);

        public void Query(ReadOnlySpan<byte> operation, IBufferWriter<byte> result)
        {
            result.GetSpan(39 << 20);
            result.Advance(39 << 20);
        }

        public bool Restore(StateTree state) => true;
    }
}
