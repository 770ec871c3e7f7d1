using OrleansPbft.Core;
using OrleansPbft.Node.Tests.EventLoop.Support;

namespace OrleansPbft.Node.Tests.EventLoop;

/// <summary>
/// A Byzantine replica keeps signed messages of other replicas, and repeats them. If only the sender may deliver a
/// message, such a copy does not count.
/// </summary>
/// <remarks>
/// If such copies counted, replayed FETCH-CHUNKS would use up their sender's rate limit, so that it never got the
/// state. Old session keys would break the MACs between two correct replicas. An old CHECKPOINT would replace the one
/// that its sender signed after repairing its state.
/// </remarks>
public sealed class ForwardedMessageTests
{
    [Theory]
    [InlineData(MessageKind.FetchChunks, 1, 0)]
    [InlineData(MessageKind.FetchChunks, 2, 1)]
    [InlineData(MessageKind.FetchChunks, IncomingEnvelope.FromClients, 0)]
    [InlineData(MessageKind.Checkpoint, 1, 0)]
    [InlineData(MessageKind.Checkpoint, 2, 1)]
    [InlineData(MessageKind.Checkpoint, IncomingEnvelope.FromClients, 0)]
    internal void A_request_to_fetch_chunks_or_a_checkpoint_is_accepted_only_from_its_sender(
        MessageKind kind,
        int relayedBy,
        int taken
    )
    {
        var replica = new LoopUnderTest();
        IPeerMessage message =
            kind == MessageKind.Checkpoint
                ? new Checkpoint(new(128), default, new(2))
                : new FetchChunks(new(128), [ChunkId.Header(new(128))], new(2));
        var envelope = LoopUnderTest.SignerOf(2).Sign(message);

        replica.Loop.Deliver(new(envelope, relayedBy));
        var observer = replica.Run().Observed;

        Assert.Equal(taken, observer.Steps.Count(step => step.Input.Kind == message.AsInput().Kind));
        Assert.Equal(1 - taken, observer.Rejected.GetValueOrDefault(RejectReason.Repeated));
    }

    /// <summary>
    /// Correct replicas forward only requests, proposals and the messages that prove a view change or a stable
    /// checkpoint.
    /// </summary>
    [Fact]
    public void Evidence_and_requests_may_be_forwarded_by_any_replica()
    {
        MessageKind[] forwarded =
        [
            MessageKind.PrePrepare,
            MessageKind.Suspect,
            MessageKind.ViewChange,
            MessageKind.NewView,
            MessageKind.StableCheckpoint,
        ];
        foreach (
            var kind in Enum.GetValues<MessageKind>()
                .Where(static kind => kind != MessageKind.None && !EnvelopeEncoding.IsOfClients(kind))
        )
        {
            Assert.Equal(
                (kind, !forwarded.Contains(kind)),
                (kind, EnvelopeEncoding.IsRepeated(HeaderOf(kind, sender: 2), relayedBy: 1, receiver: new(0)))
            );
            Assert.False(EnvelopeEncoding.IsRepeated(HeaderOf(kind, sender: 2), relayedBy: 2, receiver: new(0)));
        }

        Assert.False(
            EnvelopeEncoding.IsRepeated(HeaderOf(MessageKind.Request, sender: 2), relayedBy: 1, receiver: new(0))
        );
        Assert.True(EnvelopeEncoding.IsRepeated(HeaderOf(MessageKind.Read, sender: 2), relayedBy: 1, receiver: new(0)));
        Assert.False(
            EnvelopeEncoding.IsRepeated(
                HeaderOf(MessageKind.Read, sender: 2),
                IncomingEnvelope.FromClients,
                receiver: new(0)
            )
        );
    }

    /// <summary>
    /// If a replica restarts with its clock set back, others may send it its own session key. It then knows its latest
    /// generation.
    /// </summary>
    [Fact]
    public void A_replica_may_be_shown_its_own_session_key()
    {
        Assert.False(
            EnvelopeEncoding.IsRepeated(HeaderOf(MessageKind.SessionKey, sender: 0), relayedBy: 1, receiver: new(0))
        );
        Assert.True(
            EnvelopeEncoding.IsRepeated(HeaderOf(MessageKind.Status, sender: 0), relayedBy: 1, receiver: new(0))
        );
    }

    private static byte[] HeaderOf(MessageKind kind, int sender)
    {
        var header = new byte[EnvelopeEncoding.HeaderBytes(kind)];
        var writer = new WireWriter(header);
        EnvelopeEncoding.WriteHeader(ref writer, kind, default, new(sender), bodyBytes: 0);
        return header;
    }
}
