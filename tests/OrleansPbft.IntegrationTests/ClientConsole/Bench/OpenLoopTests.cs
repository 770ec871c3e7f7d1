using System.Threading.Channels;
using OrleansPbft.Benchmarks;
using OrleansPbft.ClientConsole.Bench;
using OrleansPbft.Tests;

namespace OrleansPbft.ClientConsole.Tests.Bench;

public sealed class OpenLoopTests
{
    private static CancellationToken Cancelled => TestContext.Current.CancellationToken;

    /// <summary>
    /// Requests begin on schedule, even if none is answered. Their latency counts from the scheduled time.
    /// </summary>
    [Fact]
    public async Task Requests_begin_on_schedule_even_if_earlier_ones_are_unanswered()
    {
        var time = new ManualTime();
        var silent = new SilentClient(time);
        var tally = new BenchTally();
        var loop = new OpenLoopClient(silent, new(new() { Bundle = 2 }, 0), tally, time);

        var offering = loop.OfferAsync(Milliseconds(5), Milliseconds(10), Milliseconds(100), Cancelled);
        for (var i = 0; i < 10; i++)
        {
            await WaitsAsync(time);
            time.Advance(i == 0 ? Milliseconds(5) : Milliseconds(10));
            Assert.Equal(Milliseconds(5 + (10 * i)), await silent.Begun.Reader.ReadAsync(Cancelled));
        }

        await WaitsAsync(time);
        time.Advance(Milliseconds(5));
        await offering.InTime();
        Assert.Equal((10, 0), (loop.Offered, loop.Accepted));
        foreach (var request in silent.Requests)
            request.SetResult(FakeClient.Answer(2));
        await loop.WaitAsync().InTime();

        Assert.Equal((10, 20), (tally.Requests, tally.Writes));
        Assert.Equal(Milliseconds(95), tally.Latency.Max); // the first request was scheduled for 5 ms
        Assert.Equal(0, loop.Accepted); // the answers came after the end
    }

    /// <summary>
    /// A late program must not make the cluster look faster. Overdue requests begin at once, and count from their
    /// scheduled time.
    /// </summary>
    [Fact]
    public async Task The_latency_of_a_late_request_counts_from_its_scheduled_time()
    {
        var time = new ManualTime();
        var silent = new SilentClient(time);
        var tally = new BenchTally();
        var loop = new OpenLoopClient(silent, new(new() { Bundle = 1 }, 0), tally, time);

        var began = time.GetUtcNow();
        var offering = loop.OfferAsync(Milliseconds(10), Milliseconds(10), Milliseconds(100), Cancelled);
        await WaitsAsync(time);
        time.Advance(Milliseconds(100)); // all at once: how much of it the loop notices depends on the thread pool
        while (!offering.IsCompleted)
        {
            time.Advance(Milliseconds(1));
            await Task.Yield();
        }

        await offering;
        Assert.Equal(9, silent.Requests.Count);
        foreach (var request in silent.Requests)
            request.SetResult(FakeClient.Answer(1));
        await loop.WaitAsync().InTime();

        var elapsed = time.GetUtcNow() - began;
        Assert.Equal(elapsed - Milliseconds(10), tally.Latency.Max);
        Assert.InRange(tally.Latency.Percentile(1), elapsed - Milliseconds(90), (elapsed - Milliseconds(90)) * 1.01);
    }

    [Fact]
    public async Task Busy_answers_are_not_errors_and_errors_are_counted_by_kind()
    {
        var time = new ManualTime();
        var fake = new FakeClient(static place =>
            (place % 3) switch
            {
                0 => new PbftBusyException("busy", TimeSpan.Zero, false),
                1 => new PbftTimeoutException("late", true),
                _ => FakeClient.Written,
            }
        );
        var tally = new BenchTally();
        var loop = new OpenLoopClient(fake, new(new() { Bundle = 1 }, 0), tally, time);

        var offering = loop.OfferAsync(TimeSpan.Zero, Milliseconds(10), Milliseconds(90), Cancelled);
        for (var i = 0; i < 9; i++)
        {
            await WaitsAsync(time);
            time.Advance(Milliseconds(10));
        }

        await offering.InTime();
        await loop.WaitAsync().InTime();

        Assert.Equal((9, 3, 3), (loop.Offered, tally.Requests, tally.Busy));
        Assert.Equal(3, tally.Errors[nameof(PbftTimeoutException)]);
        Assert.Single(tally.Errors);
    }

    [Fact]
    public void The_shares_of_clients_are_summarized_as_minimum_median_and_maximum() =>
        Assert.Equal(new(1, 5, 9), BenchShares.Of([9, 5, 1, 7, 3]));

    [Fact]
    public void Recovery_time_is_the_first_second_with_90_percent_of_the_capacity()
    {
        Assert.Equal(2, OverloadResult.RecoveredAfter([10, 899, 900, 100], capacity: 1000));
        Assert.Null(OverloadResult.RecoveredAfter([10, 899], capacity: 1000));
    }

    [Fact]
    public void The_report_shows_the_offered_load_the_shares_and_the_recovery()
    {
        var lines = new OverloadResult
        {
            CapacityPerSecond = 1000,
            OfferedPerSecond = 5000,
            Offered = 600_000,
            Shares = new(1100, 1200, 1300),
            AfterPerSecond = 990,
            RecoveredAfterSeconds = 2,
        }.Lines();

        Assert.Equal(
            [
                "  offered     600,000 requests = 5,000 requests/s, 5.0 times the 1,000 requests/s of closed loops before",
                "  shares      min 1,100, median 1,200, max 1,300 requests answered per client",
                "  after       990 requests/s from 10 s after the load; 90 % of the rate before was reached after 2 s",
            ],
            lines
        );
    }

    private static TimeSpan Milliseconds(double milliseconds) => TimeSpan.FromMilliseconds(milliseconds);

    /// <summary>Waits until a timer is set.</summary>
    private static async Task WaitsAsync(ManualTime time)
    {
        while (time.Armed == 0)
        {
            Cancelled.ThrowIfCancellationRequested();
            await Task.Yield();
        }
    }

    /// <summary>Answers nothing until the test says so, and records when each request began.</summary>
    private sealed class SilentClient(ManualTime time) : IFakeClient
    {
        private readonly DateTimeOffset _start = time.GetUtcNow();

        public List<TaskCompletionSource<BundleAnswer>> Requests { get; } = [];

        public Channel<TimeSpan> Begun { get; } = Channel.CreateUnbounded<TimeSpan>();

        public IPbftClient For(string service) => this;

        public Task<BundleAnswer> SubmitAsync(
            IReadOnlyList<ReadOnlyMemory<byte>> operations,
            CancellationToken cancellationToken
        )
        {
            Requests.Add(new(TaskCreationOptions.RunContinuationsAsynchronously));
            Assert.True(Begun.Writer.TryWrite(time.GetUtcNow() - _start));
            return Requests[^1].Task;
        }

        public Task<BundleAnswer> QueryAsync(
            IReadOnlyList<ReadOnlyMemory<byte>> operations,
            CancellationToken cancellationToken
        ) => throw new NotSupportedException();
    }
}
