using System.CommandLine;
using System.CommandLine.Parsing;
using System.Globalization;
using OrleansPbft.Security;

namespace OrleansPbft.ClientConsole.Commands;

/// <summary>Finds the mistakes in a command line that its parser would pass on as values.</summary>
internal static class TypingErrors
{
    /// <param name="words">The command line that was parsed.</param>
    public static IEnumerable<string> Find(ParseResult parse, IReadOnlyList<string> words, ConsoleRoot root)
    {
        var beforeDashes = parse
            .Tokens.TakeWhile(static token => token.Type != TokenType.DoubleDash)
            .ToHashSet(ReferenceEqualityComparer.Instance);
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
                        OptionResult { Option.Name: var name }
                            when word is ['-', '-', ..] && LooksLikeOption(word) && words.Contains(word) =>
                            $"{name} has no value. If {word} is its value, write {name}={word}.",
                        ArgumentResult { Argument: var argument } => FindInPath(
                            $"<{argument.Name}>",
                            argument.HelpName,
                            argument.ValueType,
                            word
                        ),
                        OptionResult { Option: var option } => FindInPath(
                            option.Name,
                            option.HelpName,
                            option.ValueType,
                            word
                        ),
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
