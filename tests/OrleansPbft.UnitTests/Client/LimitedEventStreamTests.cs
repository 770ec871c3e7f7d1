using System.Text;
using OrleansPbft.Admin;
using OrleansPbft.Tests;

namespace OrleansPbft.Client.Tests;

/// <summary>Server-sent events that arrive in pieces of any size.</summary>
public sealed class LimitedEventStreamTests
{
    private const string Said =
        ": here\n\nevent: status\ndata: {\"n\":4}\n\nevent: protocol\nid: 7\ndata: one\ndata: two\n\r\nretry: 5\n\ndata:bare\r\n\r\nevent: cut\ndata: off";

    [Theory]
    [InlineData(1)]
    [InlineData(2)]
    [InlineData(7)]
    [InlineData(4096)]
    public async Task Events_that_arrive_in_pieces_are_read_whole(int pieceBytes)
    {
        var events = await ReadAsync(new Pieces(Encoding.UTF8.GetBytes(Said), pieceBytes));

        // An event that was cut off is not reported.
        Assert.Equal([("status", "{\"n\":4}"), ("protocol", "one\ntwo"), ("message", "bare")], events);
    }

    [Fact]
    public async Task A_silent_stream_is_given_up_after_5_s()
    {
        var time = new ManualTime();

        var reading = ReadAsync(new System.IO.Pipelines.Pipe().Reader.AsStream(), time);
        time.Advance(TimeSpan.FromSeconds(5));

        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => reading.InTime());
    }

    [Fact]
    public async Task Long_events_are_read_and_an_endless_event_is_refused()
    {
        var events = await ReadAsync(Repeat($"data: {new string('x', 500_000)}\n\n", times: 5));

        Assert.Equal(Enumerable.Repeat(500_000, 5), events.Select(static item => item.Data.Length));
        await Assert.ThrowsAsync<InvalidDataException>(() => ReadAsync(Repeat("x", 2 * LimitedEventStream.MaxBytes)));
        await Assert.ThrowsAsync<InvalidDataException>(() =>
            ReadAsync(Repeat("data: xxx\n", LimitedEventStream.MaxBytes / 5))
        );

        static MemoryStream Repeat(string text, int times) =>
            new(Encoding.UTF8.GetBytes(string.Concat(Enumerable.Repeat(text, times))));
    }

    private static async Task<List<(string Name, string Data)>> ReadAsync(Stream body, TimeProvider? time = null)
    {
        await using var limited = new LimitedEventStream(body, time);
        return await limited
            .ReadEventsAsync(TestContext.Current.CancellationToken)
            .Select(static item => (item.EventType, Encoding.UTF8.GetString(item.Data)))
            .ToListAsync(TestContext.Current.CancellationToken);
    }

    /// <summary>Returns only a few bytes at a time.</summary>
    private sealed class Pieces(byte[] bytes, int pieceBytes) : MemoryStream(bytes)
    {
        public override ValueTask<int> ReadAsync(Memory<byte> buffer, CancellationToken cancellationToken = default) =>
            base.ReadAsync(buffer[..Math.Min(buffer.Length, pieceBytes)], cancellationToken);
    }
}
