using System.CommandLine;
using System.Text.Json;
using OrleansPbft.Client;
using OrleansPbft.ClientConsole.Keys;
using OrleansPbft.Core;
using OrleansPbft.Cryptography;
using OrleansPbft.Services;

namespace OrleansPbft.ClientConsole.Verbs;

/// <summary>keys: makes, renews and shows the keys and files of a federation.</summary>
internal static class KeysVerb
{
    private const int DefaultDays = 730;

    public static Command Create(VerbContext context) =>
        new("keys", "Make, renew and show the keys of a federation.")
        {
            CreateInit(context),
            CreateClient(context),
            CreateId(context),
            CreateRenew(context),
            CreateShow(context),
            CreateAllow(context),
            CreateRemove(context),
            CreateList(context),
        };

    private static Command CreateInit(VerbContext context)
    {
        var replicas = new Option<int>("--replicas")
        {
            Description = "n: how many organisations have a replica.",
            HelpName = "number",
            DefaultValueFactory = static _ => 4,
        };
        var output = new Option<DirectoryInfo>("--out")
        {
            Description = "The new folder for all files.",
            HelpName = "folder",
            Required = true,
        };
        var addresses = new Option<string[]>("--address")
        {
            Description = "The address of a replica. Give it once for each replica, in the order of their ids.",
            HelpName = "host:port",
        };
        var host = new Option<string>("--host")
        {
            Description = "The host of all replicas, if no addresses are given.",
            HelpName = "host",
            DefaultValueFactory = static _ => "127.0.0.1",
        };
        var port = Port("--port", "The first replica's port on that host. The others get the next ports.", 7000);
        var httpPort = Port(
            "--http-port",
            "The port of the first silo's HTTP API, on loopback. The others get the next ports.",
            FederationPlan.DefaultHttpPort
        );
        var service = new Option<string>("--service")
        {
            Description = "The services to replicate, with commas, as the silos' program has them.",
            HelpName = "names",
            DefaultValueFactory = static _ => "KeyValueStore,Counter",
        };
        var access = new Option<AccessMode>("--access")
        {
            Description = "Whether only listed clients are served.",
            DefaultValueFactory = static _ => AccessMode.Listed,
        };
        var authentication = new Option<AuthenticationMode>("--authentication")
        {
            Description = "How replicas authenticate votes and replies.",
            DefaultValueFactory = static _ => AuthenticationMode.Macs,
        };
        var client = new Option<string>("--client")
        {
            Description = "The name of the first client.",
            HelpName = "name",
            DefaultValueFactory = static _ => "client",
        };
        var authority = new Option<string[]>("--role-authority")
        {
            Description =
                "The id of a client that may give clients names and roles, or several with commas. It cannot change later.",
            HelpName = "id",
        };
        var settings = new Option<string[]>("--option")
        {
            Description = "An option that all replicas share, such as LogWindow=512.",
            HelpName = "name=value",
        };
        var days = Days();
        var verb = new Command(
            "init",
            "Make the keys, certificates and files of a new federation, and a folder for each organisation."
        )
        {
            replicas,
            output,
            addresses,
            host,
            port,
            httpPort,
            service,
            access,
            authentication,
            client,
            authority,
            settings,
            days,
        };
        context.SetAction(verb, (parse, _) =>
        {
            var n = parse.GetValue(replicas);
            var plan = new FederationPlan
            {
                Folder = parse.GetValue(output)!,
                Addresses = FederationPlan.AddressesOf(
                    n,
                    parse.GetValue(addresses) ?? [],
                    parse.GetValue(host)!,
                    parse.GetValue(port)
                ),
                HttpPort = parse.GetValue(httpPort),
                Service = parse.GetValue(service)!,
                Access = parse.GetValue(access),
                Options = FederationPlan.OptionsOf(n, parse.GetValue(settings) ?? [], parse.GetValue(authentication)),
                ValidFor = TimeOf(parse.GetValue(days)),
                Client = NameOf(parse.GetValue(client)!),
                RoleAuthority = FederationPlan.RoleAuthorityOf(parse.GetValue(authority) ?? []),
            };
            if (plan.HttpPort is < 1 || plan.HttpPort + n > 65_536)
                throw new UsageException("--http-port must leave a port from 1 to 65535 for each replica.");
            if (plan.Client.StartsWith("replica-", StringComparison.Ordinal))
            {
                throw new UsageException(
                    "The first client cannot have the name of a replica. Give --client another name."
                );
            }

            return Task.FromResult(FederationGenerator.Make(plan, DateTimeOffset.UtcNow));
        });
        return verb;
    }

    private static Command CreateClient(VerbContext context)
    {
        var name = new Option<string>("--name")
        {
            Description = "The name of the client.",
            HelpName = "name",
            Required = true,
        };
        var output = new Option<DirectoryInfo?>("--out")
        {
            Description = "The client's folder. By default it has the client's name.",
            HelpName = "folder",
        };
        var cluster = new Option<FileInfo?>("--cluster")
        {
            Description = $"The cluster's {ConfigFolder.Cluster}, which is copied into the folder.",
            HelpName = "file",
        };
        var verb = new Command("client", "Make a client's key, and print the line with which others allow it.")
        {
            name,
            output,
            cluster,
        };
        context.SetAction(verb, (parse, _) =>
        {
            var called = NameOf(parse.GetValue(name)!);
            var file = parse.GetValue(cluster) is { } path ? ClusterFile.Load(path.FullName) : null;
            return Task.FromResult(FederationGenerator.MakeClient(parse.GetValue(output) ?? new(called), called, file));
        });
        return verb;
    }

    private static Command CreateId(VerbContext context)
    {
        var file = new Argument<string>("file") { Description = "The file with the client's key, as for --key." };
        var verb = new Command("id", "Print the client id of a key file. The file is created if it is missing.")
        {
            file,
        };
        context.SetAction(verb, (parse, _) =>
        {
            var path = parse.GetValue(file)!;
            using var key = KeyFile.LoadOrCreate(path);
            return Task.FromResult(
                VerbResult.Done(
                    [$"{key.ClientId}"],
                    new()
                    {
                        ["file"] = Path.GetFullPath(path),
                        ["client"] = $"{key.ClientId}",
                        ["publicKey"] = $"{key.PublicKey}",
                    }
                )
            );
        });
        return verb;
    }

    private static Command CreateAllow(VerbContext context)
    {
        var who = new Argument<string[]>("client")
        {
            Description = "The client's folder, or the line that 'keys client' printed.",
        };
        var verb = new Command("allow", "Let a client use the cluster, at all replicas at once.") { who };
        context.SetAction(verb, async (parse, cancelled) =>
        {
            var client = ClientOf(parse.GetValue(who)!);
            await ChangeAsync(context, parse, new AllowClient($"{client.Key.ClientId}", client.Name), cancelled);
            return VerbResult.Done(
                [$"{client.Name} may use the cluster"],
                new() { ["client"] = $"{client.Key.ClientId}", ["name"] = client.Name }
            );
        });
        return verb;
    }

    private static Command CreateRemove(VerbContext context)
    {
        var id = new Argument<string>("client") { Description = "The client's id or name, as 'keys list' shows them." };
        var verb = new Command("remove", "Let a client use the cluster no longer.") { id };
        context.SetAction(verb, async (parse, cancelled) =>
        {
            var client = parse.GetValue(id)!;
            var found = (await ReadAllAsync(ListOf(await context.ConnectAsync(parse, cancelled)), cancelled)).FindAll(
                one => one.Client == client || one.Name == client
            );
            if (found.Count == 0)
                throw new UsageException($"There is no client {client} on the list.");
            if (found.Count > 1)
                throw new UsageException($"There are several clients {client}. Give the id of one.");
            await ChangeAsync(context, parse, new RemoveClient(found[0].Client), cancelled);
            return VerbResult.Done(
                [$"{found[0].Name} may no longer use the cluster"],
                new() { ["client"] = found[0].Client, ["name"] = found[0].Name }
            );
        });
        return verb;
    }

    private static Command CreateList(VerbContext context)
    {
        var verb = new Command("list", "Show the clients that may use the cluster.");
        context.SetAction(verb, async (parse, cancelled) =>
        {
            var all = await ReadAllAsync(ListOf(await context.ConnectAsync(parse, cancelled)), cancelled);
            return VerbResult.Done(
                all.Select(one =>
                    $"{one.Client}  {one.Name}{(one.MayChange ? ", may allow others" : $", allowed by {all.Find(other => other.Client == one.By)?.Name}")}"
                ),
                new() { ["clients"] = JsonSerializer.SerializeToNode(all, JsonSerializerOptions.Web) }
            );
        });
        return verb;
    }

    private static async Task<List<ListedEntry>> ReadAllAsync(
        ServiceClient<ClientCommand, ListedEntry[]> list,
        CancellationToken cancelled
    )
    {
        var all = new List<ListedEntry>();
        ListedEntry[] more;
        do
        {
            more = (await list.QueryAsync(new ListClients(all.LastOrDefault()?.Client ?? ""), cancelled)).Value;
            all.AddRange(more);
        } while (more.Length > 0);
        return all;
    }

    private static async Task<ListedEntry[]> ChangeAsync(
        VerbContext context,
        ParseResult parse,
        ClientCommand change,
        CancellationToken cancelled
    ) => (await ListOf(await context.ConnectAsync(parse, cancelled)).SubmitAsync(change, cancelled)).Value;

    private static ServiceClient<ClientCommand, ListedEntry[]> ListOf(PbftClient client) =>
        client.Cluster.Services.Contains(IClientList.ServiceName)
            ? client.For<ClientCommand, ListedEntry[]>(IClientList.ServiceName)
            : throw new UsageException("This cluster serves every client that has a key, so it has no list.");

    private static ListedClient ClientOf(string[] words)
    {
        if (words is [var folder] && Directory.Exists(folder))
        {
            using var key = KeyFile.Load(Path.Combine(folder, ConfigFolder.ClientKey));
            return new(
                key.PublicKey,
                NameOf(Path.GetFileName(Path.TrimEndingDirectorySeparator(Path.GetFullPath(folder))))
            );
        }

        return ClientList.TryParse(string.Join(' ', words), out var clients, out _) && clients is [var client]
            ? client
            : throw new UsageException(
                $"'{string.Join(' ', words)}' is neither a client's folder nor a line that 'keys client' printed. "
                    + "Make a client with: keys client --name alice"
            );
    }

    private static Command CreateRenew(VerbContext context)
    {
        var folder = new Argument<DirectoryInfo>("folder") { Description = "A replica's folder." };
        var days = Days();
        var verb = new Command("renew", "Make a new certificate for a replica's key.") { folder, days };
        context.SetAction(verb, (parse, _) =>
            Task.FromResult(
                FederationGenerator.Renew(parse.GetValue(folder)!, TimeOf(parse.GetValue(days)), DateTimeOffset.UtcNow)
            )
        );
        return verb;
    }

    private static Command CreateShow(VerbContext context)
    {
        var path = new Argument<string>("path") { Description = "A file of a federation, or a folder." };
        var verb = new Command("show", "Describe a file and show its fingerprints. Private keys are never shown.")
        {
            path,
        };
        context.SetAction(verb, (parse, _) =>
            Task.FromResult(KeyDescription.Describe(parse.GetValue(path)!, DateTimeOffset.UtcNow))
        );
        return verb;
    }

    private static Option<int> Port(string name, string description, int value) =>
        new(name)
        {
            Description = description,
            HelpName = "port",
            DefaultValueFactory = _ => value,
        };

    private static Option<int> Days() =>
        new("--days")
        {
            Description = "How many days the certificates are valid.",
            HelpName = "number",
            DefaultValueFactory = static _ => DefaultDays,
        };

    private static TimeSpan TimeOf(int days) =>
        days is >= 1 and <= 36_500 ? TimeSpan.FromDays(days) : throw new UsageException("--days must be 1 to 36500.");

    private static string NameOf(string name) =>
        IClientList.IsName(name)
            ? name
            : throw new UsageException(
                $"'{name}' cannot be the name of a client. Use 1 to 64 letters, digits, dots, dashes and underscores."
            );
}
