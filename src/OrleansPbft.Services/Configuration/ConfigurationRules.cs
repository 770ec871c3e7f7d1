using OrleansPbft.Security;

namespace OrleansPbft.Services;

/// <summary>Decides which changes of a configuration can work.</summary>
internal static class ConfigurationRules
{
    private const int MaxChangesLength = 32_000; // a proposal is one entry of the state, and one result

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

    // Sessions and requests that are under way may already use all of these.
    private static readonly string[] OnlyRaised =
    [
        nameof(ProtocolOptions.MaxSessions),
        nameof(ProtocolOptions.MaxSessionReplyBytes),
        nameof(ProtocolOptions.MaxOperationsPerRequest),
        nameof(ProtocolOptions.MaxRequestBytes),
        nameof(ProtocolOptions.MaxResultBytes),
    ];

    /// <summary>The members whose replicas go on as they are: with their journals, and at their addresses.</summary>
    public static string[] Staying(ClusterConfiguration current, ClusterConfiguration next) =>
        [
            .. next
                .Members.Where(one =>
                    current.Find(one.Name) is { } old && (old.VotingKey, old.Address) == (one.VotingKey, one.Address)
                )
                .Select(static one => one.Name),
        ];

    /// <summary>Returns the configuration that a proposal would lead to.</summary>
    /// <exception cref="InvalidDataException">It cannot work. The message says why.</exception>
    public static ClusterConfiguration Check(ClusterConfiguration current, ConfigurationChanges changes)
    {
        if (changes.Length > MaxChangesLength)
            throw new InvalidDataException($"A proposal has at most {MaxChangesLength} characters. Make several.");
        if (changes.Values.All(one => current.Settings.GetValueOrDefault(one.Key) == one.Value))
            throw new InvalidDataException("The proposal changes nothing.");
        if (Array.Find(Fixed, changes.Values.ContainsKey) is { } name)
            throw new InvalidDataException($"{name} cannot change.");
        // A repeated voting key would come back after its member has replaced it.
        if (current.FindRedundant(changes) is { } redundant)
            throw new InvalidDataException($"{redundant} does not change. Leave it out.");
        // Builds that have the next version and builds that lack it must decide alike, so this comes first.
        var raised = FormattableString.Invariant($"{current.Options.FormatVersion + 1}");
        if (
            changes.Values.TryGetValue(Setting.FormatVersion, out var version)
            && (version != raised || changes.Values.Count > 1)
        )
            throw new InvalidDataException(
                $"FormatVersion can only be raised to {raised}, in a proposal that changes nothing else."
            );
        var next = current.Next(changes);
        return FindProblem(current, next) is { } problem ? throw new InvalidDataException(problem) : next;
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
            .Clients.Select(static one => one.Name)
            .Except(next.Clients.Select(static one => one.Name));
        if (removedClients.FirstOrDefault(client => next.Find(client) is not null) is { } member)
            return $"The silo of {member} needs its client, to confirm proposals. To replace that key, add another under the same name.";
        if (!next.Program.ContainsKey(Setting.Program + "protocol"))
            return "A program names its version of the protocol. 'pbft cluster upgrade propose' makes such a proposal.";

        // At least q - f correct replicas have the last state, and one of them must stay to pass it on. Those that stay
        // must also be a quorum, so that the cluster works whether or not the others ever start.
        var size = current.Membership.Cluster;
        var needed = Math.Max(size.Replicas - (size.Quorum - size.MaxFaulty) + 1, next.Membership.Cluster.Quorum);
        var staying = Staying(current, next).Length;
        return staying >= needed
            ? null
            : $"Only {staying} members would stay as they are, and {needed} must, to pass on the state and to form a quorum. Change fewer members at a time.";
    }
}
