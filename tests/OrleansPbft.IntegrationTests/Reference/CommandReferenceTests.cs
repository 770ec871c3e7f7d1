using System.CommandLine;
using System.CommandLine.Help;
using OrleansPbft.ClientConsole.Commands;
using OrleansPbft.ClientConsole.Prompt;
using OrleansPbft.ClientConsole.Tests.Support;

namespace OrleansPbft.Tests.Reference;

/// <summary>Generates commands.md from the console's commands.</summary>
public sealed class CommandReferenceTests
{
    private static readonly ConsoleRoot Root = TestRoot.Create();

    /// <summary>The lines of the options that three or more commands have, by name. They are printed once.</summary>
    private static readonly Dictionary<string, string> Shared = Root.Descendants()
        .SelectMany(static command => command.Options)
        .GroupBy(LineOf)
        .Where(static same => same.Count() >= 3)
        .ToDictionary(static same => same.First().Name, static same => same.Key);

    [Fact]
    public void The_page_is_current() =>
        GeneratedPage.AssertCurrent(
            "commands",
            new()
            {
                ["contents"] = Root.Groups.Select(static group =>
                    $"* {group.Heading}: {string.Join(", ", group.Commands.Select(static command => $"[{command.Name}](#pbft-{command.Name})"))}"
                ),
                ["global"] = Root
                    .Options.Where(static option => option is not (HelpOption or VersionOption))
                    .Select(LineOf),
                ["shared"] = Shared.Values,
                ["commands"] = Root.Descendants().SelectMany(SectionOf).Skip(1),
            }
        );

    [Fact]
    public void Every_command_argument_and_option_has_a_description() =>
        Assert.Empty(
            Root.Descendants()
                .SelectMany(static command =>
                    ((Symbol[])[command, .. command.Arguments, .. command.Options])
                        .Where(static symbol => string.IsNullOrEmpty(symbol.Description))
                        .Select(symbol => $"{command.GetPath()}: {symbol.Name}")
                )
        );

    private static string[] SectionOf(Command command)
    {
        var level = Root.Subcommands.Contains(command) ? "##" : "###";
        var options = command.Options.ToLookup(static option => Shared.ContainsValue(LineOf(option)));
        List<string> lines = [.. command.Arguments.Select(LineOf), .. options[false].Select(LineOf)];
        if (options[true].Any())
            lines.Add($"* Shared: {string.Join(", ", options[true].Select(static option => $"`{option.Name}`"))}");
        if (lines.Count > 0)
            lines.Insert(0, "");
        return ["", $"{level} pbft {command.GetPath()}", "", Escape(command.Description), .. lines];
    }

    private static string LineOf(Argument argument)
    {
        var name = $"<{argument.Name}>{(argument.Arity.MaximumNumberOfValues > 1 ? "..." : "")}";
        var usage = argument.Arity.MinimumNumberOfValues == 0 ? $"[{name}]" : name;
        return LineOf(usage, argument, NoteOf(argument.HasDefaultValue ? argument.GetDefaultValue() : null));
    }

    private static string LineOf(Option option)
    {
        var usage = LineCompleter.TakesValue(option) ? $"{option.Name} <{option.HelpName}>" : option.Name;
        var note = option.Required ? " Required." : NoteOf(option.HasDefaultValue ? option.GetDefaultValue() : null);
        return LineOf(usage, option, note);
    }

    private static string LineOf(string usage, Symbol symbol, string note) =>
        GeneratedPage.Item([usage], Escape(symbol.Description) + note);

    private static string NoteOf(object? byDefault) =>
        byDefault is null or false or "" ? "" : $" Default: {byDefault}.";

    private static string Escape(string? text) => (text ?? "").Replace("<", "&lt;", StringComparison.Ordinal);
}
