using OrleansPbft.ClientConsole.Clusters;
using OrleansPbft.ClientConsole.Commands;

namespace OrleansPbft.ClientConsole.Keys;

/// <summary>The command-line options for the first configuration of a new cluster, except its members.</summary>
/// <param name="isTrial">True if this machine makes the keys of all members, so that any of them can own a domain.</param>
internal sealed class FoundingOptions(Command command, bool isTrial = false)
{
    private const string BuiltInServices = "KeyValueStore";

    private readonly Option<string?> _service = command.AddOption<string?>(
        "--service",
        "names",
        $"The services to replicate, with commas: Grains for your own silo, which 'cluster start' assumes. By default {BuiltInServices}."
    );
    private readonly Option<AccessMode> _access = command.AddOption(
        "--access",
        "Listed|Open",
        "Whether only listed clients are served.",
        AccessMode.Listed
    );
    private readonly Option<string[]> _authority = AddRoleAuthority(command);
    private readonly Option<string[]> _settings = AddSettings(command);

    public Option[] Options => [_service, _access, _authority, _settings];

    public static Option<string[]> AddRoleAuthority(Command command) =>
        command.AddOption<string[]>(
            "--role-authority",
            "domain",
            "Who may give which names and roles: \"domain=bank keys=ID roles=teller,auditor member=alice\". Repeat it for each domain. Except in a trial, give what 'keys consent --authority' prints in place of a new key's id. An Orleans cluster may have client ids instead."
        );

    public static Option<string[]> AddSettings(Command command) =>
        command.AddOption<string[]>("--option", "name=value", "An option that all replicas share: LogWindow=512.");

    /// <summary>Applies the values of --role-authority to a cluster's authorities.</summary>
    /// <param name="members">
    /// A new domain that names no member belongs to the one of its own name. Otherwise it belongs to one of the
    /// <paramref name="defaultMembers"/>, which take turns.
    /// </param>
    /// <exception cref="UsageException">A value is empty or malformed.</exception>
    public static RoleAuthorityList Apply(
        RoleAuthorityList authority,
        string[]? values,
        string[] members,
        string[] defaultMembers
    )
    {
        // An unset shell variable must not leave a cluster in which nobody can have a role.
        if (values?.Any(string.IsNullOrWhiteSpace) == true)
            throw new UsageException(
                $"--role-authority is empty. Write {RoleAuthorityList.Example}, or leave the option out."
            );
        try
        {
            return authority
                .With(string.Join(';', values ?? []))
                .WithDefaultMembers(
                    (domain, index) =>
                        members.Contains(domain.Name) || defaultMembers is []
                            ? domain.Name
                            : defaultMembers[index % defaultMembers.Length]
                );
        }
        catch (FormatException wrong)
        {
            throw new UsageException($"--role-authority: {wrong.Message}");
        }
    }

    /// <summary>Applies assignments such as LogWindow=512 to protocol options.</summary>
    /// <exception cref="UsageException">There is no such option, or the options contradict each other.</exception>
    public static ProtocolOptions Apply(ProtocolOptions options, string[]? settings)
    {
        int[] values = [.. AgreedParameters.ValuesOf(options)];
        foreach (var setting in settings ?? [])
        {
            var words = setting.Split('=');
            var place = AgreedParameters.Names.IndexOf(words[0]);
            if (
                words.Length != 2
                || place < 0
                || !int.TryParse(words[1], NumberStyles.None, CultureInfo.InvariantCulture, out values[place])
            )
            {
                throw new UsageException(
                    $"'{setting}' is not an option of a cluster. Write --option LogWindow=512. The options are {string.Join(", ", AgreedParameters.Names)}."
                );
            }
        }

        var changed = AgreedParameters.OptionsOf(options.Cluster, values);
        return changed.Problems() is { Count: > 0 } problems
            ? throw new UsageException(string.Join(' ', problems))
            : changed;
    }

    /// <summary>Makes a founding document, which nobody has signed yet.</summary>
    /// <exception cref="UsageException">The arguments do not describe a valid cluster.</exception>
    public static ClusterFile Found(
        MemberFile[] members,
        string service,
        ProtocolOptions options,
        IEnumerable<ListedClient>? clients,
        IEnumerable<KeyValuePair<string, string>> more
    )
    {
        if (Core.FormatVersions.FindUnsupported(options) is { } unsupported)
            throw new UsageException(unsupported);
        if (GrainPages.FindProblem(service, options) is { } tooSmall)
            throw new UsageException(tooSmall);
        try
        {
            var listed = clients is null ? [] : members.Select(static member => member.ToClient()).Concat(clients);
            return ClusterFile.Of(
                ClusterConfiguration.Found(
                    [.. members.Select(static member => member.ToMember())],
                    service,
                    options,
                    listed,
                    more
                )
            );
        }
        catch (InvalidDataException wrong)
        {
            throw new UsageException(wrong.Message);
        }
    }

    /// <summary>Makes the founding document of separate organisations, with the proofs that each founder checks.</summary>
    /// <param name="clients">The proofs of the permanent clients, besides the members' silos.</param>
    /// <exception cref="InvalidDataException">A key of a client or of an authority lacks its proof.</exception>
    public ClusterFile Assemble(ParseResult parse, MemberFile[] members, SignedName[] clients, string? services = null)
    {
        var listed = Array.ConvertAll(clients, static client => new ListedClient(client.Key, client.Name));
        var founding = Found(parse, members, listed, services).Founding;
        var proofs = members
            .Select(static member => member.ToClientProof())
            .Concat(clients)
            .Concat(RoleAuthorityList.ProofsIn(parse.GetValue(_authority)))
            .Select(static proof => $"{proof}")
            .ToArray();
        ClientClaim.RequireProofs(ClientClaim.In(founding), proofs);
        return ClusterFile.Of(founding, proofs);
    }

    /// <summary>Makes the founding document that the command line describes.</summary>
    /// <param name="clients">
    /// The clients on the initial access list, besides the members' silos. Null if the silos form one Orleans cluster,
    /// which has no access list.
    /// </param>
    /// <param name="services">The default for --service; null for the built-in services.</param>
    public ClusterFile Found(
        ParseResult parse,
        MemberFile[] members,
        ListedClient[]? clients,
        string? services = null,
        ProjectDefaults? defaults = null
    )
    {
        var access = parse.GetValue(_access);
        if (clients is null && parse.Has(_access) && access == AccessMode.Listed)
            throw new UsageException(
                "Only a federation can serve listed clients. Leave out --access, or give --orleans false."
            );
        var options = Apply(
            new() { Cluster = new(1) },
            [.. defaults?.Options ?? [], .. parse.GetValue(_settings) ?? []]
        );
        var names = Array.ConvertAll(members, static member => member.Name);
        var domains = parse.Has(_authority) ? parse.GetValue(_authority) : defaults?.CreateAuthorities();
        var authority = Apply([], domains, names, defaultMembers: isTrial ? names : []);
        // With open access, only the silos know whether they are a federation.
        if (!authority.Unconfined.IsEmpty && clients is not null && access == AccessMode.Listed)
            throw new UsageException(RoleAuthorityList.FederationRule);
        services = parse.GetValue(_service) ?? services;
        if (PbftServices.FindProblem(services ?? BuiltInServices) is { } unknown)
            throw new UsageException(unknown);
        return Found(
            members,
            services ?? BuiltInServices,
            options,
            access == AccessMode.Open ? null : clients,
            // The "program" settings name the build that all replicas must run. The console knows them only for the
            // built-in services. For other services, the cluster adopts the build that a quorum of silos reports at
            // start.
            [.. authority.Settings, .. services is null ? ClusterConfiguration.BuiltInProgram.ToArray() : []]
        );
    }
}
