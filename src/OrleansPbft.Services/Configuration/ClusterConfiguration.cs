using static OrleansPbft.Services.ConfigurationRules;

namespace OrleansPbft.Services;

/// <summary>
/// Everything that the replicas of one epoch agree on: members, services, options, clients and program. An
/// <em>epoch</em> is a period with one configuration, and one instance of PBFT.
/// </summary>
/// <remarks>
/// A configuration is a set of named text settings, and its digest covers all of them. Only the canonical spelling of
/// each value is accepted, so equal configurations have equal digests. All other properties are parsed from the
/// settings. The <em>program</em> is the build of the replicated code that the silos must run.
/// </remarks>
internal sealed class ClusterConfiguration
{
    /// <summary>The options that may be absent, because the cluster files of old receipts lack them.</summary>
    private static readonly Dictionary<string, int> ImpliedOptions = new()
    {
        [Setting.Option + nameof(ProtocolOptions.CallIdRetentionSeconds)] =
            ProtocolOptions.DefaultCallIdRetentionSeconds,
        [Setting.Option + nameof(ProtocolOptions.MaxMemberMiB)] = 0,
    };

    /// <summary>The major version of OrleansPbft, which is one of the settings that identify a program.</summary>
    public const string ProtocolVersion = "1";

    private const int MaxServiceLength = 256;
    private const int MaxLength = 100_000; // the settings must fit in one entry of the replicated state

    private readonly HashSet<string> _read = [];

    /// <summary>Parses and validates the settings.</summary>
    /// <exception cref="InvalidDataException">A setting is missing, unknown or invalid.</exception>
    public ClusterConfiguration(ConfigurationChanges settings)
    {
        Require(settings.Length <= MaxLength, "configuration-too-long", MaxLength);
        Require(!settings.Values.ContainsValue(null), "setting-without-value");
        Settings = settings.Values!;
        (Digest, Length) = (settings.Digest, settings.Length);
        Epoch = Number(Setting.Epoch);
        Members = ReadMembers();
        Service = Text(Setting.Service);
        Require(Service.Length is > 0 and <= MaxServiceLength, "service-names-invalid", MaxServiceLength);
        Options = ReadOptions();
        Clients = ReadClients();
        RoleAuthority = ReadRoleAuthority();
        RemovedInheritedKeys = Settings.ContainsKey(Setting.RemovedInheritedKeys)
            ? IdsIn(Setting.RemovedInheritedKeys)
            : [];
        Program = Named(Setting.Program);
        Removals = ReadRemovals();
        if (Settings.ContainsKey(Setting.RecoveredFrom))
        {
            Text(Setting.RecoveredFrom);
            Recovered = new(new(Number(Setting.RecoveredSequence)), DigestIn(Setting.RecoveredState));
            Require(
                Recovered.Sequence.Value > 0 && Recovered.Sequence.Value % Options.CheckpointInterval == 0,
                "recovered-sequence-invalid",
                Setting.RecoveredSequence
            );
        }

        Membership = ReadMembership();
        // Unknown settings are tolerated in a newer format version, so that an old client keeps working with an
        // upgraded cluster.
        if (
            Options.FormatVersion <= FormatVersions.Newest
            && Settings.Keys.FirstOrDefault(name => !_read.Contains(name)) is { } unknown
        )
            throw Invalid("setting-unknown", unknown);
    }

    public ImmutableSortedDictionary<string, string> Settings { get; }

    public Digest Digest { get; }

    /// <inheritdoc cref="ConfigurationChanges.Length"/>
    public int Length { get; }

    /// <summary>The epoch number. The configuration of epoch 0 is the <em>founding document</em>.</summary>
    public long Epoch { get; }

    /// <summary>The members. A member's index is the id of its replica in this epoch.</summary>
    public ImmutableArray<Member> Members { get; }

    /// <summary>The keys that authenticate messages, and the ids of epoch and cluster.</summary>
    public Membership Membership { get; }

    /// <summary>The names of the application's services, with commas.</summary>
    public string Service { get; }

    /// <summary>
    /// The comma-separated names of all replicated services: the application's services, then the ledger and the access
    /// list if the cluster has them, and last the configuration service.
    /// </summary>
    public string AllServices =>
        $"{IClientList.AddTo(ILedger.AddTo(Service, Options), isListed: !Clients.IsEmpty)},{IConfigurationService.ServiceName}";

    /// <summary>
    /// The cluster size and the <see cref="AgreedParameters"/>. All other options have default values, and are not
    /// used.
    /// </summary>
    public ProtocolOptions Options { get; }

    /// <summary>The permanent clients. Empty if the cluster is open to all clients.</summary>
    public ImmutableArray<ListedClient> Clients { get; }

    /// <summary>Whether the cluster accepts all clients, or only the clients on its access list.</summary>
    public AccessMode Access => Clients.IsEmpty ? AccessMode.Open : AccessMode.Listed;

    /// <summary>
    /// The inherited keys that the latest such proposal has removed. The list of clients forgets them for good, so the
    /// next such proposal replaces the setting.
    /// </summary>
    public ImmutableArray<ClientId> RemovedInheritedKeys { get; }

    /// <summary>The clients that alone may give clients names and roles. Empty if nobody can have roles.</summary>
    public RoleAuthorityList RoleAuthority { get; }

    /// <summary>
    /// With <see cref="AccessMode.Listed"/>, the keys that are always on the list and may allow others: the authorities
    /// under the names of their domains, and the <see cref="Clients"/>.
    /// </summary>
    public IEnumerable<(ClientId Client, string Name)> PermanentClients =>
        RoleAuthority
            .Domains.SelectMany(static domain => domain.Keys.Select(key => (Client: key, domain.Name)))
            .Concat(Clients.Select(static client => (Client: client.Key.ClientId, client.Name)))
            .DistinctBy(static permanent => permanent.Client);

    /// <summary>The members and further clients, with their keys. A domain's authority belongs to the domain's member.</summary>
    public QuotaMembers QuotaMembers => field ??= ReadQuotaMembers();

    /// <summary>The keys with which the members can call: those of their administrators, and of their listed silos.</summary>
    public IEnumerable<ClientId> MemberClients =>
        Members
            .Select(static member => member.AdminKey.ClientId)
            .Concat(
                Clients.Where(client => Find(client.Name) is not null).Select(static client => client.Key.ClientId)
            );

    /// <summary>
    /// The settings that identify the agreed build of the replicated code. Empty until a quorum of a new cluster's
    /// silos has declared the same build.
    /// </summary>
    public ImmutableSortedDictionary<string, string> Program { get; }

    /// <summary>The removals that the members have approved with the last upgrade.</summary>
    public RemovalConsent Removals { get; }

    /// <summary>
    /// The checkpoint at which the cluster began, if it was founded from existing data, such as a backup file. The
    /// default value if the cluster began with an empty state.
    /// </summary>
    public CheckpointId Recovered { get; }

    /// <summary>The program of a cluster whose services all come with this library.</summary>
    public static ImmutableSortedDictionary<string, string> BuiltInProgram { get; } =
        ImmutableSortedDictionary
            .Create<string, string>(StringComparer.Ordinal)
            .Add(Setting.Program + "protocol", ProtocolVersion);

    /// <summary>Makes a founding document.</summary>
    /// <param name="service">The names of the services, with commas.</param>
    /// <param name="options">Only the <see cref="AgreedParameters"/> are used.</param>
    /// <param name="clients">The permanent clients. Empty for a cluster that is open to all clients.</param>
    /// <param name="more">Further settings, such as the role authority and the program.</param>
    /// <inheritdoc cref="ClusterConfiguration(ConfigurationChanges)"/>
    public static ClusterConfiguration Found(
        IReadOnlyList<Member> members,
        string service,
        ProtocolOptions options,
        IEnumerable<ListedClient> clients,
        IEnumerable<KeyValuePair<string, string>> more
    ) =>
        new(
            ConfigurationChanges.Of([
                new(Setting.Epoch, "0"),
                new(Setting.Members, string.Join(',', members.Select(static member => member.Name))),
                new(Setting.Service, service),
                .. members.SelectMany(static member => member.Settings),
                .. SettingsOf(options).Where(static setting => !IsImplied(setting)),
                .. clients.Select(static client =>
                    KeyValuePair.Create(Setting.Client + client.Name, client.Key.ToString())
                ),
                .. more,
            ])
        );

    public static IEnumerable<KeyValuePair<string, string>> SettingsOf(ProtocolOptions options) =>
        AgreedParameters.Names.Zip(AgreedParameters.ValuesOf(options), static (name, value) =>
            KeyValuePair.Create(Setting.Option + name, Format(value))
        );

    /// <summary>The member of this name; null if there is none.</summary>
    public Member? Find(string name) => Members.FirstOrDefault(member => member.Name == name);

    /// <summary>Returns the id of a member's replica in this epoch, or null if there is no such member.</summary>
    public ReplicaId? ReplicaOf(string name) => Find(name) is { } member ? new(Members.IndexOf(member)) : null;

    /// <summary>Makes the configuration of the next epoch.</summary>
    /// <inheritdoc cref="ClusterConfiguration(ConfigurationChanges)"/>
    public ClusterConfiguration Next(ConfigurationChanges changes) =>
        new(Linked(changes.ApplyTo(Settings), Epoch + 1, Digest, Membership.ClusterId));

    /// <summary>
    /// Adds the settings that chain a configuration to the cluster's history: the epoch number, the previous
    /// configuration's digest, and the cluster's id.
    /// </summary>
    public static ConfigurationChanges Linked(
        ImmutableSortedDictionary<string, string> settings,
        long epoch,
        Digest previous,
        ClusterId cluster
    ) =>
        ConfigurationChanges.Of(
            settings
                .SetItem(Setting.Epoch, Format(epoch))
                .SetItem(Setting.Previous, previous.ToHex())
                .SetItem(Setting.Cluster, cluster.ToString())
        );

    /// <summary>Finds a change that has no effect on <see cref="Next"/>; null if there is none.</summary>
    public string? FindRedundant(ConfigurationChanges changes) =>
        changes.Values.Keys.FirstOrDefault(name =>
            name is Setting.Epoch or Setting.Previous or Setting.Cluster
            || Settings.GetValueOrDefault(name) == changes.Values[name]
        );

    /// <summary>Says how a program differs from the agreed one ("Bank.Grains has changed"); null if equal.</summary>
    public string? DescribeDifference(IReadOnlyDictionary<string, string> program) =>
        Program.IsEmpty
            ? null
            : ProgramDifference.Describe(
                Program,
                program.Where(static setting => !Setting.IsRemoval(setting.Key)).ToDictionary()
            );

    private static string Format(long number) => number.ToString(CultureInfo.InvariantCulture);

    private static void Require(bool holds, string code, params object?[] arguments)
    {
        if (!holds)
            throw Invalid(code, arguments);
    }

    private ImmutableArray<Member> ReadMembers()
    {
        var names = Text(Setting.Members).Split(',');
        Require(names.All(IClientList.IsName), "member-name-malformed");
        Require(
            names.Length is 1 or (>= 4 and <= ClusterSize.MaxReplicas),
            "member-count-invalid",
            ClusterSize.MaxReplicas,
            names.Length
        );
        ImmutableArray<Member> members =
        [
            .. names.Select(name => new Member(
                name,
                AddressIn(Setting.AddressOf(name)),
                KeyIn(Setting.AdminKeyOf(name)),
                KeyIn(Setting.IdentityKeyOf(name)),
                KeyIn(Setting.VotingKeyOf(name))
            )),
        ];
        RequireDistinct(names, static name => new("member-name-duplicate", name));
        RequireDistinct(members.Select(static member => member.Address), static address =>
            new("member-address-duplicate", address)
        );
        // If two members shared a key, the holder of that key would have two votes.
        RequireDistinct(members.SelectMany(static member => member.Keys), static key =>
            new("member-key-duplicate", key.Fingerprint)
        );
        return members;
    }

    private static bool IsImplied(KeyValuePair<string, string> setting) =>
        ImpliedOptions.TryGetValue(setting.Key, out var value) && setting.Value == Format(value);

    private int ReadOption(string name) =>
        !Settings.ContainsKey(name) && ImpliedOptions.TryGetValue(name, out var implied)
            ? implied
            : (int)Math.Min(int.MaxValue, Number(name));

    private QuotaMembers ReadQuotaMembers()
    {
        var keys = RoleAuthority
            .Domains.SelectMany(static domain =>
                domain.Keys.Select(key => (Key: key, Member: domain.Member ?? domain.Name))
            )
            .Concat(
                Clients.Select(client =>
                    (
                        Key: client.Key.ClientId,
                        Member: Find(client.Name)?.Name ?? RoleAuthority.Find(client.Name)?.Member ?? client.Name
                    )
                )
            )
            .DistinctBy(static client => client.Key)
            .ToImmutableDictionary(static client => client.Key, static client => client.Member);
        return new(
            Members
                .Select(static member => member.Name)
                .Concat(keys.Values)
                .ToImmutableSortedSet(StringComparer.Ordinal),
            keys
        );
    }

    private ProtocolOptions ReadOptions()
    {
        var options = AgreedParameters.OptionsOf(
            new(Members.Length),
            [.. AgreedParameters.Names.Select(name => ReadOption(Setting.Option + name))]
        );
        var errors = options.ErrorsOfAgreedOptions();
        return errors.Count == 0 ? options : throw Invalid(BuiltInError.Join(errors));
    }

    private ImmutableArray<ListedClient> ReadClients()
    {
        ImmutableArray<ListedClient> clients =
        [
            .. Named(Setting.Client).Keys.Select(name => new ListedClient(KeyIn(name), name[Setting.Client.Length..])),
        ];
        Require(clients.All(static client => IClientList.IsName(client.Name)), "client-name-malformed");
        RequireDistinct(clients.Select(static client => client.Key), static key =>
            new("client-key-duplicate", key.Fingerprint)
        );
        return clients;
    }

    /// <remarks>A recovered cluster may adopt a build that still has a type, so that approval holds only for its program.</remarks>
    private RemovalConsent ReadRemovals()
    {
        Require(!Settings.ContainsKey(Setting.Removal + "*"), "removal-without-name");
        return new(
            from setting in Named(Setting.Removal)
            let name = setting.Key[Setting.Removal.Length..]
            where
                !name.StartsWith($"{Removal.Type}:", StringComparison.Ordinal)
                || Program.IsEmpty
                || setting.Value == NextProgram.ApprovalFor(Program)
            select name
        );
    }

    private RoleAuthorityList ReadRoleAuthority()
    {
        RoleAuthorityList authority;
        try
        {
            authority = RoleAuthorityList.Read(Settings);
        }
        catch (FormatException wrong)
        {
            throw Invalid(BuiltInError.Join([new BuiltInError("role-authority-invalid"), BuiltInError.Of(wrong)]));
        }

        foreach (var (name, canonical) in authority.Settings)
            Require(Text(name) == canonical, "setting-misspelled", name, canonical);
        foreach (var domain in authority.Domains)
            RequireOwner(domain);
        return authority;
    }

    private void RequireOwner(Domain domain)
    {
        Require(
            domain.Member is { } owner && (Find(owner) is not null || domain is { Keys: [], Roles: [] }),
            "domain-without-member",
            domain.Name
        );
        // A consent names an organisation, so one name must not stand for two.
        var others = Clients
            .Where(client => !domain.Keys.Contains(client.Key.ClientId))
            .Select(static client => client.Name)
            .Concat(Members.Select(static member => member.Name))
            .Where(name => name != domain.Member);
        Require(
            !others.Contains(domain.Name, StringComparer.OrdinalIgnoreCase),
            "domain-name-taken",
            domain.Name,
            domain.Member
        );
    }

    private Membership ReadMembership()
    {
        ImmutableArray<PublicKey> keys = [.. Members.Select(static member => member.VotingKey)];
        ImmutableArray<PublicKey> identities = [.. Members.Select(static member => member.IdentityKey)];
        if (Epoch == 0)
            return new(keys, Digest) { Identities = identities };
        DigestIn(Setting.Previous);
        Require(ClientId.TryParse(Text(Setting.Cluster), out var cluster), "cluster-id-malformed", Setting.Cluster);
        return new(keys, Digest)
        {
            Identities = identities,
            Epoch = Epoch,
            ClusterId = new(cluster.Value),
        };
    }

    private static void RequireDistinct<T>(IEnumerable<T> values, Func<T, BuiltInError> problem)
    {
        HashSet<T> seen = [];
        foreach (var value in values)
        {
            if (!seen.Add(value))
                throw Invalid(problem(value));
        }
    }

    private string Text(string name)
    {
        _read.Add(name);
        return Settings.GetValueOrDefault(name) ?? throw Invalid("setting-missing", name);
    }

    private ImmutableSortedDictionary<string, string> Named(string prefix) =>
        Settings
            .Keys.Where(name => name.StartsWith(prefix, StringComparison.Ordinal))
            .ToImmutableSortedDictionary(static name => name, Text, StringComparer.Ordinal);

    private long Number(string name) =>
        long.TryParse(Text(name), NumberStyles.None, CultureInfo.InvariantCulture, out var number)
        && number <= WireLimits.MaxNumber
        && Format(number) == Text(name)
            ? number
            : throw Invalid("number-malformed", name, Text(name));

    private Digest DigestIn(string name) =>
        Digest.TryParse(Text(name), out var digest) && digest.ToHex() == Text(name)
            ? digest
            : throw Invalid("digest-malformed", name);

    private ImmutableArray<ClientId> IdsIn(string name)
    {
        ImmutableArray<ClientId> ids =
        [
            .. Text(name).Split(',').Select(static text => ClientId.TryParse(text, out var id) ? id : default),
        ];
        Require(string.Join(',', ids.Distinct().Order()) == Text(name), "client-ids-malformed", name);
        return ids;
    }

    private PublicKey KeyIn(string name) =>
        PublicKey.TryParse(Text(name), out var key) && key.ToString() == Text(name) && key.IsValid()
            ? key
            : throw Invalid("public-key-malformed", name);

    private ReplicaAddress AddressIn(string name) =>
        ReplicaAddress.TryParse(Text(name), out var address) && address.ToString() == Text(name)
            ? address
            : throw Invalid("address-malformed", name, Text(name));
}
