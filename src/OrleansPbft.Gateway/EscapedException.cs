using System.Diagnostics;

namespace OrleansPbft.Gateway;

/// <summary>Stands in a log entry for an exception whose text could control a terminal, or begin a line.</summary>
internal sealed class EscapedException : Exception
{
    private readonly string[] _lines;

    private EscapedException(string[] lines)
        : base(lines[0].Trim()) => _lines = lines;

    public override string StackTrace => string.Join(Environment.NewLine, _lines.Skip(1));

    /// <summary>Returns the exception itself if it is harmless, so that a provider still sees its type.</summary>
    /// <exception cref="AggregateException">A member of the exception throws. A logger reports that in the same way.</exception>
    public static Exception? For(Exception? failure)
    {
        try
        {
            return failure is null || Flatten(failure).All(IsHarmless)
                ? failure
                : new EscapedException(LinesOf(failure));
        }
        catch (Exception unreadable)
        {
            throw new AggregateException("An exception cannot be logged.", unreadable);
        }
    }

    /// <summary>Lists an exception and all its inner exceptions, depth first and without recursion.</summary>
    public static IEnumerable<Exception> Flatten(Exception failure)
    {
        for (var pending = new Stack<Exception>([failure]); pending.TryPop(out var next); )
        {
            yield return next;
            if (next is AggregateException all)
                all.InnerExceptions.Reverse().ToList().ForEach(pending.Push);
            else if (next.InnerException is { } inner)
                pending.Push(inner);
        }
    }

    /// <summary>Gives an escaped line for each exception, and an indented line for each frame.</summary>
    public static string[] LinesOf(Exception failure) =>
        (failure as EscapedException)?._lines
        ??
        [
            .. from next in Flatten(failure)
            let stack = StackOf(next)
            from line in stack
                .Frames.Split(Environment.NewLine, StringSplitOptions.RemoveEmptyEntries)
                .Select(static frame => $"   {frame.Trim()}")
                .Prepend($" ---> {next.GetType()}: {next.Message} {stack.Added}")
            select TerminalText.EscapeLine(line.TrimEnd()),
        ];

    public override string ToString() => string.Join(Environment.NewLine, _lines);

    private static bool IsHarmless(Exception failure) =>
        TerminalText.EscapeLine(failure.Message) == failure.Message
        && StackOf(failure).Added.Length == 0
        && failure.ToString() is var whole
        && TerminalText.Escape(whole) == whole;

    /// <remarks>
    /// Only the frames that the runtime has recorded get lines of their own. An exception's <c>StackTrace</c> can be
    /// overridden, or come from another process. What it adds to those frames stays in the line of the message.
    /// </remarks>
    private static (string Frames, string Added) StackOf(Exception failure)
    {
        var frames = new StackTrace(failure, fNeedFileInfo: true).ToString().TrimEnd();
        var claimed = failure.StackTrace ?? "";
        return (frames, claimed.EndsWith(frames, StringComparison.Ordinal) ? claimed[..^frames.Length] : claimed);
    }
}
