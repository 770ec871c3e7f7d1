namespace OrleansPbft.ClientConsole.Tests.Support;

/// <summary>Standard input from a script. Each step may do something, and then returns the next line.</summary>
internal sealed class ScriptedLines(params Func<Task<string>>[] steps) : TextReader
{
    private readonly Queue<char> _line = [];
    private int _next;

    public override int Read()
    {
        if (_line.Count == 0 && _next < steps.Length)
        {
            // The console reads synchronously. The step runs on the pool, so it never needs this blocked thread.
            foreach (var letter in Task.Run(steps[_next++]).GetAwaiter().GetResult() + "\n")
                _line.Enqueue(letter);
        }

        return _line.TryDequeue(out var next) ? next : -1;
    }
}
