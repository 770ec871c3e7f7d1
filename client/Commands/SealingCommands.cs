namespace OrleansPbft.ClientConsole.Commands;

/// <summary>keys sealing, and the options with which other commands seal and open values.</summary>
internal static class SealingCommands
{
    public static Command Create(CommandContext context)
    {
        var command = new Command("sealing", "Make or rotate a domain's sealing key, and publish it as its authority.");
        var domain = command.AddArgument<string>("domain", "Such as bank.");
        var file = command.AddArgument<string>("file", "The domain's key file. It is made if it is missing.");
        var rotates = command.AddFlag("--rotate", "First add a new key to the file.");
        var isOffline = command.AddFlag("--no-publish", "Only write the file.");
        var isLost = command.AddFlag("--replace-lost", "Publish although the file lacks the published key.");
        return context.WithAction(command, async (parse, cancelled) =>
        {
            var (name, path) = (parse.GetRequiredValue(domain), parse.GetRequiredValue(file));
            if (!Domain.IsName(name))
                throw new UsageException($"A domain has {Domain.NameRule}.");
            var grains = parse.GetValue(isOffline) ? null : await context.ConnectToGrainsAsync(parse, cancelled);
            using var key = parse.GetValue(rotates) ? SealingKey.Rotate(path) : SealingKey.LoadOrCreate(path);
            if (grains is null)
                return CommandOutput.Done(
                    [
                        $"{path} has the sealing key {key.Id}. Copy it to each reader, and then run 'pbft keys sealing {name} {ShellWord.OfPath(path)}'.",
                    ],
                    new { domain = name, key = key.Id }
                );
            var published = await Sealer.PublishAsync(grains.Client, name, key, parse.GetValue(isLost), cancelled);
            return CommandOutput.Done(
                [
                    $"{name} has published the sealing key {key.Id}, as its number {published.Version}.",
                    $"Copy {path} to each reader of {name}, and keep a copy in a safe place. No backup of the cluster has it.",
                ],
                new
                {
                    domain = name,
                    key = key.Id,
                    number = published.Version,
                }
            );
        });
    }

    /// <returns>Gets the domains; none without the option.</returns>
    public static Func<ParseResult, string[]> AddSealFor(this Command command)
    {
        var option = command.AddOption<string?>("--seal-for", "domains", "The readers of the secrets, with commas.");
        return parse => parse.GetValue(option)?.Split(',', StringSplitOptions.TrimEntries) ?? [];
    }

    /// <returns>Loads the key; null without the option.</returns>
    public static Func<ParseResult, SealingKey?> AddOpenWith(this Command command)
    {
        var option = command.AddOption<string?>("--open-with", "file", "A reader's sealing key.");
        return parse => parse.GetValue(option) is { } path ? SealingKey.Load(path) : null;
    }

    /// <summary>Opens the sealed values in a result. One that does not open stays, with the reason in its place.</summary>
    /// <returns>The first failure, unless it only is that some of the values are for other readers.</returns>
    public static (JsonElement Result, PbftSealingException? Failure) Open(JsonElement result, SealingKey key)
    {
        var root = new JsonArray(JsonSerializer.SerializeToNode(result));
        var (damage, wrongKey, hasOpened) = (default(PbftSealingException), default(PbftSealingException), false);
        Visit(root);
        return (root[0].Deserialize<JsonElement>(), damage ?? (hasOpened ? null : wrongKey));

        void Visit(JsonNode? node)
        {
            if (
                node is not JsonObject members
                || !members.ContainsKey(SealedEnvelope.BytesMember)
                || SealedEnvelope.FromJson(node.Deserialize<JsonElement>()) is not { } envelope
            )
            {
                Array.ForEach(
                    [.. (node as JsonObject)?.Select(static member => member.Value) ?? node as JsonArray ?? []],
                    Visit
                );
                return;
            }

            members.Remove(SealedEnvelope.BytesMember);
            (members["sender"], members["grain"]) = (envelope.Sender, envelope.Grain);
            try
            {
                members["value"] = JsonSerializer.SerializeToNode(envelope.OpenJson(key));
                hasOpened = true;
            }
            catch (PbftSealingException failure)
            {
                members["error"] = failure.Message;
                _ = envelope.IsFor(key) ? damage ??= failure : wrongKey ??= failure;
            }
        }
    }
}
