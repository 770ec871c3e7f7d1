using System.CommandLine;
using System.Globalization;
using System.Text.Json;
using OrleansPbft.Client;
using OrleansPbft.Faults;

namespace OrleansPbft.ClientConsole.Commands;

/// <summary>
/// fault: makes a replica faulty on purpose, heals it, or lists the faults. The silo checks the modes.
/// </summary>
internal static class FaultCommand
{
    private const string List = "list";
    private const string Heal = "heal";
    private const string CensorMe = "censor:me";

    public static Command Create(CommandContext context)
    {
        var replica = new Argument<string>("replica")
        {
            Description = "The replica's id, or 'list' to show all replicas and modes.",
            HelpName = "replica",
            DefaultValueFactory = static _ => List,
        };
        var mode = new Argument<string?>("mode")
        {
            Description =
                "The fault, such as lie or drop:0.3, or 'heal'. censor:me drops the requests of this console.",
            HelpName = "mode",
            Arity = ArgumentArity.ZeroOrOne,
        };
        replica.CompletionSources.Add(_ => [.. context.Seen.ReplicaIds, List]);
        mode.CompletionSources.Add(_ => [.. Fault.Forms.Select(static form => form.Split('<')[0]), CensorMe, Heal]);
        var command = new Command("fault", "Break or heal a replica.") { replica, mode };
        context.SetAction(command, (parse, cancelled) =>
            RunAsync(context, parse, parse.GetRequiredValue(replica), parse.GetValue(mode), cancelled)
        );
        return command;
    }

    private static async Task<CommandOutput> RunAsync(
        CommandContext context,
        ParseResult parse,
        string replica,
        string? mode,
        CancellationToken cancelled
    )
    {
        var endpoint = context.Options.EndpointOf(parse);
        if (replica == List)
        {
            if (mode is not null)
                throw new UsageException(
                    "'fault list' takes no mode. Write 'fault 2 lie' or 'fault 2 heal' for one replica."
                );
            var faults = await FaultsDocument.FetchAsync(endpoint, cancelled);
            context.Seen.Replicas = faults.Replicas.Length;
            return Describe(faults);
        }

        var id = IdOf(replica);
        switch (mode)
        {
            case null:
                throw new UsageException(
                    $"Which fault should replica {id} have? Write 'fault {id} lie' or 'fault {id} heal'. 'fault list' lists the modes."
                );
            case Heal:
                mode = null;
                break;
            case CensorMe:
                mode = $"censor:{(await context.ConnectAsync(parse, cancelled)).Id}";
                break;
        }

        return Describe(await FaultAnswer.SetAsync(endpoint, id, mode, cancelled));
    }

    /// <summary>Describes the faults after a change.</summary>
    internal static CommandOutput Describe(FaultAnswer answer)
    {
        var what = answer.Mode is { } mode ? $"is now faulty: {mode}" : "is healed";
        return CommandOutput.Done(
            [$"replica {answer.Replica} {what}", .. Count(answer.Faulty, answer.Tolerated, answer.Warning)],
            JsonSerializer.SerializeToNode(answer, FaultJson.Default.FaultAnswer)!.AsObject()
        );
    }

    /// <summary>Describes the faults of all replicas.</summary>
    internal static CommandOutput Describe(FaultsDocument faults)
    {
        var replicas = faults.Replicas.Select(static replica =>
            $"replica {replica.Replica}   {(replica.Mode is { } mode ? $"{mode}, acted {replica.Acts} times" : "correct")}"
        );
        return CommandOutput.Done(
            [
                .. replicas,
                .. Count(faults.Faulty, faults.Tolerated, faults.Warning),
                $"modes: {string.Join(", ", faults.Modes)}",
            ],
            JsonSerializer.SerializeToNode(faults, FaultJson.Default.FaultsDocument)!.AsObject()
        );
    }

    private static string[] Count(int faulty, int tolerated, string? warning) =>
        [
            $"  {faulty} faulty on purpose, {tolerated} tolerated",
            .. warning is null ? Array.Empty<string>() : [$"  {warning}"],
        ];

    private static int IdOf(string text)
    {
        if (int.TryParse(text, NumberStyles.None, CultureInfo.InvariantCulture, out var id))
            return id;
        var question = Spelling.Nearest(text, [List]) is null ? "" : " Did you mean 'fault list'?";
        throw new UsageException(
            $"'{text}' is not the id of a replica.{question} Write 'fault 2 lie', 'fault 2 heal', or 'fault list'."
        );
    }
}
