using System.Text.Json.Nodes;
using OrleansPbft.Exporters;

namespace OrleansPbft.ClientConsole.Demos;

/// <summary>
/// Tells a scenario while it happens, or at the end as one JSON document. It also remembers which checks failed.
/// </summary>
/// <param name="io">The console.</param>
/// <param name="isJson">Whether to write one JSON document at the end.</param>
/// <param name="pauses">Whether each step waits for Enter.</param>
internal sealed class Narrator(ConsoleIo io, bool isJson, bool pauses)
{
    private readonly JsonArray _steps = [];
    private readonly JsonArray _checks = [];
    private readonly List<string> _unmet = [];
    private JsonArray _observations = [];

    /// <summary>Shows the title of the scenario.</summary>
    public Task OpenAsync(Demo demo) => TellAsync([$"demo {demo.Name}: {demo.Summary}"], indent: "");

    /// <summary>Begins a step, and says what it will do.</summary>
    public async Task StepAsync(string what, CancellationToken cancellationToken)
    {
        if (pauses && _steps.Count > 0)
        {
            await io.Output.WriteAsync("\n[Press Enter to continue] ");
            await io.EnterAsync(cancellationToken);
            await io.Output.WriteLineAsync();
        }

        cancellationToken.ThrowIfCancellationRequested();
        _observations = [];
        _steps.Add((JsonNode)new JsonObject { ["step"] = what, ["observations"] = _observations });
        await TellAsync(["", $"{_steps.Count}. {what}"], indent: "");
    }

    /// <summary>Explains something.</summary>
    public Task SayAsync(string sentence) => TellAsync([sentence], indent: "   ");

    /// <summary>Shows something that happened. Text from replicas cannot add lines.</summary>
    public Task ObserveAsync(IEnumerable<string> lines, JsonObject json)
    {
        _observations.Add((JsonNode)json);
        return TellAsync(lines, indent: "   ");
    }

    /// <summary>Shows whether an expectation holds, and remembers it if not.</summary>
    public Task CheckAsync(bool holds, string expectation)
    {
        _checks.Add((JsonNode)new JsonObject { ["expected"] = expectation, ["observed"] = holds });
        if (!holds)
            _unmet.Add(expectation);
        return TellAsync([$"{(holds ? "[ok] " : "[NOT AS EXPECTED] ")}{expectation}"], indent: "   ");
    }

    /// <summary>
    /// Makes the result of the scenario. It is a failure if a check failed, or if something stopped the scenario.
    /// </summary>
    public CommandOutput Conclude(Demo demo, CommandOutput? failure)
    {
        if (failure is null && _unmet.Count > 0)
        {
            failure = CommandOutput.Error(
                ExitCode.Failure,
                "not-as-expected",
                $"This was expected but did not happen: {string.Join("; ", _unmet)}."
            );
        }

        var json = new JsonObject
        {
            ["demo"] = demo.Name,
            ["point"] = demo.Point,
            ["asExpected"] = failure is null,
            ["checks"] = _checks.DeepClone(),
            ["steps"] = _steps.DeepClone(),
        };
        if (failure is null)
            return CommandOutput.Done(["", .. Screen.Wrap($"The point: {demo.Point}", io.Columns).Split('\n')], json);
        json["error"] = failure.Json["error"]!.DeepClone();
        return failure with { Json = json };
    }

    private async Task TellAsync(IEnumerable<string> lines, string indent)
    {
        if (isJson)
            return;
        foreach (var line in lines)
            await io.Output.WriteLineAsync(
                Screen.Wrap((indent + TerminalWriter.EscapeLine(line)).TrimEnd(), io.Columns)
            );
        await io.Output.FlushAsync();
    }
}
