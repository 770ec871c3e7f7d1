using System.Diagnostics;

namespace OrleansPbft.Benchmarks;

/// <summary>
/// Generates load. In a closed loop, each caller begins its next call when its previous call returns. In an open loop,
/// calls are offered on a schedule, however many are still unanswered.
/// </summary>
/// <remarks>
/// A run waits for the calls in flight before it ends. If a call throws, the run throws that exception, because
/// a rate that includes failures would be meaningless.
/// </remarks>
internal static class LoadGenerator
{
    /// <summary>Makes calls during the warm-up and then for <paramref name="duration"/>.</summary>
    /// <param name="call">Makes one call. Its argument is the caller's index, from 0.</param>
    /// <param name="warmUp">Calls that return within this time from the start are not measured.</param>
    public static Task<Measurement> RunForAsync(
        int callers,
        TimeSpan duration,
        Func<int, Task> call,
        TimeSpan warmUp = default
    ) => RunAsync(callers, warmUp, (caller, elapsed) => elapsed < warmUp + duration ? call(caller) : null);

    /// <summary>Makes calls until the task <paramref name="end"/> has completed, successfully or not.</summary>
    /// <param name="call">Makes one call. Its argument is the caller's index, from 0.</param>
    public static Task<Measurement> RunUntilAsync(int callers, Task end, Func<int, Task> call) =>
        RunAsync(callers, TimeSpan.Zero, (caller, _) => end.IsCompleted ? null : call(caller));

    /// <summary>Makes exactly <paramref name="calls"/> calls, shared among the callers.</summary>
    /// <param name="call">Makes one call. Its argument is the call's index, from 0.</param>
    public static Task<Measurement> RepeatAsync(int callers, long calls, Func<long, Task> call)
    {
        var lastIndex = -1L;
        return RunAsync(callers, TimeSpan.Zero, (_, _) =>
        {
            var index = Interlocked.Increment(ref lastIndex);
            return index < calls ? call(index) : null;
        });
    }

    /// <summary>Offers <paramref name="rate"/> calls a second, at equal intervals.</summary>
    public static Task<Measurement> OfferEvenlyAsync(double rate, TimeSpan duration, Func<Task> call) =>
        OfferAsync(() => 1 / rate, duration, call);

    /// <summary>Offers <paramref name="rate"/> calls a second on average, as a Poisson process.</summary>
    public static Task<Measurement> OfferRandomlyAsync(double rate, TimeSpan duration, Func<Task> call) =>
        OfferAsync(() => -Math.Log(1 - Random.Shared.NextDouble()) / rate, duration, call);

    /// <remarks>A latency counts from the call's scheduled time, so a late generator hides no delay.</remarks>
    private static async Task<Measurement> OfferAsync(Func<double> secondsToNext, TimeSpan duration, Func<Task> call)
    {
        List<Task<TimeSpan>> calls = [];
        var clock = Stopwatch.StartNew();

        // A sleeping thread wakes within a millisecond, whereas Task.Delay follows the kernel's coarse clock.
        await Task.Factory.StartNew(BeginCalls, default, TaskCreationOptions.LongRunning, TaskScheduler.Default);
        var latencies = await Task.WhenAll(calls);
        return Measurement.Of(latencies, clock.Elapsed > duration ? clock.Elapsed : duration);

        void BeginCalls()
        {
            for (var due = TimeSpan.Zero; due < duration; due += TimeSpan.FromSeconds(secondsToNext()))
            {
                if ((due - clock.Elapsed).TotalMilliseconds is > 0 and var wait)
                    Thread.Sleep((int)Math.Ceiling(wait));
                calls.Add(TimeAsync(due));
            }
        }

        async Task<TimeSpan> TimeAsync(TimeSpan due)
        {
            await call();
            return clock.Elapsed - due;
        }
    }

    /// <param name="tryBeginCall">Gets the caller's index and the elapsed time. Returns null to stop that caller.</param>
    private static async Task<Measurement> RunAsync(
        int callers,
        TimeSpan warmUp,
        Func<int, TimeSpan, Task?> tryBeginCall
    )
    {
        var hasFailed = false;
        var clock = Stopwatch.StartNew();
        var byCaller = await Task.WhenAll(
            Enumerable.Range(0, callers).Select(caller => Task.Run(() => LoopAsync(caller)))
        );
        return Measurement.Of(byCaller.SelectMany(static latencies => latencies), clock.Elapsed - warmUp);

        async Task<List<TimeSpan>> LoopAsync(int caller)
        {
            List<TimeSpan> latencies = [];
            try
            {
                var began = clock.Elapsed;
                while (!Volatile.Read(ref hasFailed) && tryBeginCall(caller, began) is { } call)
                {
                    await call;
                    var ended = clock.Elapsed;
                    if (ended >= warmUp)
                        latencies.Add(ended - began);
                    began = ended;
                }
            }
            catch
            {
                Volatile.Write(ref hasFailed, true);
                throw;
            }

            return latencies;
        }
    }
}
