namespace OrleansPbft.ClientConsole.Demos;

/// <summary>Prints a scenario while it happens, or at the end as one JSON document. It also remembers which checks failed.</summary>
/// <param name="pauses">Whether each step waits for Enter.</param>
internal sealed class Narrator(ConsoleIo io, bool isJson, bool pauses, CancellationToken cancellationToken)
{
    private readonly List<Step> _steps = [];
    private readonly List<Check> _checks = [];

    /// <summary>Shows the title of the scenario.</summary>
    public Task OpenAsync(Demo demo) => WriteAsync([$"demo {demo.Name}: {demo.Summary}"], indent: "");

    /// <summary>Begins a step, and says what it will do.</summary>
    public async Task StepAsync(string what)
    {
        if (pauses && _steps.Count > 0)
        {
            await io.Output.WriteAsync("\n[Press Enter to continue] ", CancellationToken.None);
            await io.EnterAsync(cancellationToken);
            await io.Output.WriteLineAsync(CancellationToken.None);
        }

        cancellationToken.ThrowIfCancellationRequested();
        _steps.Add(new(what, []));
        await WriteAsync(["", $"{_steps.Count}. {what}"], indent: "");
    }

    /// <summary>Prints an explanatory sentence, which is left out of the JSON output.</summary>
    public Task SayAsync(string sentence) => WriteAsync([sentence], indent: "   ");

    /// <summary>Shows something that happened. Text from replicas cannot add lines.</summary>
    public Task ObserveAsync(IEnumerable<string> lines, object json)
    {
        _steps[^1].Observations.Add(ConsoleJson.Merge(json));
        return WriteAsync(lines, indent: "   ");
    }

    /// <summary>Shows whether an expectation holds, and remembers it if not.</summary>
    public Task CheckAsync(bool holds, string expectation)
    {
        _checks.Add(new(expectation, holds));
        return WriteAsync([$"{(holds ? "[ok] " : "[NOT AS EXPECTED] ")}{expectation}"], indent: "   ");
    }

    /// <summary>Makes the result of the scenario. It is a failure if a check failed, or if something stopped the scenario.</summary>
    public CommandOutput Conclude(Demo demo, CommandOutput? failure)
    {
        var unmet = _checks.Where(static check => !check.Observed).Select(static check => check.Expected).ToList();
        if (failure is null && unmet.Count > 0)
        {
            failure = CommandOutput.Error(
                ExitCode.Failure,
                "not-as-expected",
                $"This was expected but did not happen: {string.Join("; ", unmet)}."
            );
        }

        var json = new
        {
            demo = demo.Name,
            demo.Point,
            asExpected = failure is null,
            checks = _checks,
            steps = _steps,
        };
        if (failure is null)
            return CommandOutput.Done(["", .. Screen.Wrap($"The point: {demo.Point}", io.Columns).Split('\n')], json);
        return failure with { Json = ConsoleJson.Merge(json, failure.Json) };
    }

    private async Task WriteAsync(IEnumerable<string> lines, string indent)
    {
        if (isJson)
            return;
        foreach (var line in lines)
            await io.Output.WriteLineAsync(Screen.Wrap((indent + TerminalText.EscapeLine(line)).TrimEnd(), io.Columns));
        await io.Output.FlushAsync();
    }

    private sealed record Step([property: JsonPropertyName("step")] string What, List<object> Observations);

    private sealed record Check(string Expected, bool Observed);
}
