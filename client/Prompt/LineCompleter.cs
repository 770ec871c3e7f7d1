using System.CommandLine.Completions;

namespace OrleansPbft.ClientConsole.Prompt;

/// <summary>Completes commands, options, and the known values of arguments and options.</summary>
internal sealed class LineCompleter(Command root, IReadOnlyList<string> promptWords)
{
    private const string Help = "help";

    /// <summary>Finds completions for the word before the cursor.</summary>
    /// <param name="line">The text before the cursor.</param>
    public Completions Complete(string line)
    {
        var words = LineWords.Before(line, out var typed, out var start);
        var candidates = Candidates(words, typed).Where(word => word.StartsWith(typed, StringComparison.Ordinal));
        return new(start, [.. candidates.Distinct(StringComparer.Ordinal).Order(StringComparer.Ordinal)]);
    }

    /// <summary>True if an option takes a value, so that it is more than a switch.</summary>
    public static bool TakesValue(Option option) =>
        option.Arity.MaximumNumberOfValues > 0 && option.ValueType != typeof(bool);

    /// <summary>Lists the options of a command, its own first.</summary>
    public static IEnumerable<Option> OptionsOf(Command root, Command command) =>
        command.Options.Union(root.Options.Where(static option => option.Recursive));

    /// <summary>Lists the values that are currently known for an argument or option.</summary>
    private static IEnumerable<string> ValuesOf(Symbol symbol, CompletionContext? line = null) =>
        symbol is Option option && !TakesValue(option)
            ? []
            : symbol.GetCompletions(line ?? CompletionContext.Empty).Select(static item => item.Label);

    private IEnumerable<string> Candidates(IReadOnlyList<string> words, string typed)
    {
        if (words is [Help, ..])
            return Walk([.. words.Skip(1)]).Command.Subcommands.Select(static command => command.Name);
        var place = Walk(words);
        if (place.Awaiting is { } awaiting)
            return ValuesOf(awaiting);
        if (!place.IsPastOptions && typed.StartsWith('-'))
        {
            var equals = typed.IndexOf('=', StringComparison.Ordinal);
            if (equals < 0)
                return OptionsOf(root, place.Command)
                    .Select(static option => option.Name)
                    .Except(place.Given, StringComparer.Ordinal);
            var named = FindOption(place.Command, typed[..equals]);
            return named is null ? [] : ValuesOf(named).Select(value => $"{typed[..equals]}={value}");
        }

        var commands = place.Arguments == 0 ? place.Command.Subcommands.Select(static command => command.Name) : [];
        if (words.Count == 0)
            commands = commands.Concat(promptWords);
        if (place.Command.Arguments.ElementAtOrDefault(place.Arguments) is not { } argument)
            return commands;
        return commands.Concat(ValuesOf(argument, root.Parse(words, ConsoleProgram.Parser).GetCompletionContext()));
    }

    private Place Walk(IReadOnlyList<string> words)
    {
        var place = new Place(root);
        foreach (var word in words)
        {
            if (place.Awaiting is not null)
            {
                place.Awaiting = null;
            }
            else if (!place.IsPastOptions && word == "--")
            {
                place.IsPastOptions = true;
            }
            else if (!place.IsPastOptions && FindOption(place.Command, word.Split('=')[0]) is { } option)
            {
                if (!option.AllowMultipleArgumentsPerToken && option.Arity.MaximumNumberOfValues <= 1)
                    place.Given.Add(option.Name);
                if (TakesValue(option) && !word.Contains('=', StringComparison.Ordinal))
                    place.Awaiting = option;
            }
            else if (
                place.Arguments == 0
                && place.Command.Subcommands.FirstOrDefault(command => command.Name == word) is { } command
            )
            {
                place.Command = command;
            }
            else
            {
                place.Arguments++;
            }
        }

        return place;
    }

    private Option? FindOption(Command command, string word) =>
        word.StartsWith('-')
            ? OptionsOf(root, command).FirstOrDefault(option => option.Name == word || option.Aliases.Contains(word))
            : null;

    /// <summary>The parser's state after some words of a command line.</summary>
    private sealed class Place(Command command)
    {
        public Command Command { get; set; } = command;

        /// <summary>How many arguments of the command were given.</summary>
        public int Arguments { get; set; }

        /// <summary>The option whose value comes next.</summary>
        public Option? Awaiting { get; set; }

        /// <summary>The options that were given and can be given only once.</summary>
        public HashSet<string> Given { get; } = [];

        /// <summary>Whether there was a <c>--</c>.</summary>
        public bool IsPastOptions { get; set; }
    }
}

/// <summary>The completions for the word that is being typed.</summary>
/// <param name="Start">Where in the line that word begins.</param>
internal sealed record Completions(int Start, IReadOnlyList<string> Words)
{
    public string CommonBeginning =>
        Words.Count == 0
            ? ""
            : Words.Aggregate(static (common, word) => common[..common.AsSpan().CommonPrefixLength(word)]);
}
