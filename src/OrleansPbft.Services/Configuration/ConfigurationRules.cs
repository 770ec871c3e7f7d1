namespace OrleansPbft.Services;

/// <summary>Decides whether a proposed change of the configuration is allowed, and leaves a working cluster.</summary>
internal static class ConfigurationRules
{
    private const int MaxChangesLength = 32_000; // a proposal must fit in one stored value, and in one reply

    private static readonly string[] Fixed =
    [
        Setting.Epoch,
        Setting.Previous,
        Setting.Cluster,
        Setting.Service,
        Setting.RecoveredFrom,
        Setting.RecoveredSequence,
        Setting.RecoveredState,
        Setting.Option + nameof(ProtocolOptions.CheckpointInterval),
        Setting.Option + nameof(ProtocolOptions.SessionWindow),
    ];

    // These limits cannot be lowered. The clients' existing sessions and the requests in flight may already use the
    // limits fully.
    private static readonly string[] OnlyRaised =
    [
        nameof(ProtocolOptions.MaxSessions),
        nameof(ProtocolOptions.MaxSessionReplyBytes),
        nameof(ProtocolOptions.MaxOperationsPerRequest),
        nameof(ProtocolOptions.MaxRequestBytes),
        nameof(ProtocolOptions.MaxResultBytes),
    ];

    /// <summary>
    /// Returns the members that keep their voting key and address, and whose replicas therefore continue with their
    /// state.
    /// </summary>
    public static string[] Staying(ClusterConfiguration current, ClusterConfiguration next) =>
        [
            .. next
                .Members.Where(member =>
                    current.Find(member.Name) is { } old
                    && (old.VotingKey, old.Address) == (member.VotingKey, member.Address)
                )
                .Select(static member => member.Name),
        ];

    /// <summary>Returns the members whose domains get a new key. A quorum cannot do that without their approval.</summary>
    public static IEnumerable<string> RequiredApprovers(ClusterConfiguration current, ClusterConfiguration next) =>
        next
            .RoleAuthority.Domains.Where(domain =>
                domain.Keys.Except(current.RoleAuthority.Find(domain.Name)?.Keys ?? []).Any()
            )
            .Select(static domain => domain.Member!)
            .Where(member => current.Find(member) is not null);

    /// <summary>Returns the configuration that a proposal would lead to.</summary>
    /// <exception cref="InvalidDataException">The changes are not allowed. The message says why.</exception>
    public static ClusterConfiguration Check(ClusterConfiguration current, ConfigurationChanges changes)
    {
        if (changes.Length > MaxChangesLength)
            throw Invalid("proposal-too-long", MaxChangesLength);
        if (changes.Values.All(change => current.Settings.GetValueOrDefault(change.Key) == change.Value))
            throw Invalid("proposal-empty");
        if (Array.Find(Fixed, changes.Values.ContainsKey) is { } name)
            throw Invalid("setting-fixed", name);
        // A proposal must not restate a current value. If a proposal restated a voting key, and the member replaced
        // that key while the proposal was open, the proposal would reinstate the retired key.
        if (current.FindRedundant(changes) is { } redundant)
            throw Invalid("setting-unchanged", redundant);
        // FormatVersion selects the version of the message and storage formats. It must be raised by itself, and that
        // is checked before the next configuration is parsed. Builds that know the next version may parse other
        // settings differently from older builds, and all replicas must reach the same decision.
        var raised = FormattableString.Invariant($"{current.Options.FormatVersion + 1}");
        if (
            changes.Values.TryGetValue(Setting.FormatVersion, out var version)
            && (version != raised || changes.Values.Count > 1)
        )
            throw Invalid("format-version-invalid", raised);
        var next = current.Next(changes);
        return (FindProblem(current, next) ?? FindTakeover(current, next)) is { } error ? throw Invalid(error) : next;
    }

    /// <summary>Makes the exception for a configuration, or for a change of it, that is not allowed.</summary>
    public static InvalidDataException Invalid(BuiltInError error) =>
        error.AttachTo(new InvalidDataException(error.ToString()));

    public static InvalidDataException Invalid(string code, params object?[] arguments) =>
        Invalid(new BuiltInError(code, arguments));

    private static BuiltInError? FindProblem(ClusterConfiguration current, ClusterConfiguration next)
    {
        var (before, after) = (AgreedParameters.ValuesOf(current.Options), AgreedParameters.ValuesOf(next.Options));
        var lowered = AgreedParameters.Names.Where((_, i) => after[i] < before[i]);
        if (lowered.FirstOrDefault(OnlyRaised.Contains) is { } name)
            return new("option-lowered", name);
        if (next.Options.LedgerMiB > 0 != current.Options.LedgerMiB > 0)
            return new("ledger-fixed");
        if (next.Access != current.Access)
            return current.Access == AccessMode.Open ? new("no-access-list") : new("last-client-removed");
        var removedClients = current
            .Clients.Select(static client => client.Name)
            .Except(next.Clients.Select(static client => client.Name));
        if (removedClients.FirstOrDefault(client => next.Find(client) is not null) is { } member)
            return new("silo-client-removed", member);
        if (!next.Program.ContainsKey(Setting.Program + "protocol"))
            return new("program-without-protocol");

        // A quorum signs the epoch's final checkpoint, so at least quorum - f correct replicas have the final state.
        // Enough members must stay to include one of those replicas, or the state could be lost. The staying members
        // must also form a quorum of the next epoch, so that the cluster works even if the new members never start.
        var size = current.Membership.Cluster;
        var needed = Math.Max(size.Replicas - (size.Quorum - size.MaxFaulty) + 1, next.Membership.Cluster.Quorum);
        var staying = Staying(current, next).Length;
        return staying >= needed ? null : new("too-few-members-stay", staying, needed);
    }

    /// <summary>Finds a change that would give one organisation's names, and so their rights, to another.</summary>
    private static BuiltInError? FindTakeover(ClusterConfiguration current, ClusterConfiguration next)
    {
        if (next.RoleAuthority.Unconfined.IsEmpty != current.RoleAuthority.Unconfined.IsEmpty)
            return new("role-authority-fixed");
        foreach (var domain in current.RoleAuthority.Domains)
        {
            var owner = domain.Member!;
            if (next.RoleAuthority.Find(domain.Name)?.Member != owner)
                return new("domain-owner-changed", domain.Name, owner);
            if (
                current.Find(owner) is null
                && (next.Find(owner) is not null || next.Settings.ContainsKey(Setting.Client + owner))
            )
                return new("name-of-former-member", domain.Name, owner);
        }

        // The client's key would become that of the member's silo, and its proof does not tell the two apart.
        return
            current
                .Clients.Select(static client => client.Name)
                .FirstOrDefault(name => current.Find(name) is null && next.Find(name) is not null)
                is { } taken
            ? new("name-of-client", taken)
            : null;
    }
}
