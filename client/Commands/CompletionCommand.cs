using System.CommandLine;
using System.Text;
using System.Text.Json.Nodes;
using OrleansPbft.ClientConsole.Completion;

namespace OrleansPbft.ClientConsole.Commands;

/// <summary>completion: prints the script with which a shell completes commands, options and their values.</summary>
internal static class CompletionCommand
{
    public static Command Create(CommandContext context, Command root)
    {
        var shell = new Argument<string>("shell")
        {
            Description = $"{string.Join(", ", CompletionScript.Shells)}. For bash: source <(client completion bash)",
            HelpName = "shell",
        };
        shell.CompletionSources.Add(static _ => CompletionScript.Shells);
        var name = new Option<string>("--command")
        {
            Description = "The name of the console in that shell.",
            HelpName = "name",
            DefaultValueFactory = static _ => "client",
        };
        var command = new Command("completion", "Print the script for completion in a shell.") { shell, name };
        context.SetAction(command, (parse, _) =>
        {
            var command = parse.GetValue(name)!;
            var script = CompletionScript.For(parse.GetRequiredValue(shell), root, command);
            var json = new JsonObject
            {
                ["shell"] = parse.GetRequiredValue(shell),
                ["command"] = command,
                ["script"] = script,
            };
            return Task.FromResult(CommandOutput.Done([], json) with { Raw = Encoding.UTF8.GetBytes(script) });
        });
        return command;
    }
}
