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
    public async Task A_busy_cluster_rotates_without_a_failed_call_a_repeated_execution_or_a_warning(AuthenticationMode mode)
    {
        const int Views = 5; // more than a lap
        using var warnings = new Warnings();
        await using var silo = await StartAsync(mode, warnings);
        var counts = new ConcurrentBag<long>();
        using var patience = CancellationTokenSource.CreateLinkedTokenSource(TestContext.Current.CancellationToken);
        patience.CancelAfter(Long);

        await Task.WhenAll(Enumerable.Range(0, 16).Select(async caller =>
        {
            var client = silo.Grains.GetPbftClient($"client {caller % 4}");
            for (var view = 0L; view < Views;)
            {
                var outcome = await client.SubmitAsync([Operation], patience.Token);
                counts.Add(BinaryPrimitives.ReadInt64LittleEndian(outcome.Results[0].Data.Span));
                view = outcome.View.Number;
            }
        }));

        // The service counts its operations. One that was executed twice leaves a gap, or raises the last count.
        var last = await silo.Grains.GetPbftClient("last").SubmitAsync([Operation], patience.Token);
        counts.Add(BinaryPrimitives.ReadInt64LittleEndian(last.Results[0].Data.Span));
        Assert.Equal(Enumerable.Range(1, counts.Count).Select(static count => (long)count), counts.Order());
        Assert.Single((await silo.Converge(silo.Cluster.Options.Cluster.All)).Select(static status => status.StateDigest).Distinct());
        Assert.Empty(warnings.Lines);
        Assert.Contains(silo.History.NewestEvents(1000), static what => what.Kind == "Rotated");
    }

    [Fact]
    public async Task A_censored_request_is_executed_after_the_term_of_the_censoring_primary()
    {
        using var warnings = new Warnings();
        await using var silo = await StartAsync(AuthenticationMode.Macs, warnings);
        var (victim, other) = (silo.Connect(TimeSpan.FromMilliseconds(50)), silo.Connect());
        await silo.Grains.GetGrain<IReplicaGrain>(0).SetFault($"censor:{victim.Id}");

        var censored = victim.SubmitAsync([1]);
        while (!censored.IsCompleted) await other.SubmitAsync([2]); // so the primary makes progress all the time

        var reply = (await censored).Reply;
        Assert.Equal(ReplyStatus.Executed, reply.Status);
        Assert.True(reply.View.Number > 0);
        Assert.Contains(silo.History.NewestEvents(1000), static what => what is { Kind: "Rotated", View: 1 });
    }

    /// <summary>Only the term can end a view here, however slow the machine is.</summary>
    private static Task<TestSilo> StartAsync(AuthenticationMode mode, Warnings warnings) => TestSilo.StartAsync(
        configure: options =>
        {
            options.FaultInjection.Enabled = true;
            options.Protocol = options.Protocol with
            {
                Authentication = mode,
                PrimaryTerm = TimeSpan.FromMilliseconds(400),
                RequestTimeout = Long,
                SilenceTimeout = Long,
                ViewChangeTimeout = Long,
                ViewChangeTimeoutMax = Long,
            };
        },
        services: services => services.AddSingleton<ILoggerProvider>(warnings));

    /// <summary>Keeps what this project logs at level Warning or above.</summary>
    private sealed class Warnings : ILoggerProvider, ILogger
    {
        public ConcurrentQueue<string> Lines { get; } = [];

        public ILogger CreateLogger(string categoryName) => categoryName.StartsWith("OrleansPbft", StringComparison.Ordinal) ? this : NullLogger.Instance;

        public bool IsEnabled(LogLevel logLevel) => logLevel >= LogLevel.Warning;

        public void Log<TState>(LogLevel logLevel, EventId eventId, TState state, Exception? exception, Func<TState, Exception?, string> formatter)
        {
            if (IsEnabled(logLevel)) Lines.Enqueue(formatter(state, exception));
        }

        public IDisposable? BeginScope<TState>(TState state)
            where TState : notnull => null;

        public void Dispose()
        {
        }
    }
}
