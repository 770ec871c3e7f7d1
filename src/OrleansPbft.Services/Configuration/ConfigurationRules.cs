using OrleansPbft.Security;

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
            throw new InvalidDataException($"A proposal has at most {MaxChangesLength} characters. Make several.");
        if (changes.Values.All(change => current.Settings.GetValueOrDefault(change.Key) == change.Value))
            throw new InvalidDataException("The proposal changes nothing.");
        if (Array.Find(Fixed, changes.Values.ContainsKey) is { } name)
            throw new InvalidDataException($"{name} cannot change.");
        // A proposal must not restate a current value. If a proposal restated a voting key, and the member replaced
        // that key while the proposal was open, the proposal would reinstate the retired key.
        if (current.FindRedundant(changes) is { } redundant)
            throw new InvalidDataException($"{redundant} does not change. Leave it out.");
        // FormatVersion selects the version of the message and storage formats. It must be raised by itself, and that
        // is checked before the next configuration is parsed. Builds that know the next version may parse other
        // settings differently from older builds, and all replicas must reach the same decision.
        var raised = FormattableString.Invariant($"{current.Options.FormatVersion + 1}");
        if (
            changes.Values.TryGetValue(Setting.FormatVersion, out var version)
            && (version != raised || changes.Values.Count > 1)
        )
            throw new InvalidDataException(
                $"FormatVersion can only be raised to {raised}, in a proposal that changes nothing else."
            );
        var next = current.Next(changes);
        return (FindProblem(current, next) ?? FindTakeover(current, next)) is { } problem
            ? throw new InvalidDataException(problem)
            : next;
    }

    private static string? FindProblem(ClusterConfiguration current, ClusterConfiguration next)
    {
        var (before, after) = (AgreedParameters.ValuesOf(current.Options), AgreedParameters.ValuesOf(next.Options));
        var lowered = AgreedParameters.Names.Where((_, i) => after[i] < before[i]);
        if (lowered.FirstOrDefault(OnlyRaised.Contains) is { } name)
            return $"{name} can only be raised, because sessions and requests may need what it allows now.";
        if (next.Options.LedgerMiB > 0 != current.Options.LedgerMiB > 0)
            return "Whether a cluster keeps a ledger is decided when it is founded. LedgerMiB cannot change from or to 0.";
        if (next.Access != current.Access)
            return current.Access == AccessMode.Open
                ? "This cluster serves all clients, so it has no list."
                : "The last client cannot be removed.";
        var removedClients = current
            .Clients.Select(static client => client.Name)
            .Except(next.Clients.Select(static client => client.Name));
        if (removedClients.FirstOrDefault(client => next.Find(client) is not null) is { } member)
            return $"The silo of {member} needs its client, to confirm proposals. To replace that key, add another under the same name.";
        if (!next.Program.ContainsKey(Setting.Program + "protocol"))
            return "A program names its version of the protocol. 'pbft cluster upgrade propose' makes such a proposal.";

        // A quorum signs the epoch's final checkpoint, so at least quorum - f correct replicas have the final state.
        // Enough members must stay to include one of those replicas, or the state could be lost. The staying members
        // must also form a quorum of the next epoch, so that the cluster works even if the new members never start.
        var size = current.Membership.Cluster;
        var needed = Math.Max(size.Replicas - (size.Quorum - size.MaxFaulty) + 1, next.Membership.Cluster.Quorum);
        var staying = Staying(current, next).Length;
        return staying >= needed
            ? null
            : $"Only {staying} members would stay as they are, and {needed} must, to pass on the state and to form a quorum. Change fewer members at a time.";
    }

    /// <summary>Finds a change that would give one organisation's names, and so their rights, to another.</summary>
    private static string? FindTakeover(ClusterConfiguration current, ClusterConfiguration next)
    {
        if (next.RoleAuthority.Unconfined.IsEmpty != current.RoleAuthority.Unconfined.IsEmpty)
            return $"Whether a cluster has a role authority without a domain is decided when it is founded. Write a domain as {RoleAuthorityList.Example}.";
        foreach (var domain in current.RoleAuthority.Domains)
        {
            var owner = domain.Member!;
            if (next.RoleAuthority.Find(domain.Name)?.Member != owner)
                return $"The domain {domain.Name} stays with {owner} for ever. You can take away its keys and roles.";
            if (
                current.Find(owner) is null
                && (next.Find(owner) is not null || next.Settings.ContainsKey(Setting.Client + owner))
            )
                return $"The domain {domain.Name} belongs to a former member {owner}, so nobody can take that name. Choose another.";
        }

        // The client's key would become that of the member's silo, and its proof does not tell the two apart.
        return
            current
                .Clients.Select(static client => client.Name)
                .FirstOrDefault(name => current.Find(name) is null && next.Find(name) is not null)
                is { } taken
            ? $"The cluster has a client {taken} already. The new member needs another name."
            : null;
    }
}
