namespace OrleansPbft.ClientConsole.Commands;

/// <summary>Adds a <see cref="RangeQuery"/> to a command, after its other arguments.</summary>
internal sealed class RangeOptions(Command command)
{
    private readonly Argument<string[]> _values = command.AddArgument<string[]>(
        "values",
        "The value, or the leading parts of a tuple."
    );
    private readonly Option<string?> _prefix = command.AddOption<string?>(
        "--prefix",
        "text",
        "The next part begins with this text."
    );
    private readonly Option<string?> _from = command.AddOption<string?>(
        "--from",
        "value",
        "The next part is at least this."
    );
    private readonly Option<string?> _before = command.AddOption<string?>(
        "--before",
        "value",
        "The next part is less than this."
    );
    private readonly Option<bool> _descending = command.AddFlag("--descending", "Begin with the largest value.");

    public RangeQuery Read(ParseResult parse) =>
        new(
            parse.GetValue(_values) ?? [],
            parse.GetValue(_prefix),
            parse.GetValue(_from),
            parse.GetValue(_before),
            parse.GetValue(_descending)
        );
}
