using System.CommandLine;

namespace OrleansPbft.ClientConsole.Completion;

/// <summary>Writes the scripts with which shells complete the console's commands.</summary>
internal static class CompletionScript
{
    private static readonly Dictionary<string, Func<CompletionTables, string, string>> Writers = new(
        StringComparer.OrdinalIgnoreCase
    )
    {
        ["bash"] = BashScript.Write,
        ["zsh"] = ZshScript.Write,
        ["fish"] = FishScript.Write,
        ["powershell"] = PowerShellScript.Write,
    };

    /// <summary>The shells that have a script.</summary>
    public static IReadOnlyList<string> Shells { get; } = [.. Writers.Keys];

    /// <summary>Writes the script for a shell.</summary>
    /// <param name="shell">One of <see cref="Shells"/>.</param>
    /// <param name="root">The console's command.</param>
    /// <param name="command">The name of the console in the shell.</param>
    /// <exception cref="UsageException">There is no script for that shell, or the name is not possible.</exception>
    public static string For(string shell, Command root, string command)
    {
        if (!Writers.TryGetValue(shell, out var write))
        {
            throw new UsageException(
                $"There is no script for '{shell}'.{Spelling.Question(shell, Shells)} The shells are {string.Join(", ", Shells)}."
            );
        }

        return
            command.Length > 0
            && command.All(static c => char.IsAsciiLetterOrDigit(c) || c is '.' or '_' or '-')
            && command[0] != '-'
            ? write(new(root), command)
            : throw new UsageException(
                $"'{command}' cannot be the name of a command. Use letters, digits, dots, dashes and underscores."
            );
    }

    /// <summary>Makes the name of the script's function, which is different for each command.</summary>
    internal static string FunctionOf(string command) =>
        "_" + string.Concat(command.Select(static c => char.IsAsciiLetterOrDigit(c) ? c : '_'));

    /// <summary>Joins words with spaces, for shells that split them there. None of the words has a space.</summary>
    internal static string Joined(IEnumerable<CompletedWord> words) =>
        string.Join(' ', words.Select(static word => word.Text));
}
