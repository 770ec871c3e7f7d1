using OrleansPbft.ClientConsole.Commands;

namespace OrleansPbft.ClientConsole.Tests.Support;

internal static class TestRoot
{
    /// <summary>Makes the tree of all commands, or the tree for a command line, to look at it.</summary>
    public static ConsoleRoot Create(string[]? words = null) =>
        new(new(new(TextWriter.Null), new(TextReader.Null, TextWriter.Null, TextWriter.Null)), words);
}
