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
            CreateServer(context),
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
            var call = GrainCall.SetRoles(
                key,
                newName,
                parse.GetValue(roles) ?? [],
                parse.GetValue(relayed),
                parse.GetValue(movesUser)
            );
            return Describe(await EnrollAsync(context, parse, key, call, cancelled));
        });
    }

    /// <summary>Sets a key's name and roles. A key that consents and calls directly is allowed too.</summary>
    private static async Task<GrainAnswer> EnrollAsync(
        CommandContext context,
        ParseResult parse,
        string key,
        GrainCall setRoles,
        CancellationToken cancelled
    )
    {
        var grains = await context.ConnectToGrainsAsync(parse, cancelled);
        var answer = await grains.AskAsync(setRoles, isReadOnly: false, cancelled);
        if (
            KeyConsent.TryParse(key, out var consent)
            && ServiceJson.DecodeAnswer<ClientInfo?>(answer.Json.Span) is { IsRelayed: false, Name: var name }
        )
            await ClientListClient.AllowNamedAsync(
                await context.ConnectAsync(parse, cancelled),
                consent,
                name,
                cancelled
            );
        return answer;
    }

    private static Command CreateServer(CommandContext context)
    {
        var command = new Command(
            "server",
            "Name and allow a server's key, and let it call for the users of its domain."
        );
        var server = command.AddArgument<string>(
            "server",
            "What 'keys consent' prints for the name, or the server's key file or folder. The word silo means a local cluster's own key."
        );
        var name = command.AddArgument<string>("name", "Its name in the users' domain, such as web@bank.");
        var roles = command.AddArgument<string[]>(
            "roles",
            "All roles that it may give its users. It keeps its own, and gains none."
        );
        return context.WithAction(command, async (parse, cancelled) =>
        {
            var wanted = parse.GetRequiredValue(name);
            if (Domain.In(wanted) is not { } domain || !KeyConsent.IsName(wanted))
                throw new UsageException($"'{wanted}' must end with @ and the users' domain, as in web@bank.");
            var key = await FindServerAsync(context, parse, parse.GetRequiredValue(server), wanted, cancelled);
            var id = KeyConsent.TryParse(key, out var consent) ? $"{consent.Client}" : key.ToLowerInvariant();
            var grains = await context.ConnectToGrainsAsync(parse, cancelled);

            // The page after a beginning of the id has that id, if it is named.
            var page = await grains.ReadAsync<ClientInfo[]>(GrainCall.ListClients(id[..^1]), cancelled);
            var own = Array.Find(page, client => $"{client.Id}" == id)?.Roles ?? [];
            await EnrollAsync(context, parse, key, GrainCall.SetRoles(key, wanted, [.. own]), cancelled);
            var grant = new UserGrant(domain, parse.GetValue(roles) ?? []);
            return Describe(await grains.AskAsync(GrainCall.AllowUsers(id, grant), isReadOnly: false, cancelled));
        });
    }

    /// <returns>The consent of the server's key, or its id if there is no consent. The replicas decide whether that will do.</returns>
    private static async Task<string> FindServerAsync(
        CommandContext context,
        ParseResult parse,
        string given,
        string name,
        CancellationToken cancelled
    )
    {
        if (given == "silo" && !Path.Exists(given))
        {
            var silo = context.Options.EndpointOf(parse);
            var caller = JsonElement.Parse(
                await SiloHttp.AskAsync(HttpMethod.Get, silo, "/v1/grains/caller", json: null, cancelled)
            );
            if (
                !caller.TryGetProperty("consents", out var consents)
                || !consents.TryGetProperty(Domain.In(name)!, out var offered)
            )
                return caller.GetProperty("client").GetString()!;
            return name == $"silo@{Domain.In(name)}"
                ? offered.GetString()!
                : throw new UsageException($"A local cluster's key consents only to the name silo@{Domain.In(name)}.");
        }

        var line = PastedLine.Read(given);
        if (KeyConsent.TryParse(line, out _) || ClientId.TryParse(line, out _))
            return line;
        if (!Path.Exists(line))
            throw new UsageException(
                $"'{given}' is neither a consent, nor a key file, nor a folder. The server's owner runs 'keys consent KEY {name}'."
            );
        using var key = KeysCommand.LoadKey(line);
        return $"{KeyConsent.Create(key, name)}";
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
