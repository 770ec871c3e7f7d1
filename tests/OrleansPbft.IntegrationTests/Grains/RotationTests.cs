using System.Buffers.Binary;
using System.Collections.Concurrent;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Logging.Abstractions;
using OrleansPbft.Core;
using OrleansPbft.Grains.Tests.Support;

namespace OrleansPbft.Grains.Tests;

/// <summary>Primaries take turns in a running silo (ADR 0042).</summary>
public sealed class RotationTests
{
    private static readonly TimeSpan Long = TimeSpan.FromMinutes(1);
    private static readonly ReadOnlyMemory<byte> Operation = new byte[] { 1 };

    [Theory]
    [InlineData(AuthenticationMode.Macs)]
    [InlineData(AuthenticationMode.Signatures)]
    public async Task A_busy_cluster_rotates_without_a_failed_call_a_repeated_execution_or_a_warning(
        AuthenticationMode mode
    )
    {
        const int Views = 5; // more than a lap, and longer than a client uses a session
        var term = TimeSpan.FromSeconds(30);
        var time = new SkippingTime();
        using var warnings = new Warnings();
        await using var silo = await TestSilo.StartAsync(
            configure: options =>
            {
                options.ClientTimeout = Long;
                options.Protocol = WithTerm(options.Protocol, term) with { Authentication = mode };
            },
            services: services => services.AddSingleton<ILoggerProvider>(warnings).AddSingleton<TimeProvider>(time)
        );
        var counts = new ConcurrentBag<long>();

        var rotating = RotateAsync();
        await Task.WhenAll([rotating, .. Enumerable.Range(0, 16).Select(CallAsync)]);

        // The service counts its operations. One that was executed twice leaves a gap, or raises the last count.
        await CountAsync("last");
        Assert.Equal(Enumerable.Range(1, counts.Count).Select(static count => (long)count), counts.Order());
        Assert.Single(
            (await silo.Converge(silo.Cluster.Options.Cluster.All))
                .Select(static status => status.StateDigest)
                .Distinct()
        );
        Assert.Empty(warnings.Lines);
        Assert.Contains(silo.History.NewestEvents(1000), static what => what.Kind == "Rotated");

        async Task CallAsync(int caller)
        {
            while (!rotating.IsCompleted)
                await CountAsync($"client {caller % 4}");
        }

        async Task CountAsync(string client)
        {
            var outcome = await silo
                .Grains.GetPbftClient(client)
                .SubmitAsync([Operation], TestContext.Current.CancellationToken);
            counts.Add(BinaryPrimitives.ReadInt64LittleEndian(outcome.Results[0].Data.Span));
        }

        // Skips each term in two steps, because a pause of a whole term would begin it again.
        async Task RotateAsync()
        {
            for (var view = 0; view < Views; view++)
            {
                for (var step = 0; step < 2; step++)
                {
                    await AllMakeProgressAsync(silo, view);
                    if ((await silo.StatusOfAll()).All(status => status.View == view)) // or the term is over already
                        time.Skip(term * 0.65);
                }
            }

            await AllMakeProgressAsync(silo, Views);
        }
    }

    [Fact]
    public async Task A_censored_request_is_executed_after_the_term_of_the_censoring_primary()
    {
        await using var silo = await TestSilo.StartAsync(configure: static options =>
        {
            options.FaultInjection.Enabled = true;
            options.Protocol = WithTerm(options.Protocol, TimeSpan.FromMilliseconds(400));
        });
        var (victim, other) = (silo.Connect(TimeSpan.FromMilliseconds(50)), silo.Connect());
        await silo.Grains.GetGrain<IReplicaGrain>(0).SetFault($"censor:{victim.Id}");

        var censored = victim.SubmitAsync([1]);
        while (!censored.IsCompleted)
            await other.SubmitAsync([2]); // so the primary makes progress all the time

        var reply = (await censored).Reply;
        Assert.Equal(ReplyStatus.Executed, reply.Status);
        Assert.True(reply.View.Number > 0);
        Assert.Contains(silo.History.NewestEvents(1000), static what => what is { Kind: "Rotated", View: 1 });
    }

    /// <summary>Only the term can end a view here, however slow the machine is.</summary>
    private static ProtocolOptions WithTerm(ProtocolOptions options, TimeSpan term) =>
        options with
        {
            PrimaryTerm = term,
            RequestTimeout = Long,
            SilenceTimeout = Long,
            ViewChangeTimeout = Long,
            MaxViewChangeTimeout = Long,
        };

    /// <summary>Waits until all replicas are in the view, and have executed new batches in it.</summary>
    private static async Task AllMakeProgressAsync(TestSilo silo, long view)
    {
        await TestSilo.Eventually(async () =>
            (await silo.StatusOfAll()).All(status => status.View >= view && status.State == "Normal")
        );
        var before = (await silo.StatusOfAll()).Max(static status => status.LastExecuted);
        await TestSilo.Eventually(async () =>
            (await silo.StatusOfAll()).All(status => status.LastExecuted > before + 4)
        );
    }

    /// <summary>
    /// The system's clock, which a test can move ahead. Terms can then be long compared with the delays of a slow
    /// machine, so all replicas agree on when one ends.
    /// </summary>
    private sealed class SkippingTime : TimeProvider
    {
        private long _skippedTicks;

        private TimeSpan Skipped => new(Interlocked.Read(ref _skippedTicks));

        public void Skip(TimeSpan time) => Interlocked.Add(ref _skippedTicks, time.Ticks);

        public override DateTimeOffset GetUtcNow() => base.GetUtcNow() + Skipped;

        public override long GetTimestamp() => base.GetTimestamp() + (long)(Skipped.TotalSeconds * TimestampFrequency);
    }

    /// <summary>Keeps what this project logs at level Warning or above.</summary>
    private sealed class Warnings : ILoggerProvider, ILogger
    {
        public ConcurrentQueue<string> Lines { get; } = [];

        public ILogger CreateLogger(string categoryName) =>
            categoryName.StartsWith("OrleansPbft", StringComparison.Ordinal) ? this : NullLogger.Instance;

        public bool IsEnabled(LogLevel logLevel) => logLevel >= LogLevel.Warning;

        public void Log<TState>(
            LogLevel logLevel,
            EventId eventId,
            TState state,
            Exception? exception,
            Func<TState, Exception?, string> formatter
        )
        {
            if (IsEnabled(logLevel))
                Lines.Enqueue(formatter(state, exception));
        }

        public IDisposable? BeginScope<TState>(TState state)
            where TState : notnull => null;

        public void Dispose() { }
    }
}
