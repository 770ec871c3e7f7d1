using System.CommandLine;
using System.Text.Json;
using OrleansPbft.Client;
using OrleansPbft.ClientConsole.Keys;
using OrleansPbft.Core;
using OrleansPbft.Cryptography;
using OrleansPbft.Services;

namespace OrleansPbft.ClientConsole.Commands;

/// <summary>keys: makes and shows the keys and files of a federation.</summary>
internal static class KeysCommand
{
    private const int DefaultHttpPort = 5080;

    public static Command Create(CommandContext context) =>
        new("keys", "Make and show the keys of a federation.")
        {
            CreateInit(context),
            CreateMember(context),
            CreateAssemble(context),
            CreateSign(context),
            CreateClient(context),
            CreateId(context),
            CreateShow(context),
            CreateAllow(context),
            CreateRemove(context),
            CreateList(context),
        };

    private static Command CreateInit(CommandContext context)
    {
        var replicas = ReplicasOption();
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
        var (port, httpPort) = (PortOption(), HttpPortOption());
        var client = new Option<string>("--client")
        {
            Description = "The name of the first client.",
            HelpName = "name",
            DefaultValueFactory = static _ => "client",
        };
        var founding = new FoundingOptions();
        var command = new Command("init", "Make all keys and files of a federation at once, for a trial.")
        {
            replicas,
            output,
            addresses,
            host,
            port,
            httpPort,
            client,
        };
        founding.AddTo(command);
        context.SetAction(command, (parse, _) =>
        {
            var all = AddressesOf(
                parse.GetValue(replicas),
                parse.GetValue(addresses) ?? [],
                parse.GetValue(host)!,
                parse.GetValue(port)
            );
            var (first, name) = (parse.GetValue(httpPort), NameOf(parse.GetValue(client)!));
            if (name.StartsWith("replica-", StringComparison.Ordinal))
                throw new UsageException(
                    "The first client cannot have the name of a replica. Give --client another name."
                );
            return Task.FromResult(
                FederationGenerator.MakeAll(parse.GetValue(output)!, all, first, name, (members, clients) =>
                    founding.Found(parse, members, clients)
                )
            );
        });
        return command;
    }

    private static Command CreateMember(CommandContext context)
    {
        var name = new Option<string>("--name")
        {
            Description = "The name of your organisation in the cluster.",
            HelpName = "name",
            Required = true,
        };
        var address = new Option<string>("--address")
        {
            Description = "Where the others reach your silo.",
            HelpName = "host:port",
            Required = true,
        };
        var output = new Option<DirectoryInfo?>("--out")
        {
            Description = "The new folder. By default it has the member's name.",
            HelpName = "folder",
        };
        var httpPort = Port("--http-port", "The port of the silo's HTTP API, on loopback.", DefaultHttpPort);
        var cluster = new Option<FileInfo?>("--cluster")
        {
            Description = $"The {ConfigFolder.Cluster} of the cluster to join, which is copied into the folder.",
            HelpName = "file",
        };
        var command = new Command(
            "member",
            "Make your organisation's keys, and the public file with which it founds or joins a cluster."
        )
        {
            name,
            address,
            output,
            httpPort,
            cluster,
        };
        context.SetAction(command, (parse, _) =>
        {
            var called = NameOf(parse.GetValue(name)!);
            var port = parse.GetValue(httpPort) is var given and >= 1 and <= 65_535
                ? given
                : throw new UsageException("--http-port must be 1 to 65535.");
            var file = parse.GetValue(cluster) is { } path ? ClusterFile.Load(path.FullName) : null;
            return Task.FromResult(
                FederationGenerator.MakeMember(
                    parse.GetValue(output) ?? new(called),
                    called,
                    AddressOf(parse.GetValue(address)!),
                    port,
                    file
                )
            );
        });
        return command;
    }

    private static Command CreateAssemble(CommandContext context)
    {
        var members = new Argument<FileInfo[]>("members")
        {
            Description = $"The {ConfigFolder.Member} of each founder.",
        };
        var output = new Option<FileInfo>("--out")
        {
            Description = "The new file.",
            HelpName = "file",
            DefaultValueFactory = static _ => new(ConfigFolder.Cluster),
        };
        var clients = ClientsOption(
            "--client",
            "A client that may always use the cluster and allow others, as the members' silos may"
        );
        var founding = new FoundingOptions();
        var command = new Command(
            "assemble",
            "Put the founders' public files together to a founding document. It needs no key."
        )
        {
            members,
            output,
            clients,
        };
        founding.AddTo(command);
        context.SetAction(command, (parse, _) =>
        {
            var file = founding.Found(
                parse,
                [.. parse.GetValue(members)!.Select(static one => MemberFile.Load(one.FullName))],
                ClientsOf(parse, clients)
            );
            KeyFolder.WritePublic(parse.GetValue(output)!.FullName, file.ToJson());
            return Task.FromResult(
                CommandOutput.Done(
                    [
                        .. KeyDescription.LinesOf(file),
                        $"Send {parse.GetValue(output)} to the founders. Each checks it with 'keys show', and runs 'keys sign'.",
                    ],
                    KeyDescription.JsonOf(file)
                )
            );
        });
        return command;
    }

    private static Command CreateSign(CommandContext context)
    {
        var copies = new Argument<FileInfo[]>("document")
        {
            Description =
                "The founding document, which gets the signature. Further copies add the signatures that they have.",
            Arity = ArgumentArity.OneOrMore,
        };
        var member = new MemberOptions(context);
        var command = new Command("sign", "Sign a founding document for your organisation.") { copies };
        member.AddTo(command);
        context.SetAction(command, (parse, _) =>
            Task.FromResult(
                FederationGenerator.Sign(parse.GetValue(copies)!, member.FolderOf(parse), member.AdminKeyOf(parse))
            )
        );
        return command;
    }

    /// <summary>Makes an option that names clients.</summary>
    internal static Option<string[]> ClientsOption(string name, string description) =>
        new(name)
        {
            Description = $"{description}: its folder, or the line that 'keys client' printed, in quotes.",
            HelpName = "client",
        };

    internal static ListedClient[] ClientsOf(ParseResult parse, Option<string[]> option) =>
        [.. (parse.GetValue(option) ?? []).Select(static one => ClientOf([one]))];

    /// <exception cref="UsageException">It is no address.</exception>
    internal static ReplicaAddress AddressOf(string text) =>
        ReplicaAddress.TryParse(text, out var read)
            ? read
            : throw new UsageException($"'{text}' is not the address of a replica. Write it as example.org:7000.");

    internal static ReplicaAddress[] AddressesOf(int replicas, string[] addresses, string host, int port)
    {
        if (replicas is not (1 or (>= 4 and <= ClusterSize.MaxReplicas)))
            throw new UsageException(
                $"A cluster has 4 to {ClusterSize.MaxReplicas} replicas, or 1 for development, but not {replicas}."
            );
        if (addresses.Length > 0 && addresses.Length != replicas)
        {
            throw new UsageException(
                $"Give --address once for each of the {replicas} replicas, in the order of their ids, or not at all. It was given {addresses.Length} times."
            );
        }

        var server = host.Contains(':', StringComparison.Ordinal) ? $"[{host}]" : host;
        return
        [
            .. (
                addresses.Length > 0 ? addresses : Enumerable.Range(port, replicas).Select(one => $"{server}:{one}")
            ).Select(AddressOf),
        ];
    }

    private static Command CreateClient(CommandContext context)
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
        var command = new Command("client", "Make a client's key, and print the line with which others allow it.")
        {
            name,
            output,
            cluster,
        };
        context.SetAction(command, (parse, _) =>
        {
            var called = NameOf(parse.GetValue(name)!);
            var file = parse.GetValue(cluster) is { } path ? ClusterFile.Load(path.FullName) : null;
            return Task.FromResult(FederationGenerator.MakeClient(parse.GetValue(output) ?? new(called), called, file));
        });
        return command;
    }

    private static Command CreateId(CommandContext context)
    {
        var file = new Argument<string>("file") { Description = "The file with the client's key, as for --key." };
        var command = new Command("id", "Print the client id of a key file. The file is created if it is missing.")
        {
            file,
        };
        context.SetAction(command, (parse, _) =>
        {
            var path = parse.GetValue(file)!;
            using var key = KeyFile.LoadOrCreate(path);
            return Task.FromResult(
                CommandOutput.Done(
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
        return command;
    }

    private static Command CreateAllow(CommandContext context)
    {
        var who = new Argument<string[]>("client")
        {
            Description = "The client's folder, its key file, or the line that 'keys client' printed.",
        };
        var command = new Command("allow", "Let a client use the cluster, at all replicas at once.") { who };
        context.SetAction(command, async (parse, cancelled) =>
        {
            var client = ClientOf(parse.GetValue(who)!);
            await ChangeAsync(context, parse, new AllowClient($"{client.Key.ClientId}", client.Name), cancelled);
            return CommandOutput.Done(
                [$"{client.Name} may use the cluster"],
                new() { ["client"] = $"{client.Key.ClientId}", ["name"] = client.Name }
            );
        });
        return command;
    }

    private static Command CreateRemove(CommandContext context)
    {
        var id = new Argument<string>("client") { Description = "The client's id or name, as 'keys list' shows them." };
        var command = new Command("remove", "Let a client use the cluster no longer.") { id };
        context.SetAction(command, async (parse, cancelled) =>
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
            return CommandOutput.Done(
                [$"{found[0].Name} may no longer use the cluster"],
                new() { ["client"] = found[0].Client, ["name"] = found[0].Name }
            );
        });
        return command;
    }

    private static Command CreateList(CommandContext context)
    {
        var command = new Command("list", "Show the clients that may use the cluster.");
        context.SetAction(command, async (parse, cancelled) =>
        {
            var all = await ReadAllAsync(ListOf(await context.ConnectAsync(parse, cancelled)), cancelled);
            return CommandOutput.Done(
                all.Select(one =>
                    $"{one.Client}  {one.Name}{(one.MayChange ? ", may allow others" : $", allowed by {all.Find(other => other.Client == one.By)?.Name}")}"
                ),
                new() { ["clients"] = JsonSerializer.SerializeToNode(all, JsonSerializerOptions.Web) }
            );
        });
        return command;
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
        CommandContext context,
        ParseResult parse,
        ClientCommand change,
        CancellationToken cancelled
    ) => (await ListOf(await context.ConnectAsync(parse, cancelled)).SubmitAsync(change, cancelled)).Value;

    private static ServiceClient<ClientCommand, ListedEntry[]> ListOf(PbftClient client) =>
        client.Cluster.Services.Contains(IClientList.ServiceName)
            ? client.For<ClientCommand, ListedEntry[]>(IClientList.ServiceName)
            : throw new UsageException("This cluster serves every client that has a key, so it has no list.");

    /// <summary>Reads a client's folder, its key file, or the line that 'keys client' printed.</summary>
    internal static ListedClient ClientOf(string[] words)
    {
        if (words is [var folder] && Directory.Exists(folder))
        {
            using var key = KeyFile.Load(Path.Combine(folder, ConfigFolder.ClientKey));
            return new(
                key.PublicKey,
                NameOf(Path.GetFileName(Path.TrimEndingDirectorySeparator(Path.GetFullPath(folder))))
            );
        }

        if (words is [var file] && File.Exists(file))
        {
            using var key = KeyFile.Load(file);
            return new(key.PublicKey, NameOf(Path.GetFileNameWithoutExtension(file)));
        }

        return ClientList.TryParse(string.Join(' ', words), out var clients, out _) && clients is [var client]
            ? client
            : throw new UsageException(
                $"'{string.Join(' ', words)}' is neither a client's folder, nor a key file, nor a line that 'keys client' printed. "
                    + "Make a client with: keys client --name alice"
            );
    }

    private static Command CreateShow(CommandContext context)
    {
        var path = new Argument<string>("path") { Description = "A file of a federation, or a folder." };
        var command = new Command("show", "Describe a file and show its fingerprints. Private keys are never shown.")
        {
            path,
        };
        context.SetAction(command, (parse, _) => Task.FromResult(KeyDescription.Describe(parse.GetValue(path)!)));
        return command;
    }

    internal static Option<int> ReplicasOption() =>
        new("--replicas")
        {
            Description = "n: how many organisations have a replica.",
            HelpName = "number",
            DefaultValueFactory = static _ => 4,
        };

    internal static Option<int> PortOption() =>
        Port("--port", "The first replica's port. The others get the next ports.", 7000);

    internal static Option<int> HttpPortOption() =>
        Port(
            "--http-port",
            "The port of the first silo's HTTP API, on loopback. The others get the next ports.",
            DefaultHttpPort
        );

    private static Option<int> Port(string name, string description, int value) =>
        new(name)
        {
            Description = description,
            HelpName = "port",
            DefaultValueFactory = _ => value,
        };

    private static string NameOf(string name) =>
        IClientList.IsName(name)
            ? name
            : throw new UsageException(
                $"'{name}' cannot be a name. Use 1 to 64 letters, digits, dots, dashes and underscores."
            );
}
