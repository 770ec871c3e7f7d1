using System.CommandLine;
using System.Text.Json;
using OrleansPbft.Client;

namespace OrleansPbft.ClientConsole.Commands;

/// <summary>roles: shows and changes the names and roles that replicated grains know clients by.</summary>
internal static class RolesCommand
{
    public static Command Create(CommandContext context)
    {
        var client = new Argument<string>("client") { Description = "The client's id, as 'keys id' prints it." };
        var name = new Argument<string>("name") { Description = "A name that no other client has." };
        var roles = new Argument<string[]>("roles")
        {
            Description = "All its roles.",
            Arity = ArgumentArity.ZeroOrMore,
        };
        return new("roles", "Give clients names and roles for grains.")
        {
            Command(
                new("show", "Show the name and roles of this console's key."),
                "This key has no name and no roles.",
                static (grains, _, cancelled) => OneAsync(grains, GrainCall.WhoAmI, isReadOnly: true, cancelled)
            ),
            Command(
                new("list", "List all named clients. Needs the role authority's key."),
                "No client has a name.",
                static (grains, _, cancelled) => grains.ListClientsAsync(cancelled)
            ),
            Command(
                new("set", "Replace a client's name and roles. Needs that key.") { client, name, roles },
                "",
                (grains, parse, cancelled) =>
                    OneAsync(
                        grains,
                        GrainCall.SetRoles(
                            parse.GetRequiredValue(client),
                            parse.GetRequiredValue(name),
                            parse.GetValue(roles) ?? []
                        ),
                        isReadOnly: false,
                        cancelled
                    )
            ),
            Command(
                new("remove", "Take a client's name and roles away. Needs that key.") { client },
                "The client has no name and no roles now.",
                (grains, parse, cancelled) =>
                    OneAsync(
                        grains,
                        GrainCall.RemoveRoles(parse.GetRequiredValue(client)),
                        isReadOnly: false,
                        cancelled
                    )
            ),
        };

        Command Command(
            Command command,
            string ifNone,
            Func<GrainClient, ParseResult, CancellationToken, Task<IReadOnlyList<ClientInfo>>> ask
        )
        {
            context.SetAction(command, async (parse, cancelled) =>
            {
                var clients = await ask(await context.ConnectToGrainsAsync(parse, cancelled), parse, cancelled);
                var lines = clients.Select(static one =>
                    $"{one.Id}  {one.Name}  {(one.Roles.Count == 0 ? "no roles" : string.Join(", ", one.Roles))}"
                );
                return CommandOutput.Done(
                    lines.DefaultIfEmpty(ifNone),
                    new() { ["clients"] = JsonSerializer.SerializeToNode(clients, GrainClient.Json) }
                );
            });
            return command;
        }
    }

    private static async Task<IReadOnlyList<ClientInfo>> OneAsync(
        GrainClient grains,
        GrainCall call,
        bool isReadOnly,
        CancellationToken cancelled
    ) =>
        (await grains.AskAsync(call, isReadOnly, cancelled)).Value.Deserialize<ClientInfo>(GrainClient.Json)
            is { } known
            ? [known]
            : [];
}
