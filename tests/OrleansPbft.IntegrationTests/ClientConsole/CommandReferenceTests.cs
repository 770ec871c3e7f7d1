using System.CommandLine;
using System.CommandLine.Help;
using System.Text;
using OrleansPbft.Tests;

namespace OrleansPbft.ClientConsole.Tests;

/// <summary>Generates docs/reference/commands.md from the console's commands. PBFT_RECORD=1 writes the page.</summary>
public sealed class CommandReferenceTests
{
    private static readonly RootCommand Root = ConsoleProgram.CreateRoot(
        new(new(TextWriter.Null), new(TextReader.Null, TextWriter.Null, TextWriter.Null))
    );

    [Fact]
    public void The_command_reference_is_current()
    {
        var path = Path.Combine(Repository.Root, "docs", "reference", "commands.md");
        var page = new StringBuilder(
            """
            # Console commands

            <!-- Generated. After a change of the commands: PBFT_RECORD=1 dotnet test tests/OrleansPbft.IntegrationTests --filter CommandReference -->

            `pbft` is the installed tool. In this repository, write `dotnet run --project client --` instead. [The console](console.md) explains the output, with examples.

            These options work with every command, before or after it:

            """
        );
        AppendTable(page, Root);
        foreach (var (name, command) in Commands(Root, "pbft"))
        {
            page.Append($"\n## {name}\n\n{Escape(command.Description)}\n");
            if (command.Arguments.Count > 0)
                page.Append($"\n`{name} {string.Join(' ', command.Arguments.Select(Usage))}`\n");
            AppendTable(page, command);
        }

        var expected = page.ToString().ReplaceLineEndings("\n");
        if (Environment.GetEnvironmentVariable("PBFT_RECORD") == "1")
            File.WriteAllText(path, expected);
        Assert.Equal(expected, File.ReadAllText(path).ReplaceLineEndings("\n"));
    }

    [Fact]
    public void Every_command_argument_and_option_has_a_description() =>
        Assert.Empty(
            Commands(Root, "pbft")
                .SelectMany(static command =>
                    ((Symbol[])[command.Command, .. command.Command.Arguments, .. command.Command.Options])
                        .Where(static symbol => string.IsNullOrEmpty(symbol.Description))
                        .Select(symbol => $"{command.Name}: {symbol.Name}")
                )
        );

    private static IEnumerable<(string Name, Command Command)> Commands(Command parent, string prefix) =>
        parent
            .Subcommands.Where(static command => !command.Hidden)
            .SelectMany(command => Commands(command, $"{prefix} {command.Name}").Prepend(($"{prefix} {command.Name}", command)));

    private static void AppendTable(StringBuilder page, Command command)
    {
        string[] rows =
        [
            .. command.Arguments.Select(static argument =>
                Row(Usage(argument), argument.HasDefaultValue ? argument.GetDefaultValue() : null, argument)
            ),
            .. command
                .Options.Where(static option => option is not (HelpOption or VersionOption or { Hidden: true }))
                .Select(static option =>
                    Row(
                        option.Arity.MaximumNumberOfValues == 0 || option.ValueType == typeof(bool)
                            ? option.Name
                            : $"{option.Name} <{option.HelpName ?? option.Name.TrimStart('-')}>",
                        option.Required ? "required"
                            : option.HasDefaultValue ? option.GetDefaultValue()
                            : null,
                        option
                    )
                ),
        ];
        if (rows.Length > 0)
            page.Append($"\n| argument or option | default | meaning |\n|---|---|---|\n{string.Concat(rows)}");
    }

    private static string Row(string name, object? byDefault, Symbol symbol) =>
        $"| `{name.Replace("|", "\\|", StringComparison.Ordinal)}` | {(byDefault is false ? "" : byDefault)} | {Escape(symbol.Description).ReplaceLineEndings(" ")} |\n";

    private static string Usage(Argument argument)
    {
        var name = $"<{argument.Name}>{(argument.Arity.MaximumNumberOfValues > 1 ? "..." : "")}";
        return argument.Arity.MinimumNumberOfValues == 0 ? $"[{name}]" : name;
    }

    private static string Escape(string? text) =>
        (text ?? "").Replace("|", "\\|", StringComparison.Ordinal).Replace("<", "&lt;", StringComparison.Ordinal);
}
