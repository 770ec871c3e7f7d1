namespace OrleansPbft.ClientConsole.Tests.Support;

/// <summary>Standard input from a script. Each step may do something, and then returns the next line.</summary>
internal sealed class ScriptedLines(params Func<Task<string>>[] steps) : TextReader
{
    private int _next;

    public override async ValueTask<string?> ReadLineAsync(CancellationToken cancellationToken) =>
        _next < steps.Length ? await steps[_next++]() : null;
}
