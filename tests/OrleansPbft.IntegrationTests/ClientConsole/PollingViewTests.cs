using System.Text.Json;
using OrleansPbft.Admin;
using OrleansPbft.ClientConsole.Commands;
using OrleansPbft.Tests;
using static OrleansPbft.ClientConsole.Tests.StatusDocuments;

namespace OrleansPbft.ClientConsole.Tests;

/// <summary>
/// Tests a continuously updated view, here of the status. A terminal is redrawn in place, and other outputs get one
/// page or document for each change. The view survives outages.
/// </summary>
public sealed class PollingViewTests : IAsyncDisposable
{
    private static readonly TimeSpan Interval = TimeSpan.FromSeconds(2);

    private readonly ManualTime _time = new();
    private readonly StringWriter _output = new() { NewLine = "\n" };
    private readonly CancellationTokenSource _stop = new();
    private readonly Queue<Func<StatusDocument>> _answers = [];
    private ConsoleIo _io;
    private bool _isJson;

    public PollingViewTests() => _io = new(TextReader.Null, _output, TextWriter.Null) { Time = _time };

    [Fact]
    public async Task Without_a_terminal_a_page_is_written_after_each_change()
    {
        Assert.Equal(ExitCode.Done, await WatchAsync(Status(1), Status(1), Status(2)));

        var pages = _output.ToString().Split("\n\n");
        Assert.Equal(2, pages.Length);
        Assert.StartsWith("at 2026-01-01 12:00:00Z\ncluster c: ", pages[0], StringComparison.Ordinal);
        Assert.StartsWith("at 2026-01-01 12:00:04Z\ncluster c: ", pages[1], StringComparison.Ordinal);
    }

    [Fact]
    public async Task Json_output_has_one_document_on_each_line()
    {
        _isJson = true;
        Assert.Equal(ExitCode.Done, await WatchAsync(Status(1), Status(1), Status(2)));

        var lines = _output.ToString().TrimEnd('\n').Split('\n');
        Assert.Equal(
            [1, 2],
            lines.Select(static line =>
                JsonElement.Parse(line).GetProperty("replicas")[0].GetProperty("lastExecuted").GetInt64()
            )
        );
    }

    [Fact]
    public async Task An_outage_is_reported_and_the_watch_continues()
    {
        _isJson = true;
        _answers.Enqueue(static () => Status(1));
        _answers.Enqueue(static () => throw new PbftConnectionException("Nobody is there.", false));
        Assert.Equal(ExitCode.Done, await WatchAsync(Status(1)));

        var lines = _output
            .ToString()
            .TrimEnd('\n')
            .Split('\n')
            .Select(static line => JsonElement.Parse(line))
            .ToArray();
        Assert.Equal(3, lines.Length);
        Assert.Equal("unreachable", lines[1].GetProperty("error").GetProperty("code").GetString());
        Assert.Equal("c", lines[2].GetProperty("clusterId").GetString());
    }

    [Fact]
    public async Task A_watch_that_is_stopped_during_an_outage_fails()
    {
        _answers.Enqueue(static () => Status(1));
        _answers.Enqueue(static () => throw new PbftConnectionException("Nobody is there.", false));

        Assert.Equal(ExitCode.Failure, await WatchAsync());
        Assert.EndsWith("\nNobody is there.\n", _output.ToString(), StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_watch_does_not_start_if_the_first_request_fails()
    {
        _answers.Enqueue(static () => throw new PbftConnectionException("Nobody is there.", false));

        await Assert.ThrowsAsync<PbftConnectionException>(() => WatchAsync());
        Assert.Empty(_output.ToString());
    }

    [Fact]
    public async Task The_last_status_determines_the_exit_code()
    {
        var diverged = Status(1) with { Replicas = [Replica(0, 1, "aa"), Replica(1, 1, "bb")] };

        Assert.Equal(ExitCode.Failure, await WatchAsync(Status(1), diverged));
    }

    [Fact]
    public async Task On_a_terminal_the_page_is_redrawn_in_place()
    {
        _io = _io with { WritesTerminal = true, CanRedraw = true, Width = static () => 130 };
        _answers.Enqueue(static () => Status(17));
        _answers.Enqueue(static () => throw new PbftConnectionException("Nobody is there.", false));
        Assert.Equal(ExitCode.Done, await WatchAsync(Status(18)));

        var output = _output.ToString();
        Assert.Matches(@"\e\[\d+A", output); // back up to the first line of the page
        Assert.Contains("Nobody is there.", output, StringComparison.Ordinal);
        Assert.Contains("the above is out of date, trying again every 2 s", output, StringComparison.Ordinal);
        Assert.Contains("at 2026-01-01 12:00:04Z, updated every 2 s; Ctrl-C stops", output, StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_redrawn_page_cannot_control_the_terminal()
    {
        _io = _io with { WritesTerminal = true, CanRedraw = true, Width = static () => 300 };

        await WatchAsync(Status(1) with { Service = "\e]0;pwned\a\nforged" });

        Assert.Contains("\\u001b]0;pwned\\u0007\\nforged", _output.ToString(), StringComparison.Ordinal);
        Assert.DoesNotContain("\e]", _output.ToString(), StringComparison.Ordinal);
    }

    public async ValueTask DisposeAsync()
    {
        _stop.Dispose();
        await _output.DisposeAsync();
    }

    /// <summary>Watches until all answers were given, and then stops.</summary>
    private async Task<int> WatchAsync(params StatusDocument[] answers)
    {
        foreach (var answer in answers)
            _answers.Enqueue(() => answer);
        var watching = new PollingView<StatusDocument>(
            _ => Task.FromResult(_answers.Dequeue()()),
            now => StatusView.Describe(now, _io),
            now => StatusView.Parts(now, _io),
            _io,
            _isJson,
            Interval
        ).RunAsync(_stop.Token);
        while (!watching.IsCompleted)
        {
            await Task.Yield();
            if (_time.Armed == 0)
                continue; // the view is not waiting yet, and may still take an answer
            if (_answers.Count == 0)
                await _stop.CancelAsync();
            else
                _time.Advance(Interval);
        }

        return (await watching.InTime()).ExitCode;
    }

    private static StatusDocument Status(long executed) =>
        StatusDocuments.Status(Replica(0, executed, "aa"), Replica(1, executed, "aa"));
}
