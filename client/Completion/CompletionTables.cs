using System.CommandLine;
using System.Globalization;
using OrleansPbft.ClientConsole.Prompt;

namespace OrleansPbft.ClientConsole.Completion;

/// <summary>
/// Tables of the commands and of what can follow them. With these a shell can complete a line without starting the
/// console.
/// </summary>
/// <remarks>
/// All scripts work in the same way. They go through the words before the cursor from command to command, skip options and
/// their values, and count arguments. Then they look up the place where they end.
/// </remarks>
internal sealed class CompletionTables
{
    private readonly List<(string From, string Word, string To)> _steps = [];
    private readonly List<CompletedPlace> _places = [];
    private readonly List<(string Command, IReadOnlyList<CompletedWord> Options)> _options = [];
    private readonly Command _root;

    /// <summary>Makes the tables from the console's command.</summary>
    public CompletionTables(Command root)
    {
        _root = root;
        Add(root, "");
    }

    /// <summary>The words that lead from one command to another.</summary>
    public IReadOnlyList<(string From, string Word, string To)> Steps => _steps;

    /// <summary>The places of arguments and of values of options.</summary>
    public IReadOnlyList<CompletedPlace> Places => _places;

    /// <summary>The places of options' values. The scripts skip the word after these options.</summary>
    public IEnumerable<CompletedPlace> Values => _places.Where(static place => place.Name.StartsWith('-'));

    /// <summary>The options of each command.</summary>
    public IReadOnlyList<(string Command, IReadOnlyList<CompletedWord> Options)> Options => _options;

    private void Add(Command command, string path)
    {
        var options = LineCompleter.OptionsOf(_root, command).ToArray();
        _options.Add(
            (path, [.. options.Select(static option => new CompletedWord(option.Name, Sentence(option.Description)))])
        );
        foreach (var option in options.Where(LineCompleter.TakesValue))
            _places.Add(PlaceOf(path, option.Name, option, option.ValueType, []));

        CompletedWord[] commands =
        [
            .. command
                .Subcommands.Where(static sub => !sub.Hidden)
                .Select(static sub => new CompletedWord(sub.Name, Sentence(sub.Description))),
        ];
        for (var i = 0; i < command.Arguments.Count; i++)
        {
            var argument = command.Arguments[i];
            _places.Add(
                PlaceOf(
                    path,
                    i.ToString(CultureInfo.InvariantCulture),
                    argument,
                    argument.ValueType,
                    i == 0 ? commands : []
                )
            );
        }

        if (command.Arguments.Count == 0 && commands.Length > 0)
            _places.Add(new(path, "0", CompletedKind.Word, commands));
        foreach (var sub in command.Subcommands.Where(static sub => !sub.Hidden))
        {
            var to = path.Length == 0 ? sub.Name : $"{path}.{sub.Name}";
            _steps.Add((path, sub.Name, to));
            Add(sub, to);
        }
    }

    private static CompletedPlace PlaceOf(
        string command,
        string name,
        Symbol symbol,
        Type type,
        IEnumerable<CompletedWord> first
    )
    {
        CompletedWord[] words =
        [
            .. first,
            .. LineCompleter.ValuesOf(symbol).Select(static value => new CompletedWord(value, "")),
        ];
        var kind =
            words.Length > 0 ? CompletedKind.Word
            : type == typeof(FileInfo) ? CompletedKind.File
            : type == typeof(DirectoryInfo) ? CompletedKind.Folder
            : CompletedKind.Anything;
        return new(command, name, kind, words);
    }

    /// <summary>The first sentence of a description, in one line and without its full stop.</summary>
    private static string Sentence(string? description)
    {
        var text = description ?? "";
        var end = text.IndexOf(". ", StringComparison.Ordinal);
        return (end < 0 ? text : text[..end]).TrimEnd('.').Replace('\n', ' ');
    }
}
