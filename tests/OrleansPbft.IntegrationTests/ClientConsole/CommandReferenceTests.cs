using System.CommandLine;
using System.CommandLine.Help;
using System.Text;
using OrleansPbft.ClientConsole.Commands;
using OrleansPbft.ClientConsole.Prompt;
using OrleansPbft.ClientConsole.Tests.Support;
using OrleansPbft.Tests;

namespace OrleansPbft.ClientConsole.Tests;

/// <summary>Generates docs/reference/commands.md from the console's commands. PBFT_RECORD=1 writes the page.</summary>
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
    public void The_command_reference_is_current()
    {
        var path = Path.Combine(Repository.Root, "docs", "reference", "commands.md");
        var page = new StringBuilder(
            """
            # Console commands

            <!-- Generated. After a change of the commands: PBFT_RECORD=1 dotnet test tests/OrleansPbft.IntegrationTests --filter CommandReference -->

            `pbft` is the installed tool. In this repository, write `dotnet run --project client --` instead. [The console](console.md) explains output, exit codes and the prompt.


            """
        );
        foreach (var group in Root.Groups)
        {
            var links = group.Commands.Select(static command => $"[{command.Name}](#pbft-{command.Name})");
            page.Append($"* {group.Heading}: {string.Join(", ", links)}\n");
        }

        page.Append("\n## Shared options\n\nThese work with every command, before or after it:\n\n");
        page.AppendJoin(
            "",
            Root.Options.Where(static option => option is not (HelpOption or VersionOption)).Select(LineOf)
        );
        page.Append("\nThese work with the commands that name them:\n\n").AppendJoin("", Shared.Values);
        foreach (var command in Root.Descendants())
            Append(page, command);

        var expected = page.ToString().ReplaceLineEndings("\n");
        if (Environment.GetEnvironmentVariable("PBFT_RECORD") == "1")
            File.WriteAllText(path, expected);
        Assert.Equal(expected, File.ReadAllText(path).ReplaceLineEndings("\n"));
    }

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

    private static void Append(StringBuilder page, Command command)
    {
        var level = Root.Subcommands.Contains(command) ? "##" : "###";
        page.Append($"\n{level} pbft {command.GetPath()}\n\n{Escape(command.Description)}\n");
        var options = command.Options.ToLookup(static option => Shared.ContainsValue(LineOf(option)));
        List<string> lines = [.. command.Arguments.Select(LineOf), .. options[false].Select(LineOf)];
        if (options[true].Any())
            lines.Add($"* Shared: {string.Join(", ", options[true].Select(static option => $"`{option.Name}`"))}\n");
        if (lines.Count > 0)
            page.Append('\n').AppendJoin("", lines);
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
        $"* `{usage}`: {Escape(symbol.Description)}{note}\n";

    private static string NoteOf(object? byDefault) =>
        byDefault is null or false or "" ? "" : $" Default: {byDefault}.";

    private static string Escape(string? text) => (text ?? "").Replace("<", "&lt;", StringComparison.Ordinal);
}
