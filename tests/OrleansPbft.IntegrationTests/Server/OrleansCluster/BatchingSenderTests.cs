using System.Collections.Immutable;
using System.Threading.Channels;
using OrleansPbft.Server.Tests.Support;
using OrleansPbft.Tests;

namespace OrleansPbft.Server.Tests;

/// <summary>Messages to another silo wait in a bounded queue, and leave in order, many with each call.</summary>
public sealed class BatchingSenderTests
{
    private const int MiB = 1 << 20;

    private readonly ManualTime _time = new();
    private readonly Channel<Call> _calls = Channel.CreateUnbounded<Call>();
    private readonly Channel<Exception?> _told = Channel.CreateUnbounded<Exception?>();
    private readonly BatchingSender<(int Number, int Bytes)> _queue;

    public BatchingSenderTests() =>
        _queue = new(Receive, static message => message.Bytes, failure => _told.Writer.TryWrite(failure), _time);

    [Theory]
    [InlineData(600, 1, new[] { 256, 256, 88 })]
    [InlineData(5, MiB / 2, new[] { 2, 2, 1 })]
    [InlineData(2, 2 * MiB, new[] { 1, 1 })]
    public async Task Queued_messages_are_sent_in_order_with_at_most_256_messages_or_1_MiB_in_a_call(
        int count,
        int bytes,
        int[] sizes
    )
    {
        var batches = await QueueBehindCallAsync(count, bytes);

        Assert.Equal(sizes, batches.Select(static batch => batch.Length));
        Assert.Equal(Enumerable.Range(1, count), batches.SelectMany(static batch => batch));
    }

    [Theory]
    [InlineData(16_384 + 3, 1, 16_384)]
    [InlineData(20, MiB, 16)]
    [InlineData(2, 17 * MiB, 1)]
    public async Task A_full_queue_drops_its_oldest_messages(int count, int bytes, int kept)
    {
        var batches = await QueueBehindCallAsync(count, bytes);

        Assert.Equal(Enumerable.Range(count - kept + 1, kept), batches.SelectMany(static batch => batch));
    }

    [Fact]
    public async Task An_unanswered_call_times_out_and_the_next_messages_are_sent()
    {
        _queue.Add((0, 1));
        await NextAsync();
        _queue.Add((1, 1));

        await FireTimerAsync(TimeSpan.FromSeconds(2));
        Assert.IsType<TimeoutException>(await ToldAsync());
        await FireTimerAsync(TimeSpan.FromMilliseconds(100)); // the pause after a failure
        var next = await NextAsync();
        next.Answer.SetResult(true);

        Assert.Equal([1], next.Numbers);
        Assert.Null(await ToldAsync());
    }

    /// <summary>
    /// Queues messages numbered from 1 while a first call is unanswered. Then answers all calls, and returns the
    /// message numbers that each call carried.
    /// </summary>
    private async Task<List<int[]>> QueueBehindCallAsync(int count, int bytes)
    {
        _queue.Add((0, 1));
        var call = await NextAsync();
        for (var number = 1; number <= count; number++)
            _queue.Add((number, bytes));
        var batches = new List<int[]>();
        while (call.Numbers[^1] != count)
        {
            call.Answer.SetResult(true);
            call = await NextAsync();
            batches.Add(call.Numbers);
        }

        return batches;
    }

    /// <summary>Waits until the queue has set a timer, and then moves the clock.</summary>
    private async Task FireTimerAsync(TimeSpan after)
    {
        await TestSilo.Eventually(() => Task.FromResult(_time.Armed > 0));
        _time.Advance(after);
    }

    private Task<Exception?> ToldAsync() => _told.Reader.ReadAsync(TestContext.Current.CancellationToken).InTime();

    private Task<Call> NextAsync() => _calls.Reader.ReadAsync(TestContext.Current.CancellationToken).InTime();

    private Task<bool> Receive(ImmutableArray<(int Number, int Bytes)> messages)
    {
        var call = new Call([.. messages.Select(static message => message.Number)], new());
        _calls.Writer.TryWrite(call);
        return call.Answer.Task;
    }

    private sealed record Call(int[] Numbers, TaskCompletionSource<bool> Answer);
}
