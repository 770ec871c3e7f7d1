namespace OrleansPbft.Core.Tests;

/// <summary>The layout of frames, and the limited queue in which they wait.</summary>
public sealed class FrameTests
{
    /// <summary>docs/reference/wire-format.md: length (u32, little-endian) ‖ replica (u8) ‖ envelope.</summary>
    [Fact]
    public void A_frame_contains_the_envelope_length_the_replica_and_the_envelope()
    {
        Assert.Equal([3, 0, 0, 0, 2, 7, 8, 9], Frame(new byte[] { 7, 8, 9 }, to: 2));
    }

    [Fact]
    public void Frames_are_read_back_one_after_another()
    {
        byte[] message = [.. Frame(new byte[] { 1 }, to: 0), .. Frame(Array.Empty<byte>(), to: 3)];
        var reader = new WireReader(message);

        Assert.Equal(RejectReason.None, LinkFrame.TryRead(ref reader, 4, 100, out var first, out var envelope));
        Assert.Equal(RejectReason.None, LinkFrame.TryRead(ref reader, 4, 100, out var second, out var none));

        Assert.Equal((0, 1, 3, 0, 0), (first.Index, envelope.Length, second.Index, none.Length, reader.Remaining));
    }

    [Theory]
    [InlineData(new byte[] { }, RejectReason.Truncated)]
    [InlineData(new byte[] { 1, 0, 0 }, RejectReason.Truncated)]
    [InlineData(new byte[] { 1, 0, 0, 0 }, RejectReason.Truncated)]
    [InlineData(new byte[] { 2, 0, 0, 0, 0, 1 }, RejectReason.Truncated)]
    [InlineData(new byte[] { 101, 0, 0, 0, 0 }, RejectReason.TooLarge)]
    [InlineData(new byte[] { 255, 255, 255, 255, 0 }, RejectReason.TooLarge)]
    [InlineData(new byte[] { 0, 0, 0, 0, 4 }, RejectReason.SenderNotInCluster)]
    internal void An_invalid_frame_is_refused_with_the_reason(byte[] bytes, RejectReason expected)
    {
        var reader = new WireReader(bytes);

        Assert.Equal(expected, LinkFrame.TryRead(ref reader, replicas: 4, maxEnvelopeBytes: 100, out _, out _));
    }

    /// <summary>The bytes that wait are limited. The oldest frames make room for new ones.</summary>
    [Fact]
    public void The_oldest_frames_make_room_for_the_newest()
    {
        var frames = new OutgoingFrames(maxBytes: 3 * LinkFrame.BytesOf(10));
        for (byte i = 0; i < 3; i++)
            Assert.True(frames.TryAdd(new(i), new byte[10]));
        Assert.False(frames.TryAdd(new(3), new byte[10]));

        Assert.Equal(2, frames.AddDroppingOldest(new(3), new byte[20]));
        // This frame can never fit, so no other frame is dropped for it.
        Assert.Equal(1, frames.AddDroppingOldest(new(4), new byte[1000]));

        var message = new byte[frames.NextMessageBytes(1000)];
        frames.TakeMessage(message);
        Assert.Equal((2, 3), (message[4], message[LinkFrame.BytesOf(10) + 4]));
        Assert.Equal((0, 0), (frames.Count, frames.Bytes));
    }

    /// <summary>Many small frames share a message. A frame that is too large for that has its own.</summary>
    [Fact]
    public void Frames_are_packed_up_to_the_size_of_a_message()
    {
        var frames = new OutgoingFrames(maxBytes: 10_000);
        foreach (var bytes in new[] { 10, 10, 500, 10 })
            Assert.True(frames.TryAdd(new(0), new byte[bytes]));

        var messages = new List<int>();
        while (frames.Count > 0)
        {
            messages.Add(frames.NextMessageBytes(100));
            frames.TakeMessage(new byte[messages[^1]]);
        }

        Assert.Equal([2 * LinkFrame.BytesOf(10), LinkFrame.BytesOf(500), LinkFrame.BytesOf(10)], messages);
    }

    [Fact]
    public void No_message_ends_between_a_trace_and_its_frame()
    {
        var frames = new OutgoingFrames(maxBytes: 10_000);
        var trace = LinkNotice.OfTrace(
            System.Diagnostics.ActivityContext.Parse("00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01", null)
        )!;
        Assert.True(frames.TryAdd(new(0), new byte[10]) && frames.TryAdd(new(0), new byte[500], trace));

        Assert.Equal(LinkFrame.BytesOf(10), frames.NextMessageBytes(100));
        frames.TakeMessage(new byte[LinkFrame.BytesOf(10)]);
        Assert.Equal(LinkFrame.BytesOf(trace.Length) + LinkFrame.BytesOf(500), frames.NextMessageBytes(100));
    }

    /// <summary>
    /// docs/reference/wire-format.md: 17, 0, 0, 0 ‖ 255 ‖ 1 ‖ the client's id. Bytes that are cut short or differ are
    /// neither a notice nor a frame.
    /// </summary>
    [Fact]
    public void A_notice_is_read_as_a_notice_and_never_as_an_envelope()
    {
        var client = new ClientId(7);
        var message = Frame(LinkNotice.OfNotListed(client), to: LinkNotice.Replica);
        var reader = new WireReader(message);
        var asFrame = new WireReader(message);

        Assert.Equal([17, 0, 0, 0, 255, 1], message[..6]);
        Assert.True(LinkNotice.TryReadNotListed(ref reader, out var told));
        Assert.Equal((client, 0), (told, reader.Remaining));
        Assert.Equal(
            RejectReason.SenderNotInCluster,
            LinkFrame.TryRead(ref asFrame, ClusterSize.MaxReplicas, 100, out _, out _)
        );
        for (var length = 0; length < message.Length; length++)
            ExpectNone(message[..length]);
        for (var i = 0; i < 6; i++)
        {
            var other = (byte[])message.Clone();
            other[i] ^= 2;
            ExpectNone(other);
        }

        static void ExpectNone(byte[] bytes)
        {
            var reader = new WireReader(bytes);
            Assert.False(LinkNotice.TryReadNotListed(ref reader, out _));
            Assert.Equal(0, reader.Position);
        }
    }

    /// <summary>When a link is lost, the oldest frames are dropped, and no more than necessary.</summary>
    [Fact]
    public void The_oldest_frames_are_dropped_until_the_rest_is_within_the_limit()
    {
        var frames = new OutgoingFrames(maxBytes: 1000);
        for (byte i = 0; i < 4; i++)
            Assert.True(frames.TryAdd(new(i), new byte[10]));

        Assert.Equal(0, frames.DropOldest(4 * LinkFrame.BytesOf(10)));
        Assert.Equal(2, frames.DropOldest((3 * LinkFrame.BytesOf(10)) - 1));
        Assert.Equal((2, 2 * LinkFrame.BytesOf(10)), (frames.Count, frames.Bytes));
        var message = new byte[frames.NextMessageBytes(1000)];
        frames.TakeMessage(message);
        Assert.Equal((2, 3), (message[4], message[LinkFrame.BytesOf(10) + 4]));
    }

    /// <summary>All the room can be used, but not one byte more.</summary>
    [Fact]
    public void Queue_capacity_is_counted_to_the_byte()
    {
        var frames = new OutgoingFrames(maxBytes: LinkFrame.BytesOf(10) + LinkFrame.BytesOf(5));
        Assert.True(frames.TryAdd(new(0), new byte[10]));
        Assert.False(frames.HasRoom(6));
        Assert.True(frames.HasRoom(5));
        Assert.Equal(0, frames.AddDroppingOldest(new(1), new byte[5]));
        // This frame is exactly as large as the queue's capacity.
        Assert.Equal(2, frames.AddDroppingOldest(new(2), new byte[15 + LinkFrame.HeaderBytes]));
        Assert.Equal((1, LinkFrame.BytesOf(10) + LinkFrame.BytesOf(5)), (frames.Count, frames.Bytes));

        frames = new(maxBytes: frames.Bytes);
        Assert.Equal((0, 0, 0), (frames.Count, frames.Bytes, frames.NextMessageBytes(100)));
        Assert.True(frames.TryAdd(new(0), new byte[10]));
        // A frame that just fits is included.
        Assert.Equal(LinkFrame.BytesOf(10), frames.NextMessageBytes(LinkFrame.BytesOf(10)));
        Assert.True(frames.TryAdd(new(0), new byte[5]));
        Assert.Equal(frames.Bytes, frames.NextMessageBytes(frames.Bytes));
        Assert.Equal(LinkFrame.BytesOf(10), frames.NextMessageBytes(frames.Bytes - 1));
    }

    /// <summary>An envelope of the maximal length is read. Its replica must belong to the cluster.</summary>
    [Fact]
    public void The_longest_envelope_and_the_last_replica_are_read()
    {
        var reader = new WireReader(Frame(new byte[100], to: 3));

        Assert.Equal(RejectReason.None, LinkFrame.TryRead(ref reader, 4, 100, out var replica, out var envelope));
        Assert.Equal((3, 100), (replica.Index, envelope.Length));
    }

    /// <summary>
    /// A trace notice is 56, 0, 0, 0 ‖ 255 ‖ 2 ‖ the trace parent in ASCII (docs/reference/wire-format.md).
    /// </summary>
    [Fact]
    public void A_trace_is_read_as_a_trace_and_never_as_an_envelope()
    {
        const string Parent = "00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01";
        var message = Frame(LinkNotice.OfTrace(TraceContext.Parse(Parent))!, to: LinkNotice.Replica);
        var reader = new WireReader(message);
        var asFrame = new WireReader(message);

        Assert.Equal([56, 0, 0, 0, 255, 2, (byte)'0'], message[..7]);
        Assert.True(LinkNotice.TryReadTrace(ref reader, out var told));
        Assert.Equal((Parent, 0), (told.ToTraceParent(), reader.Remaining));
        Assert.Equal(
            RejectReason.SenderNotInCluster,
            LinkFrame.TryRead(ref asFrame, ClusterSize.MaxReplicas, 100, out _, out _)
        );
        for (var length = 0; length < message.Length; length++)
            ExpectNone(message[..length]);
        for (var i = 0; i < 6; i++)
            ExpectNone(With(i, (byte)(message[i] ^ 4)));
        var malformed = new WireReader(With(20, 27));
        Assert.True(LinkNotice.TryReadTrace(ref malformed, out told));
        Assert.Equal(default, told);
        Assert.Null(LinkNotice.OfTrace(default));

        byte[] With(int at, byte value)
        {
            var other = (byte[])message.Clone();
            other[at] = value;
            return other;
        }

        static void ExpectNone(byte[] bytes)
        {
            var reader = new WireReader(bytes);
            Assert.False(LinkNotice.TryReadTrace(ref reader, out var none));
            Assert.Equal((0, default), (reader.Position, none));
        }
    }

    /// <summary>
    /// A notice without its envelope would be applied to the next envelope. So either both find room, or neither does.
    /// </summary>
    [Fact]
    public void A_notice_and_its_envelope_are_queued_together_or_not_at_all()
    {
        var notice = new byte[6];
        var frames = new OutgoingFrames(maxBytes: LinkFrame.BytesOf(10) + LinkFrame.BytesOf(notice.Length));

        Assert.False(frames.TryAdd(new(3), new byte[11], notice));
        Assert.Equal(0, frames.Count);
        Assert.True(frames.TryAdd(new(3), new byte[10], notice));
        var message = new byte[frames.NextMessageBytes(1000)];
        frames.TakeMessage(message);

        Assert.Equal((LinkNotice.Replica, 3), (message[4], message[LinkFrame.BytesOf(notice.Length) + 4]));
        Assert.Equal(0, frames.Bytes);
    }

    private static byte[] Frame(ReadOnlyMemory<byte> envelope, int to = 0)
    {
        var frame = new byte[LinkFrame.BytesOf(envelope.Length)];
        var writer = new WireWriter(frame);
        LinkFrame.Write(ref writer, new(to), envelope.Span);
        return frame;
    }
}
