namespace OrleansPbft.ClientConsole;

/// <summary>
/// Polls a silo and shows its answers. On a terminal the page is redrawn in place. Otherwise each changed answer is
/// written.
/// </summary>
/// <param name="isJson">Whether to write each answer as a line of JSON.</param>
internal sealed class PollingView<T>(
    Func<CancellationToken, Task<T>> fetch,
    Func<T, CommandOutput> describe,
    Func<T, IEnumerable<IRenderable>> draw,
    ConsoleIo io,
    bool isJson,
    TimeSpan interval
)
    where T : class
{
    private T? _last;
    private CommandOutput? _problem; // the failure of the latest poll; null if that poll succeeded

    /// <summary>
    /// Watches until it is stopped. Only the first request must succeed. Later failures are shown, and the next request
    /// tries again.
    /// </summary>
    /// <returns>An output with the exit code of the last poll's answer or failure.</returns>
    /// <exception cref="PbftException">The first request failed.</exception>
    public async Task<CommandOutput> RunAsync(CancellationToken cancelled)
    {
        _last = await fetch(cancelled);
        if (io.CanRedraw && !isJson)
            await RedrawAsync(cancelled);
        else
            await WriteChangesAsync(cancelled);
        return CommandOutput.Written((_problem ?? describe(_last)).ExitCode);
    }

    private async Task RedrawAsync(CancellationToken cancelled)
    {
        var console = Screen.On(io, io.Output.Unescaped, AnsiSupport.Yes);
        await console
            .Live(Page())
            .Overflow(VerticalOverflow.Crop)
            .StartAsync(async live =>
            {
                live.Refresh();
                while (await PollAsync(cancelled))
                    live.UpdateTarget(Page());
            });
    }

    private async Task WriteChangesAsync(CancellationToken cancelled)
    {
        var written = "";
        do
        {
            var result = _problem ?? describe(_last!);
            var text = isJson ? result.Json.ToJsonString(ConsoleJson.OneLine) : result.Text;
            if (text == written)
                continue;
            if (!isJson && written.Length > 0)
                await io.Output.WriteLineAsync(CancellationToken.None);
            if (!isJson)
                await io.Output.WriteLineAsync($"at {Now}", CancellationToken.None);
            await io.Output.WriteLineAsync(text, CancellationToken.None);
            await io.Output.FlushAsync(CancellationToken.None);
            written = text;
        } while (await PollAsync(cancelled));
    }

    private Rows Page()
    {
        var parts = new List<IRenderable>(draw(_last!));
        if (_problem is not null)
            parts.Add(Screen.Cell(_problem.Text, Screen.Bad));
        var state = _problem is null ? $"at {Now}, updated" : "the above is out of date, trying again";
        parts.Add(
            Screen.Cell(
                $"{state} every {interval.TotalSeconds:0.##} s; Ctrl-C stops",
                _problem is null ? null : Screen.Bad
            )
        );
        return new(parts);
    }

    private string Now => io.Time.GetUtcNow().ToString("u", CultureInfo.InvariantCulture);

    /// <summary>Waits for the interval, then fetches an answer or records the failure. Returns false on cancellation.</summary>
    private async Task<bool> PollAsync(CancellationToken cancelled)
    {
        try
        {
            await Task.Delay(interval, io.Time, cancelled);
            _last = await fetch(cancelled);
            _problem = null;
        }
        catch (PbftException failure)
        {
            _problem = Failures.Describe(failure)!; // not null for any PbftException
        }
        catch (OperationCanceledException)
        {
            return false;
        }

        return true;
    }
}
