using System.Collections.Immutable;
using OrleansPbft.ClientConsole.Bench;

namespace OrleansPbft.ClientConsole.Tests.Bench;

public sealed class BenchClientTests
{
    private static readonly TimeProvider Clock = TimeProvider.System;

    private static CancellationToken Cancelled => TestContext.Current.CancellationToken;

    [Fact]
    public async Task Clients_together_send_exactly_as_many_requests_as_the_gate_admits()
    {
        var fakes = Enumerable.Range(0, 5).Select(static _ => new FakeClient(static _ => FakeClient.Written)).ToArray();
        var gate = BenchGate.For(103, Clock);
        var tallies = fakes.Select(static _ => new BenchTally()).ToArray();

        await Task.WhenAll(fakes.Select((fake, i) => Loop(fake, i).RunAsync(gate, tallies[i], Cancelled)));

        Assert.Equal(103, fakes.Sum(static fake => fake.Requests));
        Assert.Equal(103, tallies.Sum(static tally => tally.Requests));
        Assert.Equal(1030, tallies.Sum(static tally => tally.Reads + tally.Writes));
        Assert.Equal(103, tallies.Sum(static tally => tally.Latency.Count));
        Assert.All(tallies, static tally => Assert.Empty(tally.Errors));
    }

    [Fact]
    public async Task A_gate_with_a_duration_closes_at_its_end()
    {
        var time = new SteppedTime();
        var gate = BenchGate.For(TimeSpan.FromSeconds(10), time);

        Assert.True(gate.TryEnter());
        time.Advance(TimeSpan.FromSeconds(9.999));
        Assert.True(gate.TryEnter());
        time.Advance(TimeSpan.FromSeconds(0.001));
        Assert.False(gate.TryEnter());
        await Task.CompletedTask;
    }

    [Fact]
    public async Task A_request_to_a_busy_cluster_is_repeated_and_not_counted_as_an_error()
    {
        var fake = new FakeClient(static place =>
            place <= 2 ? new PbftBusyException("busy", TimeSpan.Zero, true) : FakeClient.Written
        );
        var tally = new BenchTally();

        await Loop(fake).RunAsync(BenchGate.For(1, Clock), tally, Cancelled);

        Assert.Equal((3, 1, 2), (fake.Requests, tally.Requests, tally.Busy));
        Assert.Empty(tally.Errors);
    }

    [Fact]
    public async Task Failures_are_counted_by_kind_and_the_loop_continues()
    {
        var fake = new FakeClient(static place =>
            place % 2 == 0 ? new PbftTimeoutException("late", true) : FakeClient.Written
        );
        var tally = new BenchTally();

        await Loop(fake).RunAsync(BenchGate.For(10, Clock), tally, Cancelled);

        Assert.Equal(5, tally.Requests);
        Assert.Equal(5, tally.Errors[nameof(PbftTimeoutException)]);
        Assert.Null(tally.GaveUpBecause);
    }

    [Fact]
    public async Task A_bench_client_gives_up_after_too_many_failures_in_a_row()
    {
        var fake = new FakeClient(static _ => new PbftConnectionException("gone", false));
        var tally = new BenchTally();

        await Loop(fake).RunAsync(BenchGate.For(1_000_000, Clock), tally, Cancelled);

        Assert.Equal(BenchClient.MaxFailuresInARow, fake.Requests);
        Assert.Equal(BenchClient.MaxFailuresInARow, tally.Errors[nameof(PbftConnectionException)]);
        Assert.Equal("gone", tally.GaveUpBecause);
    }

    [Fact]
    public async Task Every_result_in_a_bundle_is_checked()
    {
        ImmutableArray<OperationResult> mixed =
        [
            FakeClient.Written,
            new(ExecutionStatus.Rejected, default),
            new(ExecutionStatus.Done, new byte[] { (byte)KeyValueStatus.VersionMismatch }),
            new(ExecutionStatus.Done, default),
            .. Enumerable.Repeat(FakeClient.Written, 6),
        ];
        var fake = new FakeClient(place => place == 1 ? mixed : ImmutableArray.Create(FakeClient.Written));
        var tally = new BenchTally();

        await Loop(fake).RunAsync(BenchGate.For(2, Clock), tally, Cancelled);

        Assert.Equal(1, tally.Errors[nameof(ExecutionStatus.Rejected)]);
        Assert.Equal(2, tally.Errors["WrongResult"]);
        Assert.Equal(1, tally.Errors["WrongNumberOfResults"]);
    }

    [Theory]
    [InlineData(0, KeyValueStatus.Written, true)]
    [InlineData(0, KeyValueStatus.Found, false)]
    [InlineData(0, KeyValueStatus.NotFound, false)]
    [InlineData(100, KeyValueStatus.Found, true)]
    [InlineData(100, KeyValueStatus.NotFound, true)]
    [InlineData(100, KeyValueStatus.Written, false)]
    public async Task A_result_of_the_wrong_kind_counts_as_a_failure(int reads, KeyValueStatus outcome, bool isRight)
    {
        var fake = new FakeClient(_ => new OperationResult(ExecutionStatus.Done, new byte[] { (byte)outcome }));
        var tally = new BenchTally();

        await new BenchClient(fake, new(new() { Bundle = 10, Reads = reads }, 0), Clock).RunAsync(
            BenchGate.For(1, Clock),
            tally,
            Cancelled
        );

        Assert.Equal(isRight ? 0 : 10, tally.Failed);
    }

    [Theory]
    [InlineData(false, 1)]
    [InlineData(true, 0)]
    public async Task Reads_are_queries_unless_they_are_to_be_ordered(bool ordered, int queries)
    {
        var fake = new FakeClient(static _ => new OperationResult(
            ExecutionStatus.Done,
            new byte[] { (byte)KeyValueStatus.Found }
        ));
        var tally = new BenchTally();

        await new BenchClient(
            fake,
            new(
                new()
                {
                    Bundle = 10,
                    Reads = 100,
                    Ordered = ordered,
                },
                0
            ),
            Clock
        ).RunAsync(BenchGate.For(1, Clock), tally, Cancelled);

        Assert.Equal((queries, queries), (fake.Queries, tally.QuorumReads));
        Assert.Equal((0, 10), (tally.OrderedReads, tally.Reads));
    }

    [Fact]
    public async Task A_stopped_bench_client_counts_its_answered_requests_and_no_error()
    {
        using var stop = new CancellationTokenSource();
        var fake = new FakeClient(place =>
        {
            if (place < 4)
                return FakeClient.Written;
            stop.Cancel();
            return new OperationCanceledException(stop.Token);
        });
        var tally = new BenchTally();

        await Loop(fake).RunAsync(BenchGate.For(1_000_000, Clock), tally, stop.Token);

        Assert.Equal(3, tally.Requests);
        Assert.Empty(tally.Errors);
    }

    private static BenchClient Loop(FakeClient fake, int index = 0) =>
        new(fake, new(new() { Bundle = 10 }, index), Clock);

    private sealed class SteppedTime : TimeProvider
    {
        private long _now;

        public override long TimestampFrequency => 1_000_000;

        public override long GetTimestamp() => _now;

        public void Advance(TimeSpan by) => _now += (long)by.TotalMicroseconds;
    }
}
