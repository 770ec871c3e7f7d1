namespace OrleansPbft.ClientConsole.Keys;

/// <summary>Describes the key files and configuration files of a cluster. It never shows a private key.</summary>
internal static class KeyDescription
{
    private static readonly string[] Known =
    [
        ConfigFolder.Cluster,
        ConfigFolder.Member,
        ConfigFolder.AdminKey,
        ConfigFolder.IdentityKey,
        Path.Combine(ConfigFolder.Journals, ConfigFolder.VotingKey),
        ConfigFolder.ClientKey,
    ];

    /// <summary>Describes a file, or the files in a folder.</summary>
    /// <exception cref="FileNotFoundException">There is nothing to describe.</exception>
    public static CommandOutput Describe(string path)
    {
        string[] files =
            Directory.Exists(path) ? [.. Known.Select(name => Path.Combine(path, name)).Where(File.Exists)]
            : File.Exists(path) ? [path]
            : [];
        if (files.Length == 0)
        {
            throw new FileNotFoundException(
                $"There is nothing to show at {path}. It must be a PEM file, a {ConfigFolder.Cluster}, a {ConfigFolder.Member}, or a folder with such files."
            );
        }

        var lines = new List<string>();
        var described = new List<object>();
        foreach (var file in files)
        {
            var (what, details) = DescribeFile(file);
            lines.AddRange([$"{file}: {what[0]}", .. what[1..]]);
            described.Add(ConsoleJson.Merge(details, new { file, @is = string.Join('\n', what) }));
        }

        return CommandOutput.Done(lines, new { files = described });
    }

    /// <summary>
    /// Describes the latest configuration in a cluster file. For a founding document, this is everything that a founder
    /// signs.
    /// </summary>
    public static string[] LinesOf(ClusterFile file)
    {
        var current = file.Current;
        var size = current.Membership.Cluster;
        return
        [
            $"cluster {file.Id}, epoch {current.Epoch}: n = {size.Replicas}, f = {size.MaxFaulty}; {current.Service}; access {current.Access}",
            .. current.Members.SelectMany(LinesOf).Select(static line => $"  {line}"),
            .. current.Clients.Select(static client => $"  client {client.Name}, key {client.Key.Fingerprint}"),
            .. current.RoleAuthority.Unconfined.Select(static id => $"  role authority {id}"),
            .. current.RoleAuthority.Domains.Select(static domain => $"  role authority {domain}"),
            $"  options {string.Join(", ", AgreedParameters.Names.Zip(AgreedParameters.ValuesOf(current.Options), static (name, value) => $"{name}={value}"))}",
            .. current
                .Program.Select(static setting => $"  {setting.Key} {setting.Value}")
                .DefaultIfEmpty("  program: the one that a quorum of silos starts with"),
            .. current.Recovered == default
                ? Array.Empty<string>()
                :
                [
                    $"  {(current.Settings[Setting.RecoveredFrom] is not Setting.Imported and var from ? $"recovered from {from}" : "imported")}, with the state {current.Recovered.Digest.ToHex()} at {current.Recovered.Sequence}",
                ],
            .. file.Unsigned is [] ? Array.Empty<string>() : [$"  not signed by {string.Join(", ", file.Unsigned)}"],
        ];
    }

    public static string[] LinesOf(Member member) =>
        [
            $"member {member.Name} at {member.Address}",
            $"  admin key    {member.AdminKey.Fingerprint}",
            $"  identity key {member.IdentityKey.Fingerprint}",
            $"  voting key   {member.VotingKey.Fingerprint}",
        ];

    public static object JsonOf(ClusterFile file) =>
        new
        {
            cluster = file.Id,
            file.Current.Epoch,
            n = file.Current.Members.Length,
            members = file.Current.Members.Select(JsonOf),
            roleAuthority = file.Current.RoleAuthority.ToArray(),
            file.Unsigned,
        };

    public static object JsonOf(Member member) =>
        new
        {
            member.Name,
            address = member.Address.ToString(),
            adminKey = member.AdminKey.Fingerprint,
            identityKey = member.IdentityKey.Fingerprint,
            votingKey = member.VotingKey.Fingerprint,
        };

    private static (string[] What, object Details) DescribeFile(string path)
    {
        if (!path.EndsWith(".json", StringComparison.OrdinalIgnoreCase))
        {
            if (AdminKey.IsEncrypted(path))
                return (["an encrypted private key"], new { });
            var (what, key) = AdminKey.IsPublic(path)
                ? ("a public key", AdminKey.ReadPublic(path))
                : ("a private key; only its owner can read it", KeyFile.PublicKeyIn(path)!.Value);
            return (
                [$"{what}. Fingerprint {key.Fingerprint}, public key {key}"],
                new { key.Fingerprint, publicKey = key.ToString() }
            );
        }

        if (InputFile.ReadText(path, TextKind.Cluster).Contains("\"proofs\"", StringComparison.Ordinal))
        {
            var member = MemberFile.Load(path).ToMember();
            return (LinesOf(member), JsonOf(member));
        }

        var file = ClusterFile.Load(path, allowsUnsigned: true);
        return (LinesOf(file), JsonOf(file));
    }
}
