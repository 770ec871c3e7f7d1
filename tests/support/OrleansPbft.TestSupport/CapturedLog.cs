using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Logging.Abstractions;
using Microsoft.Extensions.Logging.Testing;
using OrleansPbft.Tests;

namespace OrleansPbft.Server.Tests.Transport;

/// <summary>Collects what our own classes log in one host, and finds lines by a part of their text.</summary>
internal sealed class CapturedLog : ILoggerProvider
{
    private readonly FakeLogCollector _collector = new();

    public int CountOf(string part) =>
        _collector.GetSnapshot().Count(record => TextOf(record).Contains(part, StringComparison.Ordinal));

    /// <summary>Waits for a line that contains <paramref name="part"/>. It may have been logged already.</summary>
    public Task<string> LineAsync(string part) =>
#pragma warning disable EXTEXP0003 // GetLogsAsync is experimental
        _collector
            .GetLogsAsync()
            .Select(TextOf)
            .FirstAsync(line => line.Contains(part, StringComparison.Ordinal))
            .InTime();
#pragma warning restore EXTEXP0003

    public ILogger CreateLogger(string categoryName) =>
        categoryName.StartsWith("OrleansPbft", StringComparison.Ordinal)
            ? new FakeLogger(_collector, categoryName)
            : NullLogger.Instance;

    public void Dispose() { }

    private static string TextOf(FakeLogRecord record) =>
        record.Exception is null ? record.Message : $"{record.Message}\n{record.Exception}";
}
