using OrleansPbft.ClientConsole.Prompt;

namespace OrleansPbft.ClientConsole.Commands;

/// <summary>Finds the mistakes in a command line that its parser would pass on as values.</summary>
internal static partial class TypingErrors
{
    [GeneratedRegex(@"^\d{4}-\d\d-\d\d[T ][\d:.]+ ?(Z|[+-]\d\d:?\d\d)$")]
    private static partial Regex TimeWithOffset { get; }

    public static IEnumerable<string> Find(ParseResult parse, IReadOnlyList<string> words, ConsoleRoot root)
    {
        var beforeDashes = parse
            .Tokens.TakeWhile(static token => token.Type != TokenType.DoubleDash)
            .ToHashSet(ReferenceEqualityComparer.Instance);
        var options = LineCompleter
            .OptionsOf(root, parse.CommandResult.Command)
            .Select(static option => option.Name)
            .ToHashSet();
        // A shell leaves this of --after=$EMPTY, and the parser would take the next word for the value.
        foreach (var word in words.TakeWhile(static word => word != "--"))
        {
            if (word is [.. var name, '=' or ':'] && options.Contains(name))
                yield return $"{name} has no value. Give one, or leave the option out.";
        }

        for (var command = parse.CommandResult; command is not null; command = command.Parent as CommandResult)
        {
            foreach (var given in command.Children)
            {
                foreach (var token in given.Tokens)
                {
                    var word = token.Value;
                    var problem = given switch
                    {
                        ArgumentResult when beforeDashes.Contains(token) && LooksLikeOption(word) =>
                            $"There is no option {word}.{root.Suggest(word, parse.CommandResult.Command)} If it is a value, write it after --.",
                        ArgumentResult when beforeDashes.Contains(token) && options.Contains(WithTwoHyphens(word)) =>
                            $"There is no option {word}. Did you mean '{WithTwoHyphens(word)}', with two hyphens? If it is a value, write it after --.",
                        OptionResult { Option.Name: var name }
                            when word is ['-', '-', ..] && LooksLikeOption(word) && words.Contains(word) =>
                            $"{name} has no value. If {word} is its value, write {name}={word}.",
                        ArgumentResult { Argument: var argument } => FindInPath(
                            $"<{argument.Name}>",
                            argument.HelpName,
                            argument.ValueType,
                            word
                        ),
                        OptionResult { Option: var option } => FindInValue(option, word)
                            ?? FindInPath(option.Name, option.HelpName, option.ValueType, word),
                        _ => null,
                    };
                    if (problem is not null)
                        yield return problem;
                }
            }
        }
    }

    private static bool LooksLikeOption(string word) =>
        (
            word is ['-', '-', .. var name] ? name
            : word is ['-', .. var letters] ? letters
            : ""
        )
            is [var first, ..]
        && char.IsAsciiLetter(first)
        && !double.TryParse(word, CultureInfo.InvariantCulture, out _); // -Infinity

    /// <summary>Gets the option that a word would name, if a word processor has turned its hyphens into a dash.</summary>
    private static string WithTwoHyphens(string word) =>
        word.TrimStart('-', '\u2013', '\u2014', '\u2212') is var rest && rest != word ? $"--{rest.Split('=')[0]}" : "";

    /// <summary>
    /// Refuses what the parser would guess: it reads 1,5 as 15, a number as a choice, and a time by the machine's
    /// culture and zone.
    /// </summary>
    private static string? FindInValue(Option option, string word)
    {
        var type = Nullable.GetUnderlyingType(option.ValueType) ?? option.ValueType;
        var expected =
            type == typeof(double) && !double.TryParse(word, NumberStyles.Float, CultureInfo.InvariantCulture, out _)
                ? "a number, such as 1.5"
            : type.IsEnum && !Enum.GetNames(type).Contains(word, StringComparer.OrdinalIgnoreCase)
                ? string.Join(" or ", Enum.GetNames(type))
            : type == typeof(DateTimeOffset) && !TimeWithOffset.IsMatch(word)
                ? "a time with its offset, such as 2030-01-31T12:00Z"
            : null;
        return expected is null ? null : $"{option.Name} ('{word}') must be {expected}.";
    }

    /// <param name="valueName">What the help calls the value. It marks the paths that are declared as strings.</param>
    private static string? FindInPath(string name, string? valueName, Type type, string path)
    {
        type = type.GetElementType() ?? type;
        if (
            !type.IsAssignableTo(typeof(FileSystemInfo))
            && valueName is not ("file" or "folder" or "directory" or "path" or "program")
        )
            return null;
        return path is "" ? $"{name} is empty. Give a path, or leave it out."
            : (type == typeof(FileInfo) || valueName == "file") && Directory.Exists(path)
                ? $"{name} must be a file, but {path} is a folder."
            : TypedPath.FindProblem(name, path);
    }
}
