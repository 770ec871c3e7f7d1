namespace OrleansPbft.ClientConsole.Commands;

/// <summary>Declares an argument or option and adds it to its command in one step, so that none is forgotten.</summary>
/// <remarks><c>valueName</c> is what the help shows for an option's value, as in <c>--out &lt;file&gt;</c>.</remarks>
internal static class CommandExtensions
{
    public static Argument<T> AddArgument<T>(this Command command, string name, string description)
    {
        // Without HelpName the help would show the argument's completions in place of its name.
        var argument = new Argument<T>(name) { Description = description, HelpName = name };
        command.Add(argument);
        return argument;
    }

    public static Argument<T> AddArgument<T>(this Command command, string name, string description, T byDefault)
    {
        var argument = command.AddArgument<T>(name, description);
        argument.DefaultValueFactory = _ => byDefault;
        return argument;
    }

    public static Argument<T?> AddOptionalArgument<T>(this Command command, string name, string description)
        where T : class
    {
        var argument = command.AddArgument<T?>(name, description);
        argument.Arity = ArgumentArity.ZeroOrOne;
        return argument;
    }

    public static Option<bool> AddFlag(this Command command, string name, string description, params string[] aliases)
    {
        var flag = new Option<bool>(name, aliases) { Description = description };
        command.Add(flag);
        return flag;
    }

    public static Option<T> AddOption<T>(this Command command, string name, string valueName, string description)
    {
        var option = new Option<T>(name) { Description = description, HelpName = valueName };
        command.Add(option);
        return option;
    }

    public static Option<T> AddOption<T>(
        this Command command,
        string name,
        string valueName,
        string description,
        T byDefault
    )
    {
        var option = command.AddOption<T>(name, valueName, description);
        option.DefaultValueFactory = _ => byDefault;
        return option;
    }

    public static Option<T> AddRequired<T>(this Command command, string name, string valueName, string description)
    {
        var option = command.AddOption<T>(name, valueName, description);
        option.Required = true;
        return option;
    }

    public static Option<double> AddInterval(this Command command) =>
        command.AddOption("--interval", "seconds", "The time between two updates.", 1.0);

    /// <exception cref="UsageException">The time is out of range.</exception>
    public static TimeSpan GetInterval(this ParseResult parse, Option<double> interval)
    {
        var seconds = parse.GetValue(interval);
        return seconds is >= 0.1 and <= 3600
            ? TimeSpan.FromSeconds(seconds)
            : throw new UsageException($"--interval must be 0.1 to 3600 seconds, but is {seconds}.");
    }

    /// <summary>True if the command line has the option, so that its value is not just the default.</summary>
    public static bool Has(this ParseResult parse, Option option) => parse.GetResult(option) is { Implicit: false };

    /// <summary>Gets the words that select a command, such as "ledger verify"; empty for the root.</summary>
    public static string GetPath(this Command command) =>
        command.Parents.FirstOrDefault() is Command parent ? $"{parent.GetPath()} {command.Name}".TrimStart() : "";

    /// <summary>Lists all commands below this one, each before its own subcommands.</summary>
    public static IEnumerable<Command> Descendants(this Command command) =>
        command.Subcommands.SelectMany(static child => child.Descendants().Prepend(child));
}
