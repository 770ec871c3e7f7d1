using System.CommandLine.Invocation;
using OrleansPbft.ClientConsole.Prompt;

namespace OrleansPbft.ClientConsole.Commands;

/// <summary>completion: prints a script that runs <c>pbft [suggest] LINE</c> on each Tab.</summary>
internal static class CompletionCommand
{
    // Each script sends the line up to the cursor, and offers files if the console suggests nothing.
    private static readonly Dictionary<string, string> Scripts = new(StringComparer.OrdinalIgnoreCase)
    {
        ["bash"] = """
            _pbft() {
                local line=${COMP_LINE:0:COMP_POINT}
                local word=${line##* }
                COMPREPLY=($(pbft '[suggest]' "$line" 2>/dev/null))
                COMPREPLY=("${COMPREPLY[@]#"${word%"$2"}"}") # bash replaces only what follows = or :
                [[ ${COMPREPLY[*]} != *: ]] || compopt -o nospace 2>/dev/null
            }
            complete -o default -F _pbft pbft
            """,
        ["zsh"] = """
            _pbft() {
                local -a found=($(pbft '[suggest]' "${words[1,CURRENT-1]} $PREFIX" 2>/dev/null))
                compadd -a found || _files
            }
            compdef _pbft pbft
            """,
        ["fish"] = """
            function __pbft_suggest
                pbft '[suggest]' (commandline --current-process --cut-at-cursor) 2>/dev/null | string match '*'
                or __fish_complete_path (commandline --current-token)
            end
            complete --command pbft --no-files --arguments '(__pbft_suggest)'
            """,
        ["powershell"] = """
            Register-ArgumentCompleter -Native -CommandName pbft -ScriptBlock {
                param($word, $line, $cursor)
                $length = $cursor - $line.Extent.StartOffset
                pbft '[suggest]' $line.ToString().PadRight($length).Substring(0, $length)
            }
            """,
    };

    public static Command Create(CommandContext context)
    {
        var shells = string.Join(", ", Scripts.Keys);
        var command = new Command("completion", "Print the script for completion in a shell.");
        var shell = command.AddArgument<string>("shell", $"One of {shells}.");
        shell.CompletionSources.Add(static _ => Scripts.Keys);
        return context.WithAction(command, parse =>
        {
            var name = parse.GetRequiredValue(shell);
            var script = Scripts.GetValueOrDefault(name)
                ?? throw new UsageException(
                    $"There is no script for '{name}'.{Spelling.Question(name, Scripts.Keys)} The shells are {shells}."
                );
            return CommandOutput.Bytes(Encoding.UTF8.GetBytes(script + "\n"), new { shell = name, script });
        });
    }

    /// <summary>Answers the [suggest] directive with the prompt's completions, one in each line.</summary>
    /// <remarks>The directive's default action matches substrings, and mixes the options with the values of all arguments.</remarks>
    internal sealed class SuggestAction(LineCompleter completer) : SynchronousCommandLineAction
    {
        public override bool ClearsParseErrors => true;

        public override int Invoke(ParseResult parseResult)
        {
            var line = parseResult.Tokens[^1].Value.TrimStart();
            var afterProgram = line[(line.IndexOf(' ', StringComparison.Ordinal) + 1)..];
            foreach (var word in completer.Complete(afterProgram).Words)
                parseResult.InvocationConfiguration.Output.WriteLine(word);
            return ExitCode.Done;
        }
    }
}
