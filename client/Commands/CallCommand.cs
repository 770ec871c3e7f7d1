using OrleansPbft.Core;

namespace OrleansPbft.ClientConsole.Commands;

/// <summary>call: calls a replicated grain, or lists all of them.</summary>
internal static class CallCommand
{
    public static Command Create(CommandContext context)
    {
        var command = new Command("call", "Call a replicated grain.");
        var grain = command.AddOptionalArgument<string>("grain", "Such as Account. Without it, all are listed.");
        var key = command.AddOptionalArgument<string>("key", "The grain's key.");
        var method = command.AddOptionalArgument<string>("method", "What to call.");
        var arguments = command.AddArgument<string[]>("arguments", "As text, or as JSON.");
        var id = command.AddOption<string?>(
            "--id",
            "name",
            "The call's id. A retry with the same id returns the first result or failure, by default for a day."
        );
        var (sealFor, openWith) = (command.AddSealFor(), command.AddOpenWith());
        command.Add(context.Receipt.Option);
        grain.CompletionSources.Add(_ => context.KnownGrains().Select(static contract => contract.Name));
        key.CompletionSources.Add(_ => context.Seen.Keys);
        method.CompletionSources.Add(line =>
            context
                .KnownGrains()
                .Where(contract => contract.Name == line.ParseResult.GetValue(grain))
                .SelectMany(static contract => contract.Methods)
                .Select(static contract => contract.Name)
        );
        return context.WithAction(command, async (parse, cancelled) =>
        {
            if (parse.Has(id))
                context.Options.RequireEarlierKey(parse);
            // A failure to connect says as little about earlier attempts with the id as a failure of the call.
            return await CallRetry.RunAsync(
                parse.GetValue(id),
                () => CallAsync(parse, cancelled),
                TimeProvider.System,
                cancelled
            );
        });

        async Task<CommandOutput> CallAsync(ParseResult parse, CancellationToken cancelled)
        {
            using var opener = openWith(parse);
            var grains = await context.ConnectToGrainsAsync(parse, cancelled);
            var known = await context.DescribeAsync(grains, cancelled);
            if (parse.GetValue(grain) is not { } name)
                return List(known);
            var called = Find(grains.Client, known, name, parse.GetValue(method));
            var words = parse.GetValue(arguments) ?? [];
            var required = called.Parameters.Count(static parameter => !parameter.IsOptional);
            if (words.Length < required || words.Length > called.Parameters.Length)
                throw new UsageException(
                    $"{name} has {called}, which takes {called.Parameters.Length} arguments, not {words.Length}."
                );
            var args = words
                .Zip(called.Parameters, static (word, parameter) =>
                    GrainArgument.Of(parameter.Name, Read(word, parameter.Type))
                )
                .ToArray();
            var client = context.Receipt.Track(grains.Client, parse);
            // A private call waits for a silent party and may run much later, so a retry always needs an id.
            var ownId = grains.Client is CircleHostClient && !called.IsReadOnly ? $"{Guid.NewGuid():N}" : null;
            GrainCall call = new(name, parse.GetRequiredValue(key)!, called.Name, args, parse.GetValue(id) ?? ownId);
            GrainClient sender = new(await SealingClient.ForAsync(client, name, called, sealFor(parse), cancelled));
            GrainAnswer answer;
            try
            {
                answer = await sender.AskAsync(call, called.IsReadOnly, cancelled);
            }
            catch (PbftException unsettled) when (ownId is not null && call.Id == ownId && unsettled.MayHaveExecuted)
            {
                throw CallRetry.ToUnknown(ownId, unsettled);
            }

            context.Seen.SeeKey(parse.GetRequiredValue(key)!);
            var (result, failure) = opener is null ? (answer.Value, null) : SealingCommands.Open(answer.Value, opener);
            if (failure is not null)
                return CommandOutput.Error(
                    ExitCode.Failure,
                    failure.Code,
                    $"The call has run, but its result does not open. {failure.Message}",
                    new { mayHaveExecuted = !called.IsReadOnly, result }
                );
            var shown =
                called.Result.Length == 0 ? "done"
                : result.ValueKind == JsonValueKind.String ? result.GetString()!
                : JsonSerializer.Serialize(result, ConsoleJson.OneLine);
            var quorum = new ReplyQuorum(answer.View, answer.Sequence, answer.Replicas);
            return CommandOutput.Done([shown, $"  {quorum}"], new { result }, quorum);
        }
    }

    private static CommandOutput List(GrainContract[] grains)
    {
        var lines = grains.SelectMany(static grain =>
            grain.Methods.Select(method =>
                $"{grain.Name} KEY {method}{(method.IsReadOnly ? ", read-only" : "")}{(method.Name.Contains('(', StringComparison.Ordinal) ? $", as '{method.Name}'" : "")}"
            )
        );
        return CommandOutput.Done(lines, new { grains = JsonSerializer.SerializeToNode(grains, GrainClient.Json) });
    }

    internal static MethodContract Find(IPbftClient client, GrainContract[] grains, string name, string? method)
    {
        var grain = grains.FirstOrDefault(candidate => candidate.Name == name)
            ?? throw new UsageException(
                $"There is no grain '{ErrorText.Abridge(name)}'.{Spelling.Question(name, grains.Select(static candidate => candidate.Name))} 'call' alone lists all.{CircleView.HintFor(client, grains)}"
            );
        if (method is null)
            throw new UsageException(
                $"Say which grain and what to call, such as: call {name} KEY {grain.Methods.FirstOrDefault()?.Name}"
            );
        return grain.Methods.FirstOrDefault(candidate => candidate.Name == method)
            ?? throw new UsageException(
                $"{name} has no method '{ErrorText.Abridge(method)}'.{Spelling.Question(method, grain.Methods.Select(static candidate => candidate.Name))} 'call' alone lists all."
            );
    }

    /// <summary>
    /// Parses an argument as JSON. The argument is taken as a string if the parameter is a string, or if the argument
    /// is not valid JSON.
    /// </summary>
    internal static JsonElement Read(string word, string type)
    {
        if (type is not ("String" or "Sealed<String>"))
        {
            if (ServiceJson.IsTooDeep(Encoding.UTF8.GetBytes(word)))
                throw new UsageException(ServiceJson.TooDeep);
            try
            {
                return JsonElement.Parse(word);
            }
            catch (JsonException) // unquoted text, such as a date or the name of an enum value
            { }
        }

        return JsonSerializer.SerializeToElement(word);
    }
}
