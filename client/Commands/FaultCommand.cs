using OrleansPbft.Node;

namespace OrleansPbft.ClientConsole.Commands;

/// <summary>
/// fault: makes a replica misbehave for a test, clears that fault, or lists the injected faults. The silo, and not the
/// console, validates the kind of fault (its mode).
/// </summary>
internal static class FaultCommand
{
    private const string List = "list";
    private const string Heal = "heal";
    private const string CensorMe = "censor:me";

    public static Command Create(CommandContext context)
    {
        var command = new Command("fault", "Break or heal a replica.");
        var replica = command.AddArgument("replica", "Its id, or 'list' to show all replicas and modes.", List);
        var mode = command.AddOptionalArgument<string>(
            "mode",
            "The fault, such as lie or drop:0.3, or 'heal'. censor:me drops the requests of this console."
        );
        replica.CompletionSources.Add(_ => [.. context.Seen.ReplicaIds, List]);
        mode.CompletionSources.Add(_ => [.. Fault.Forms.Select(static form => form.Split('<')[0]), CensorMe, Heal]);
        return context.WithAction(command, (parse, cancelled) =>
            RunAsync(context, parse, parse.GetRequiredValue(replica), parse.GetValue(mode), cancelled)
        );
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
        mode = mode switch
        {
            null => throw new UsageException(
                $"Which fault should replica {id} have? Write 'fault {id} lie' or 'fault {id} heal'. 'fault list' lists the modes."
            ),
            Heal => null,
            CensorMe => $"censor:{(await context.ConnectAsync(parse, cancelled)).Id}",
            _ => mode,
        };
        return Describe(await FaultAnswer.SetAsync(endpoint, id, mode, cancelled));
    }

    internal static CommandOutput Describe(FaultAnswer answer)
    {
        var what = answer.Mode is { } mode ? $"is now faulty: {mode}" : "is healed";
        var count = Count(answer.Faulty, answer.Tolerated, answer.Warning);
        return CommandOutput.Done([$"replica {answer.Replica} {what}", .. count], answer);
    }

    internal static CommandOutput Describe(FaultsDocument faults)
    {
        var replicas = faults.Replicas.Select(static replica =>
            $"replica {replica.Replica}   {(replica.Mode is { } mode ? $"{mode}, acted {replica.Acts} times" : "correct")}"
        );
        var count = Count(faults.Faulty, faults.Tolerated, faults.Warning);
        return CommandOutput.Done([.. replicas, .. count, $"modes: {string.Join(", ", faults.Modes)}"], faults);
    }

    private static string[] Count(int faulty, int tolerated, string? warning)
    {
        var count = $"  {faulty} faulty, {tolerated} tolerated";
        return warning is null ? [count] : [count, $"  {warning}"];
    }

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
