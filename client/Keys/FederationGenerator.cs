namespace OrleansPbft.ClientConsole.Keys;

/// <summary>Makes the key folders of a federation, and signs its founding document. Each private key is in only one folder.</summary>
internal static class FederationGenerator
{
    /// <summary>Makes a whole federation at once, for a trial: all keys, the signed founding document, and a first client.</summary>
    /// <param name="httpPort">The port of the first silo's HTTP API. The others get the next ports.</param>
    /// <exception cref="UsageException">There are not enough ports.</exception>
    /// <exception cref="IOException">The folder is not empty, or cannot be written.</exception>
    public static CommandOutput MakeAll(
        DirectoryInfo root,
        ReplicaAddress[] addresses,
        int httpPort,
        string client,
        Func<MemberFile[], ListedClient[], ClusterFile> found
    )
    {
        if (httpPort < 1 || httpPort > 65_536 - addresses.Length)
            throw new UsageException("--http-port must leave a port from 1 to 65535 for each replica.");
        KeyFolder.RequireEmpty(root);
        var members = addresses.Select(static (address, id) => new NewMemberKeys($"replica-{id}", address)).ToArray();
        using var clientKey = KeyPair.Create();
        try
        {
            var file = members.Aggregate(
                found([.. members.Select(static founder => founder.File)], [new(clientKey.PublicKey, client)]),
                static (file, founder) =>
                    file.WithSignature(founder.File.Name, SigningInput.Founding(file.Founding).Sign(founder.Admin))
            );
            KeyFolder.Create(root.FullName);
            KeyFolder.WritePublic(Path.Combine(root.FullName, ConfigFolder.Cluster), file.ToJson());
            foreach (var (id, member) in members.Index())
            {
                var folder = Path.Combine(root.FullName, member.File.Name);
                member.Save(folder, httpPort + id);
                KeyFolder.WritePublic(Path.Combine(folder, ConfigFolder.Cluster), file.ToJson());
            }

            WriteClient(Path.Combine(root.FullName, client), clientKey, file);
            return CommandOutput.Done(
                [
                    .. KeyDescription.LinesOf(file),
                    "",
                    $"{root}/{ConfigFolder.Cluster} is public. Each member has a folder of its name there, and {root}/{client} is a first client.",
                    "This machine has seen all private keys, so this is for trials. In production each organisation makes its own keys: see 'pbft docs deployment make-the-keys'.",
                    $"Each silo starts with: {LaunchCommands.Silo} -- --config {ShellWord.OfPath($"{root}/{members[0].File.Name}")}",
                    $"To start all on this machine: {LaunchCommands.Console} cluster start {ShellWord.OfPath($"{root}")}",
                    $"A client connects with: {LaunchCommands.Console} --config {ShellWord.OfPath($"{root}/{client}")} status",
                ],
                KeyDescription.JsonOf(file),
                new { folder = root.FullName, client }
            );
        }
        finally
        {
            foreach (var member in members)
                member.Dispose();
        }
    }

    /// <summary>Creates the folder and the keys of one member.</summary>
    /// <param name="cluster">The cluster that the member will join; null if the member is a founder of a new cluster.</param>
    /// <param name="admin">The administrator's key, of which the folder gets the public key; null to make one.</param>
    /// <exception cref="IOException">The folder is not empty, or cannot be written.</exception>
    public static CommandOutput MakeMember(
        DirectoryInfo folder,
        string name,
        ReplicaAddress address,
        int? listenPort,
        int httpPort,
        ClusterFile? cluster,
        AdminKey? admin
    )
    {
        KeyFolder.RequireEmpty(folder);
        if (cluster?.Current.Find(name) is not null)
            throw new UsageException($"The cluster has a member {name} already. Choose another name.");
        using var keys = new NewMemberKeys(name, address, admin?.ForPossession(name)) { ListenPort = listenPort };
        keys.Save(folder.FullName, httpPort);
        if (cluster is not null)
            KeyFolder.WritePublic(Path.Combine(folder.FullName, ConfigFolder.Cluster), cluster.ToJson());
        return DescribeNew(folder, keys.File.ToMember(), cluster);
    }

    /// <summary>Creates the folder of a member's administrator, who has none of the silo's private keys.</summary>
    /// <param name="output">The new folder; null for one with the member's name.</param>
    /// <param name="admin">The administrator's key, of which the folder gets the public key; null to make one.</param>
    /// <inheritdoc cref="MakeMember" path="/exception"/>
    public static CommandOutput MakeAdmin(DirectoryInfo? output, FileInfo silo, AdminKey? admin)
    {
        var file = MemberFile.Load(silo.FullName, isOfSilo: true);
        var folder = output ?? new(Commands.KeysCommand.RequireName(file.Name));
        KeyFolder.RequireEmpty(folder);
        using var made = admin is null ? KeyPair.Create() : null;
        using var client = KeyPair.Create();
        file = file.WithAdmin(admin?.ForPossession(file.Name) ?? made!);
        WriteClient(folder.FullName, client, cluster: null);
        KeyFolder.WriteAdmin(folder.FullName, file, made);
        silo.CopyTo(Path.Combine(folder.FullName, ConfigFolder.Silo));
        return DescribeNew(folder, file.ToMember(), cluster: null)
            .WithLine(
                "Once the silo runs, it must allow this folder's client key. See 'pbft docs deployment connect-the-administrator'."
            );
    }

    private static CommandOutput DescribeNew(DirectoryInfo folder, Member member, ClusterFile? cluster)
    {
        var path = Path.Combine(folder.ToString(), ConfigFolder.Member);
        return CommandOutput.Done(
            [
                .. KeyDescription.LinesOf(member),
                $"Publish {path}, and tell the others these fingerprints in another way. All other files in {folder} are private.",
                cluster is null
                    ? "Anybody can then put the founders' files together with 'keys assemble', or a member can propose this one."
                    : "A member can then propose this one with 'members add' or 'members replace'.",
            ],
            new
            {
                folder = folder.FullName,
                file = Path.GetFullPath(path),
                member = KeyDescription.JsonOf(member),
            }
        );
    }

    /// <summary>
    /// Checks and signs a founding document. Once all founders have signed, the document is installed in the member's
    /// folder. Until then, the folder gets all that it needs to accept the finished document as a plain copy.
    /// </summary>
    /// <param name="copies">
    /// The document, followed by copies that other founders have signed. All signatures are saved in the first file.
    /// </param>
    /// <exception cref="InvalidDataException">
    /// The document does not list this member with the address and keys in the member's own file, or a key lacks its
    /// proof.
    /// </exception>
    public static CommandOutput Sign(FileInfo[] copies, string folder, Func<Member, AdminKey> openAdminKey)
    {
        var own = MemberFile.Load(Path.Combine(folder, ConfigFolder.Member));
        var file = ClusterFile.Load(copies[0].FullName, allowsUnsigned: true);
        foreach (
            var copy in copies.Skip(1).Select(static path => ClusterFile.Load(path.FullName, allowsUnsigned: true))
        )
        {
            file = file.Newest(copy); // throws if the copy is a different document
            foreach (var (signer, signature) in copy.Signatures)
                file = file.WithSignature(signer, signature);
        }

        if (Core.FormatVersions.FindUnsupported(file.Founding.Options) is { } unsupported)
            throw new InvalidDataException(
                $"{copies[0]} may have settings that this console cannot check. {unsupported}"
            );
        if (PbftServices.FindProblem(file.Founding.Service) is { } unknown)
            throw new InvalidDataException($"No silo could start with {copies[0]}. Do not sign it. {unknown}");
        if (
            file.Founding.Find(own.Name) != own.ToMember()
            || (file.Founding.Access == AccessMode.Listed && !file.Founding.Clients.Contains(own.ToClient()))
        )
            throw new InvalidDataException(
                $"{copies[0]} does not list {own.Name} with the address and the keys of {folder}. Do not sign it."
            );
        if (!file.Signatures.ContainsKey(own.Name))
        {
            ComputedDigest.Require(file, folder);
            // This founder has computed an import or a recovery itself, from keys that were proven then.
            if (file.Founding.Recovered == default)
                ClientClaim.RequireProofs(ClientClaim.In(file.Founding), file.ClientProofs);
            using var admin = openAdminKey(own.ToMember());
            var signer = admin.For(["the founding document", .. KeyDescription.LinesOf(file)]);
            file = file.WithSignature(own.Name, SigningInput.Founding(file.Founding).Sign(signer));
        }

        // Install before saving, so that no signature is written if the installation is refused.
        Install(file, copies[0].DirectoryName!, folder);
        file.Save(copies[0].FullName);
        return CommandOutput.Done(
            [
                .. KeyDescription.LinesOf(file),
                file.Unsigned is []
                    ? $"All founders have signed, and the document is in {folder}. Founders that lack it save {copies[0]} in their folders as {ConfigFolder.Cluster}. Then start the silos."
                    : $"{own.Name} has signed. Send {copies[0]} on to {string.Join(", ", file.Unsigned)}. Once all have signed, save it as {Path.Combine(folder, ConfigFolder.Cluster)}.",
                .. file.Founding.Recovered != default && ConfigFolder.KeepsKeysOnServer(folder)
                    ? [$"First copy {ConfigFolder.RecoveredState} into the journal directory on your server."]
                    : Array.Empty<string>(),
            ],
            KeyDescription.JsonOf(file)
        );
    }

    /// <summary>Makes a client's folder with a new key.</summary>
    /// <param name="cluster">The file of the cluster; null if the client gets it in another way.</param>
    /// <exception cref="IOException">The folder already has a key.</exception>
    public static CommandOutput MakeClient(DirectoryInfo folder, string name, ClusterFile? cluster)
    {
        using var key = KeyPair.Create();
        WriteClient(folder.FullName, key, cluster);
        var line = ClientClaim.Prove(name, key).ToString();
        var (publicKey, client) = (key.PublicKey.ToString(), key.ClientId);
        string[] needed = cluster is null ? [$"The folder also needs the cluster's {ConfigFolder.Cluster}."] : [];
        return CommandOutput.Done(
            [
                $"made {Path.Combine(folder.ToString(), ConfigFolder.ClientKey)}, the private key of the client {name}. Only the client may have it",
                "If the cluster serves only listed clients, run 'keys consent' for a member or a domain, which then runs 'keys allow'.",
                "For a client in the cluster file, give this line to --client or --add-client instead:",
                line,
                .. needed,
            ],
            new
            {
                folder = folder.FullName,
                name,
                publicKey,
                client,
                line,
            }
        );
    }

    private static void Install(ClusterFile file, string from, string folder)
    {
        var path = Path.Combine(folder, ConfigFolder.Cluster);
        var present = File.Exists(path) ? ClusterFile.Load(path, allowsUnsigned: true) : null;
        present?.Newest(file); // throws if the folder belongs to another cluster
        var isNew = present is not { Unsigned: [] };
        FileSync.ReplacePublic(Path.Combine(folder, ConfigFolder.SignedDigest), stream =>
            stream.Write(Encoding.UTF8.GetBytes($"{file.Founding.Digest.ToHex()}\n"))
        );
        var state = Path.Combine(from, ConfigFolder.RecoveredState);
        var copy = Path.Combine(folder, ConfigFolder.Journals, ConfigFolder.RecoveredState);
        // A cluster that is recovered from old data starts from a state file, which contains all of that data. The file
        // goes into the directory of the replica's journal, so that it stays out of the backups that people make of
        // their keys.
        if (
            file.Founding.Recovered != default
            && File.Exists(state)
            && Directory.Exists(Path.GetDirectoryName(copy))
            && (isNew || !File.Exists(copy)) // an abandoned document may have left its state
        )
        {
            using var source = InputFile.Open(state);
            FileSync.Replace(copy, source.CopyTo);
        }

        if (isNew && file.Unsigned is [])
            file.Save(path);
    }

    private static void WriteClient(string folder, KeyPair key, ClusterFile? cluster)
    {
        KeyFolder.Create(folder);
        KeyFile.Save(Path.Combine(folder, ConfigFolder.ClientKey), key);
        if (cluster is not null)
            KeyFolder.WritePublic(Path.Combine(folder, ConfigFolder.Cluster), cluster.ToJson());
    }
}
