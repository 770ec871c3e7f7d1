using OrleansPbft.ClientConsole.Keys;
using OrleansPbft.Core;

namespace OrleansPbft.ClientConsole.Commands;

/// <summary>keys: makes and shows the keys and files of a federation.</summary>
internal static class KeysCommand
{
    private const int DefaultHttpPort = 5080;

    public static Command Create(CommandContext context) =>
        new("keys", "Make and show keys and founding documents; allow clients.")
        {
            CreateInit(context),
            CreateMember(context),
            SiloKeyCommands.CreateSilo(context),
            CreateAdmin(context),
            SiloKeyCommands.CreateIdentity(context),
            SiloKeyCommands.CreateJournal(context),
            CreateAssemble(context),
            CreateSign(context),
            CreateClient(context),
            CreateId(context),
            CreateConsent(context),
            SealingCommands.Create(context),
            CreateShow(context),
            CreateAllow(context),
            CreateRemove(context),
            CreateList(context),
            AccessCommands.CreateToken(context),
        };

    private static Command CreateInit(CommandContext context)
    {
        var command = new Command("init", "Make all keys and files of a federation at once, for a trial.");
        var output = command.AddRequired<DirectoryInfo>("--out", "folder", "The new folder for all files.");
        var addresses = command.AddOption<string[]>(
            "--address",
            "host:port",
            "The address of a replica. Give it once for each replica, in the order of their ids."
        );
        var host = command.AddOption("--host", "host", "The host of all replicas, without --address.", "127.0.0.1");
        var client = command.AddOption("--client", "name", "The name of the first client.", "client");
        var (replicas, port, httpPort) = AddLayout(command);
        var founding = new FoundingOptions(command, isTrial: true);
        return context.WithAction(command, parse =>
        {
            var all = AddressesOf(
                parse.GetValue(replicas),
                parse.GetValue(addresses) ?? [],
                parse.GetRequiredValue(host),
                parse.GetValue(port)
            );
            var (root, name) = (parse.GetRequiredValue(output), RequireName(parse.GetRequiredValue(client)));
            if (name.StartsWith("replica-", StringComparison.Ordinal))
                throw new UsageException(
                    "The first client cannot have the name of a replica. Give --client another name."
                );
            return FederationGenerator.MakeAll(root, all, parse.GetValue(httpPort), name, (members, clients) =>
                founding.Found(parse, members, clients)
            );
        });
    }

    private static Command CreateMember(CommandContext context)
    {
        var command = new Command(
            "member",
            "Make all your organisation's keys in one folder, and the public file with which it founds or joins a cluster."
        );
        var readSilo = AddSilo(command);
        var (output, cluster) = AddNewFolder(command);
        var adminKey = new AdminKeyOptions(context, command);
        return context.WithAction(command, (parse, cancelled) =>
        {
            var (member, address, listen, port) = readSilo(parse);
            var file = parse.GetValue(cluster) is { } path ? ClusterFile.Load(path.FullName) : null;
            var folder = parse.GetValue(output) ?? new(member);
            using var admin = adminKey.OpenGiven(parse, cancelled);
            return Task.FromResult(FederationGenerator.MakeMember(folder, member, address, listen, port, file, admin));
        });
    }

    private static Command CreateAdmin(CommandContext context)
    {
        var command = new Command(
            "admin",
            "Make the administrator's keys for a silo that has made its own, and the member's public file."
        );
        var silo = command.AddArgument<FileInfo>("file", $"The {ConfigFolder.Silo} that 'keys silo' has made.");
        var output = command.AddOption<DirectoryInfo?>(
            "--out",
            "folder",
            "The new folder, by default the member's name."
        );
        var adminKey = new AdminKeyOptions(context, command);
        return context.WithAction(command, (parse, cancelled) =>
        {
            using var admin = adminKey.OpenGiven(parse, cancelled);
            return Task.FromResult(
                FederationGenerator.MakeAdmin(parse.GetValue(output), parse.GetRequiredValue(silo), admin)
            );
        });
    }

    /// <summary>Adds the options that describe a new member's silo, and returns the function that reads them.</summary>
    internal static Func<ParseResult, (string Name, ReplicaAddress Address, int? ListenPort, int HttpPort)> AddSilo(
        Command command
    )
    {
        var name = command.AddRequired<string>("--name", "name", "The name of your organisation in the cluster.");
        var address = command.AddRequired<string>("--address", "host:port", "Where the others reach your silo.");
        var listenPort = command.AddOption<int?>(
            "--listen-port",
            "port",
            "Where your silo listens, if a router or a load balancer forwards the address to another port."
        );
        var httpPort = command.AddOption("--http-port", "port", "The port of the silo's HTTP API.", DefaultHttpPort);
        return parse =>
        {
            var (listen, port) = (parse.GetValue(listenPort), parse.GetValue(httpPort));
            if (port is < 1 or > 65_535)
                throw new UsageException($"--http-port must be 1 to 65535, but is {port}.");
            if (listen is < 1 or > 65_535)
                throw new UsageException($"--listen-port must be 1 to 65535, but is {listen}.");
            return (RequireName(parse.GetRequiredValue(name)), AddressOf(parse.GetValue(address)!), listen, port);
        };
    }

    private static Command CreateAssemble(CommandContext context)
    {
        var command = new Command("assemble", "Make a founding document of the founders' public files.");
        var members = command.AddArgument<FileInfo[]>("members", $"The {ConfigFolder.Member} of each founder.");
        var output = command.AddOption("--out", "file", "The new file.", new FileInfo(ConfigFolder.Cluster));
        var clients = AddClients(command, "--client");
        var founding = new FoundingOptions(command);
        return context.WithAction(command, parse =>
        {
            var founders = Array.ConvertAll(parse.GetValue(members)!, static member =>
                MemberFile.Load(member.FullName)
            );
            var file = founding.Assemble(parse, founders, ClientsOf(parse, clients));
            var path = parse.GetRequiredValue(output);
            KeyFolder.WritePublic(path.FullName, file.ToJson());
            return CommandOutput
                .Done(KeyDescription.LinesOf(file), KeyDescription.JsonOf(file))
                .WithLine($"Send {path} to the founders. Each checks it with 'keys show', and runs 'keys sign'.");
        });
    }

    private static Command CreateSign(CommandContext context)
    {
        var command = new Command("sign", "Sign a founding document for your organisation.");
        var copies = command.AddArgument<FileInfo[]>(
            "document",
            "The founding document to sign. The signatures in any further copies are merged into it."
        );
        copies.Arity = ArgumentArity.OneOrMore;
        var member = new MemberOptions(context, command);
        var all = command.AddOption<DirectoryInfo?>(
            "--all-in",
            "folder",
            "For a trial on one machine: check and sign for each member's folder in this one."
        );
        return context.WithAction(command, (parse, cancelled) =>
        {
            string[] folders = parse.GetValue(all) is { } root ? MembersIn(root) : [member.FolderOf(parse)];
            if (parse.Has(all) && member.HasFolder(parse))
                throw new UsageException("Give either --all-in or --folder.");

            // The last signature completes the document, which the earlier signers then get too.
            return Task.FromResult(folders.Concat(folders[..^1]).Select(Sign).ToList()[^1]);

            CommandOutput Sign(string folder) =>
                FederationGenerator.Sign(parse.GetRequiredValue(copies), folder, self =>
                    member.OpenAdminKey(parse, self, cancelled, folder)
                );
        });

        static string[] MembersIn(DirectoryInfo root) =>
            root.Exists
            && Array.FindAll(Directory.GetDirectories($"{root}"), static folder =>
                File.Exists(Path.Combine(folder, ConfigFolder.Member))
            )
                is [_, ..] found
                ? [.. found.Order(StringComparer.Ordinal)]
                : throw new UsageException(
                    $"No folder in {root} has a {ConfigFolder.Member}. 'keys member' makes one."
                );
    }

    /// <summary>Adds the options for the number of replicas and their ports.</summary>
    internal static (Option<int> Replicas, Option<int> Port, Option<int> HttpPort) AddLayout(Command command) =>
        (
            command.AddOption("--replicas", "number", "n: how many organisations have a replica.", 4),
            command.AddOption("--port", "port", "The first replica's port. The others get the next ones.", 7000),
            command.AddOption("--http-port", "port", "The same for the HTTP APIs, on loopback.", DefaultHttpPort)
        );

    /// <summary>
    /// Adds an option for the clients that are listed in the cluster's configuration, and that may add other clients to
    /// the access list.
    /// </summary>
    internal static Option<string[]> AddClients(Command command, string name) =>
        command.AddOption<string[]>(
            name,
            "client",
            "A client that may always use the cluster and allow others: its folder, or the line that 'keys client' printed, in quotes."
        );

    internal static SignedName[] ClientsOf(ParseResult parse, Option<string[]> option) =>
        [.. (parse.GetValue(option) ?? []).Select(ClientOf)];

    /// <exception cref="UsageException">The text is not a host and a port.</exception>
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

        if (addresses.Length > 0)
            return Array.ConvertAll(addresses, AddressOf);
        var server = host.Contains(':', StringComparison.Ordinal) ? $"[{host}]" : host;
        return [.. Enumerable.Range(port, replicas).Select(number => AddressOf($"{server}:{number}"))];
    }

    private static Command CreateClient(CommandContext context)
    {
        var command = new Command("client", "Make a client's folder with a new key.");
        var name = command.AddRequired<string>("--name", "name", "The name of the client.");
        var (output, cluster) = AddNewFolder(command);
        return context.WithAction(command, parse =>
        {
            var client = RequireName(parse.GetRequiredValue(name));
            var file = parse.GetValue(cluster) is { } path ? ClusterFile.Load(path.FullName) : null;
            return FederationGenerator.MakeClient(parse.GetValue(output) ?? new(client), client, file);
        });
    }

    private static Command CreateId(CommandContext context)
    {
        var command = new Command("id", "Print the client id of a key file.");
        var file = command.AddArgument<string>("file", "The file with the client's key, as for --key.");
        var creates = AddCreate(command);
        return context.WithAction(command, parse =>
        {
            var path = parse.GetRequiredValue(file);
            using var key = parse.GetValue(creates) ? KeyFile.LoadOrCreate(path) : KeyFile.LoadClient(path);
            var json = new
            {
                file = Path.GetFullPath(path),
                client = key.ClientId,
                publicKey = $"{key.PublicKey}",
            };
            return CommandOutput.Done([$"{key.ClientId}"], json);
        });
    }

    private static Command CreateConsent(CommandContext context)
    {
        var command = new Command(
            "consent",
            "Print a key's consent to its name, or to the organisation that allows it."
        );
        var file = command.AddArgument<string>("path", "The client's folder, or its key file.");
        var signed = command.AddArgument<string>(
            "name",
            "The whole name, such as ada@bank. For 'keys allow' alone, a domain or a member will do. With --authority, a domain."
        );
        var isAuthority = command.AddFlag(
            "--authority",
            "Print instead the proof that lets the key be that domain's role authority."
        );
        var creates = AddCreate(command);
        return context.WithAction(command, parse =>
        {
            var (path, name) = (parse.GetRequiredValue(file), parse.GetRequiredValue(signed));
            if (parse.GetValue(isAuthority))
                RequireName(name);
            else if (!KeyConsent.IsName(name))
                throw new UsageException($"'{name}' cannot be a name. {KeyConsent.NameRule}");
            using var key =
                parse.GetValue(creates) && !Directory.Exists(path) ? KeyFile.LoadOrCreate(path) : LoadKey(path);
            var consent = parse.GetValue(isAuthority)
                ? $"{ClientClaim.Prove(ClientClaim.AuthorityOf(name), key)}"
                : $"{KeyConsent.Create(key, name)}";
            return CommandOutput.Done([consent], new { client = key.ClientId, consent });
        });
    }

    private static Option<bool> AddCreate(Command command) =>
        command.AddFlag("--create", "Make a new key if the file is missing.");

    private static Command CreateAllow(CommandContext context)
    {
        var command = new Command(
            "allow",
            "Let a client use the cluster, at all replicas at once. With --endpoint beside --config, your silo allows it."
        );
        var client = command.AddArgument<string>(
            "client",
            "What 'keys consent' has printed, or a file with that line. Or the client's folder or key file, if you have it."
        );
        var label = command.AddOptionalArgument<string>(
            "name",
            "Its name on the list. By default that of the folder or file, or else its id."
        );
        return context.WithAction(command, async (parse, cancelled) =>
        {
            var given = parse.GetRequiredValue(client);
            var line = PastedLine.Read(given);
            if (!KeyConsent.TryParse(line, out var consent) && !Path.Exists(line))
                throw new UsageException(
                    TypedPath.FindProblem("<client>", given)
                        ?? $"'{given}' is neither a client's folder, nor a key file, nor a consent. The key's holder makes one with 'keys consent'."
                );
            var name = RequireName(parse.GetValue(label) ?? consent?.Client.ToString() ?? NameOf(given));
            consent ??= await ConsentToAsync(context, parse, given, cancelled);
            if (AllowingSiloOf(context, parse) is { } silo)
            {
                var path =
                    $"{MemberPaths.Clients}/{consent.Client}?name={name}&consent={Uri.EscapeDataString($"{consent}")}";
                await SiloHttp.AskAsync(HttpMethod.Put, silo, path, json: null, cancelled);
            }
            else
                await ChangeAsync(context, parse, new AllowClient($"{consent.Client}", name, $"{consent}"), cancelled);
            return CommandOutput.Done([$"{name} may use the cluster"], new { consent.Client, name });
        });
    }

    private static async Task<KeyConsent> ConsentToAsync(
        CommandContext context,
        ParseResult parse,
        string path,
        CancellationToken cancelled
    )
    {
        using var key = LoadKey(path);
        if (AllowingSiloOf(context, parse) is not null)
            return KeyConsent.Create(key, MemberOf(context, parse));
        var sender = await context.ConnectAsync(parse, cancelled);
        // Any other sender's name is chosen by the key that allowed it, and could be that of a rival.
        return await ListOf(sender).FindAsync(sender.Id, cancelled) is { MayChange: true } own
            ? KeyConsent.Create(key, own.Name)
            : throw new PbftOperationException(ExecutionStatus.Rejected, ClientRegister.OnlyPermanentClients);
    }

    /// <summary>Gets the silo that changes the list with its key; null if the console's own key does that.</summary>
    private static Uri? AllowingSiloOf(CommandContext context, ParseResult parse) =>
        context.Options.TargetOf(parse) switch
        {
            { Folder: not null, Options.KeyFile: null } when context.Options.HasEndpoint(parse) =>
                context.Options.EndpointOf(parse),
            { Folder: { } folder, Options.KeyFile: null }
                when ConfigFolder.KeepsKeysOnServer(folder)
                    && !File.Exists(Path.Combine(folder, ConfigFolder.IdentityKey)) => throw new UsageException(
                "Your silo's key changes the list, so add --endpoint with its HTTP address. See 'pbft docs deployment allow-a-client'."
            ),
            _ => null,
        };

    private static string MemberOf(CommandContext context, ParseResult parse) =>
        MemberFile.Load(Path.Combine(context.Options.TargetOf(parse).Folder!, ConfigFolder.Member)).Name;

    /// <param name="path">A client's folder or key file.</param>
    internal static KeyPair LoadKey(string path) =>
        Directory.Exists(path) ? KeyFile.Load(Path.Combine(path, ConfigFolder.ClientKey)) : KeyFile.LoadClient(path);

    private static string NameOf(string path) =>
        Directory.Exists(path) ? new DirectoryInfo(path).Name : Path.GetFileNameWithoutExtension(path);

    private static Command CreateRemove(CommandContext context)
    {
        var command = new Command("remove", "Revoke a client's access to the cluster.");
        var id = command.AddArgument<string>(
            "client",
            "The client's id, or its name if this key has allowed it. 'keys list' shows both."
        );
        return context.WithAction(command, async (parse, cancelled) =>
        {
            var silo = AllowingSiloOf(context, parse);
            var sender = await context.ConnectAsync(parse, cancelled);
            var listed = await ReadAllAsync(ListOf(sender), isInherited: false, cancelled);
            var member = silo is null ? null : MemberOf(context, parse);
            var own = listed.Find(entry => entry.MayChange && entry.Name == member)?.Client;
            var found = FindEntry(
                listed,
                parse.GetRequiredValue(id),
                ClientId.TryParse(own, out var by) ? by : sender.Id
            );
            if (silo is null)
                await ChangeAsync(context, parse, new RemoveClient(found.Client), cancelled);
            else
                await SiloHttp.AskAsync(
                    HttpMethod.Delete,
                    silo,
                    $"{MemberPaths.Clients}/{found.Client}",
                    json: null,
                    cancelled
                );
            var json = new { found.Client, found.Name };
            return CommandOutput.Done([$"{found.Name} may no longer use the cluster"], json);
        });
    }

    /// <summary>
    /// Finds an entry by its id, or among the sender's own by its name. A rival can give its entries any name, also
    /// another's id, and must not be able to hinder a revocation with that.
    /// </summary>
    /// <exception cref="UsageException">There is no such entry, or there are several.</exception>
    internal static ListedEntry FindEntry(List<ListedEntry> all, string idOrName, ClientId sender)
    {
        if (ClientId.TryParse(idOrName, out var id))
            return all.Find(entry => entry.Client == $"{id}")
                ?? throw new UsageException(
                    $"There is no client {id} on the list. To remove an inherited key, use 'members propose --remove-inherited-key'."
                );
        return all.FindAll(entry => entry.Name == idOrName && entry.By == $"{sender}") switch
        {
            [] => throw new UsageException(
                $"This key has allowed no client {idOrName}. Use the key that allowed it, which 'keys list' shows."
            ),
            [var only] => only,
            _ => throw new UsageException($"This key has allowed several clients {idOrName}. Give the id of one."),
        };
    }

    private static Command CreateList(CommandContext context) =>
        context.WithAction(new("list", "Show the clients that may use the cluster."), async (parse, cancelled) =>
        {
            var list = ListOf(await context.ConnectAsync(parse, cancelled));
            var clients = await ReadAllAsync(list, isInherited: false, cancelled);
            var inherited = await ReadAllAsync(list, isInherited: true, cancelled);
            return CommandOutput.Done(
                [
                    .. clients.Select(LineOf),
                    .. inherited.Select(static key =>
                        $"{key.Client}  {key.Name}, inherited: only its stored work counts"
                    ),
                ],
                new { clients, inherited = inherited.Select(static key => new { key.Client, key.Name }) }
            );

            string LineOf(ListedEntry entry) =>
                entry.MayChange
                    ? $"{entry.Client}  {entry.Name}, may allow others"
                    : $"{entry.Client}  {entry.Name}, allowed by {clients.Find(other => other.Client == entry.By)?.Name}";
        });

    private static async Task<List<ListedEntry>> ReadAllAsync(
        ClientListClient list,
        bool isInherited,
        CancellationToken cancelled
    )
    {
        var all = new List<ListedEntry>();
        while (await list.ListAsync(new(all.LastOrDefault()?.Client ?? "", isInherited), cancelled) is [_, ..] more)
            all.AddRange(more);
        return all;
    }

    private static async Task<ListedEntry[]> ChangeAsync(
        CommandContext context,
        ParseResult parse,
        ClientCommand change,
        CancellationToken cancelled
    ) => await ListOf(await context.ConnectAsync(parse, cancelled)).ChangeAsync(change, cancelled);

    private static ClientListClient ListOf(PbftClient client) =>
        client.Cluster.Services.Contains(IClientList.ServiceName)
            ? new(client)
            : throw new UsageException("This cluster serves every client that has a key, so it has no list.");

    /// <summary>Gets a client's proof from its folder, its key file, or the line that 'keys client' printed.</summary>
    internal static SignedName ClientOf(string given)
    {
        var line = PastedLine.Read(given);
        if (Path.Exists(line))
        {
            using var key = LoadKey(given);
            return ClientClaim.Prove(RequireName(NameOf(given)), key);
        }

        return SignedName.TryParse(line) is { } client && IClientList.IsName(client.Name)
            ? client
            : throw new UsageException(
                TypedPath.FindProblem("The client", given)
                    ?? $"'{given}' is neither a client's folder, nor a key file, nor a line that 'keys client' printed. "
                        + "Make a client with: keys client --name alice"
            );
    }

    private static Command CreateShow(CommandContext context)
    {
        var command = new Command("show", "Describe a file and show its fingerprints. Private keys are never shown.");
        var path = command.AddArgument<string>("path", "A file of a federation, or a folder.");
        return context.WithAction(command, parse => KeyDescription.Describe(parse.GetRequiredValue(path)));
    }

    private static (Option<DirectoryInfo?> Output, Option<FileInfo?> Cluster) AddNewFolder(Command command) =>
        (
            command.AddOption<DirectoryInfo?>(
                "--out",
                "folder",
                "The new folder. By default it is named after --name."
            ),
            command.AddOption<FileInfo?>("--cluster", "file", $"A {ConfigFolder.Cluster} to copy into the folder.")
        );

    internal static string RequireName(string name) =>
        IClientList.IsName(name)
            ? name
            : throw new UsageException(
                $"'{name}' cannot be a name. Use 1 to 64 letters, digits, dots, dashes and underscores."
            );
}
