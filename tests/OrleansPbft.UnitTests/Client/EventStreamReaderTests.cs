using System.Text;
using OrleansPbft.Admin;
using OrleansPbft.Tests;

namespace OrleansPbft.Client.Tests;

/// <summary>Server-sent events that arrive in pieces of any size.</summary>
public sealed class EventStreamReaderTests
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
        var reader = new EventStreamReader(new Pieces(Encoding.UTF8.GetBytes(Said), pieceBytes));
        var events = new List<(string, string)>();
        while (await reader.ReadAsync(TestContext.Current.CancellationToken) is { } next)
            events.Add((next.Name, Encoding.UTF8.GetString(next.Data)));

        // An event that was cut off is not reported.
        Assert.Equal([("status", "{\"n\":4}"), ("protocol", "one\ntwo"), ("message", "bare")], events);
    }

    [Fact]
    public async Task A_silent_stream_is_given_up_after_5_s()
    {
        var time = new ManualTime();
        var reader = new EventStreamReader(new System.IO.Pipelines.Pipe().Reader.AsStream(), time);

        var reading = reader.ReadAsync(TestContext.Current.CancellationToken).AsTask();
        time.Advance(TimeSpan.FromSeconds(5));

        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => reading.InTime());
    }

    [Fact]
    public async Task A_long_event_is_read_and_an_endless_event_is_refused()
    {
        var fits = $"data: {new string('x', 500_000)}\n\n";
        var read = await new EventStreamReader(new MemoryStream(Encoding.UTF8.GetBytes(fits))).ReadAsync(
            TestContext.Current.CancellationToken
        );
        Assert.Equal(500_000, read!.Value.Data.Length);

        var line = new MemoryStream(Encoding.UTF8.GetBytes("data: " + new string('x', 2 * EventStreamReader.MaxBytes)));
        await Assert.ThrowsAsync<InvalidDataException>(async () =>
            await new EventStreamReader(line).ReadAsync(TestContext.Current.CancellationToken)
        );

        var lines = new MemoryStream(
            Encoding.UTF8.GetBytes(
                string.Concat(
                    Enumerable.Repeat($"data: {new string('x', 10_000)}\n", 2 * EventStreamReader.MaxBytes / 10_000)
                )
            )
        );
        await Assert.ThrowsAsync<InvalidDataException>(async () =>
            await new EventStreamReader(lines).ReadAsync(TestContext.Current.CancellationToken)
        );
    }

    /// <summary>Returns only a few bytes at a time.</summary>
    private sealed class Pieces(byte[] bytes, int pieceBytes) : MemoryStream(bytes)
    {
        public override ValueTask<int> ReadAsync(Memory<byte> buffer, CancellationToken cancellationToken = default) =>
            base.ReadAsync(buffer[..Math.Min(buffer.Length, pieceBytes)], cancellationToken);
    }
}
