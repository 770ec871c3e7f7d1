using OrleansPbft.ClientConsole.Keys;

namespace OrleansPbft.ClientConsole.Commands;

/// <summary>grains roles: shows and changes the names and roles by which replicated grains know clients.</summary>
internal static class RolesCommand
{
    private const string ClientDescription = "The client's id, as 'keys id' prints it.";

    public static Command Create(CommandContext context) =>
        new("roles", "Give clients names and roles. Changes need the key of the domain's role authority.")
        {
            WithCall(
                context,
                new("show", "Show the name and roles of this console's key."),
                static _ => GrainCall.WhoAmI,
                isReadOnly: true
            ),
            context.WithAction(
                new("list", "List all named clients. Only members and role authorities may do this."),
                async (parse, cancelled) =>
                {
                    var grains = await context.ConnectToGrainsAsync(parse, cancelled);
                    return Describe(await grains.ListClientsAsync(cancelled), "No client has a name.");
                }
            ),
            CreateSet(context),
            CreateUsers(context),
            CreateRemove(context),
        };

    private static Command CreateSet(CommandContext context)
    {
        var command = new Command("set", "Give a client a name, or replace its roles.");
        var client = command.AddArgument<string>(
            "client",
            $"{ClientDescription} To give a name in a domain, what 'keys consent' prints for that name. That key is allowed too."
        );
        var name = command.AddArgument<string>("name", "A name that no other client has, such as ada@bank.");
        var roles = command.AddArgument<string[]>("roles", "All its roles.");
        var relayed = command.AddFlag(
            "--relayed",
            "Let the servers of its domain relay this key's signed calls, and do not add the key to the list of clients."
        );
        var movesUser = command.AddFlag(
            "--move-user",
            "Give a name for which a server has acted. The key inherits what that server has set up, and no server can act for the name again."
        );
        return context.WithAction(command, async (parse, cancelled) =>
        {
            var (key, newName) = (PastedLine.Read(parse.GetRequiredValue(client)), parse.GetRequiredValue(name));
            var grains = await context.ConnectToGrainsAsync(parse, cancelled);
            var answer = await grains.AskAsync(
                GrainCall.SetRoles(
                    key,
                    newName,
                    parse.GetValue(roles) ?? [],
                    parse.GetValue(relayed),
                    parse.GetValue(movesUser)
                ),
                isReadOnly: false,
                cancelled
            );
            if (
                KeyConsent.TryParse(key, out var consent)
                && ServiceJson.DecodeAnswer<ClientInfo?>(answer.Json.Span) is { IsRelayed: false }
            )
                await ClientListClient.AllowNamedAsync(
                    await context.ConnectAsync(parse, cancelled),
                    consent,
                    newName,
                    cancelled
                );
            return Describe(answer);
        });
    }

    private static Command CreateUsers(CommandContext context)
    {
        var command = new Command("users", "Let a named client, such as a web server, call for its users.");
        var client = command.AddArgument<string>("client", ClientDescription);
        var grant = command.AddArgument<string[]>(
            "grant",
            "The domain of the users' names, and then the roles that it may give them. Omit both to revoke the grant."
        );
        return WithCall(context, command, CallOf, isReadOnly: false);

        GrainCall CallOf(ParseResult parse) =>
            GrainCall.AllowUsers(
                parse.GetValue(client)!,
                parse.GetValue(grant) is [var domain, .. var roles] ? new(domain, roles) : null
            );
    }

    private static Command CreateRemove(CommandContext context)
    {
        var command = new Command("remove", "Take a client's name and roles away.");
        var client = command.AddArgument<string>("client", ClientDescription);
        return context.WithAction(command, async (parse, cancelled) =>
        {
            var id = parse.GetRequiredValue(client);
            var grains = await context.ConnectToGrainsAsync(parse, cancelled);
            await grains.AskAsync(GrainCall.RemoveRoles(id), isReadOnly: false, cancelled);
            return Describe([], $"{id} no longer has a name or roles.");
        });
    }

    /// <summary>
    /// Sets the command's action to send one call to the replicas, and to print the client name and roles that the call
    /// returns, if any.
    /// </summary>
    private static Command WithCall(
        CommandContext context,
        Command command,
        Func<ParseResult, GrainCall> callOf,
        bool isReadOnly
    ) => context.WithAction(command, async (parse, cancelled) =>
        {
            var grains = await context.ConnectToGrainsAsync(parse, cancelled);
            return Describe(await grains.AskAsync(callOf(parse), isReadOnly, cancelled));
        });

    private static CommandOutput Describe(GrainAnswer answer) =>
        Describe(
            ServiceJson.DecodeAnswer<ClientInfo?>(answer.Json.Span) is { } client ? [client] : [],
            "This client has no name and no roles."
        );

    private static string NameOf(ClientInfo client) =>
        client.Domain == Domain.In(client.Name) ? client.Name : $"{client.Name} (of {client.Domain})";

    private static string Describe(IReadOnlyList<string> roles) =>
        roles.Count == 0 ? "no roles" : string.Join(", ", roles);

    private static CommandOutput Describe(IReadOnlyList<ClientInfo> clients, string ifNone)
    {
        var lines = clients.Select(static client =>
            $"{client.Id}  {NameOf(client)}  {Describe(client.Roles)}{(client.IsRelayed ? "; relayed" : "")}{(client.IsMovedFromServer ? "; moved from a server" : "")}{(client.Users is { } users ? $"; calls for *@{users.Domain}, with {Describe(users.Roles)}" : "")}"
        );
        return CommandOutput.Done(lines.DefaultIfEmpty(ifNone), new { clients });
    }
}
