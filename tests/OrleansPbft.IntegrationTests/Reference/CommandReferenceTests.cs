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

    /// <summary>
    /// The lines of the arguments that three or more commands have. They are printed once too. If one name has several
    /// such meanings, only the most frequent is shared.
    /// </summary>
    private static readonly string[] SharedArguments =
    [
        .. Root.Descendants()
            .SelectMany(static command => command.Arguments)
            .GroupBy(LineOf)
            .Where(static same => same.Count() >= 3)
            .OrderByDescending(static same => same.Count())
            .DistinctBy(static same => same.First().Name)
            .Select(static same => same.Key),
    ];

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
                ["arguments"] = SharedArguments,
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
        var byOrigin = options[false].ToLookup(option => OriginOf(option, command));
        List<string> lines = [.. command.Arguments.Select(ItemOf), .. byOrigin[command.GetPath()].Select(LineOf)];
        foreach (var same in byOrigin.Where(group => group.Key != command.GetPath()))
            lines.Add($"* As for [{same.Key}](#pbft-{same.Key.Replace(' ', '-')}): {NamesOf(same)}");
        if (options[true].Any())
            lines.Add($"* Shared: {NamesOf(options[true])}");
        if (lines.Count > 0)
            lines.Insert(0, "");
        return ["", $"{level} pbft {command.GetPath()}", "", Escape(command.Description), .. lines];
    }

    /// <summary>
    /// Returns the path of the command whose section explains an option: the first one that has it. A short line is
    /// repeated instead, because a link would save nothing.
    /// </summary>
    private static string OriginOf(Option option, Command command)
    {
        var line = LineOf(option);
        if (line.Length < 60)
            return command.GetPath();
        return Root.Descendants().First(other => other.Options.Any(same => LineOf(same) == line)).GetPath();
    }

    private static string NamesOf(IEnumerable<Option> options) =>
        string.Join(", ", options.Select(static option => $"`{option.Name}`"));

    private static string ItemOf(Argument argument) =>
        SharedArguments.Contains(LineOf(argument)) ? $"* `{UsageOf(argument)}`" : LineOf(argument);

    private static string UsageOf(Argument argument)
    {
        var name = $"<{argument.Name}>{(argument.Arity.MaximumNumberOfValues > 1 ? "..." : "")}";
        return argument.Arity.MinimumNumberOfValues == 0 ? $"[{name}]" : name;
    }

    private static string LineOf(Argument argument) =>
        LineOf(UsageOf(argument), argument, NoteOf(argument.HasDefaultValue ? argument.GetDefaultValue() : null));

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
