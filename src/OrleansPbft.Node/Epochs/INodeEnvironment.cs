namespace OrleansPbft.Node;

/// <summary>
/// The files, network and factories that a <see cref="PbftNode"/> receives from its process, which is a silo or a
/// simulation. Only the node decides when the epoch changes.
/// </summary>
/// <remarks>The methods are called on the node's thread, so long operations must be asynchronous.</remarks>
internal interface INodeEnvironment
{
    IMemberFolder Folder { get; }

    IMemberNetwork Network { get; }

    ILogger Log { get; }

    /// <summary>The settings that name the application code of this process.</summary>
    IReadOnlyDictionary<string, string> Program { get; }

    /// <summary>The process's own options. The cluster's agreed options override them.</summary>
    ProtocolOptions Options { get; }

    JournalOptions JournalOptions { get; }

    /// <summary>The command line that gives this member a new journal directory. Error messages quote it.</summary>
    string DeclareLostCommand { get; }

    /// <inheritdoc cref="MemberDirectory.Open"/>
    MemberDirectory OpenDirectory();

    /// <summary>Creates the context of an epoch by calling <see cref="EpochContext.CreateMember"/>.</summary>
    EpochContext CreateCluster(ClusterFile file, KeyPair? votingKey, string? inactive, ClusterConfiguration? proposed);

    /// <summary>Creates the services and the replica of an epoch.</summary>
    /// <param name="journal">Null for the dry run of a proposed epoch, whose replica never runs.</param>
    ReplicaHost CreateReplica(EpochContext cluster, RecoveredJournal? journal);

    /// <summary>
    /// Builds the connections of a proposed epoch as a dry run, without opening them. Throws if they cannot be built.
    /// </summary>
    void TryConnections(EpochContext cluster, ReplicaHost replica, KeyPair identity);

    /// <summary>
    /// Switches the rest of the process, such as its connections, to a new epoch. The replica may send messages as soon
    /// as this method has returned.
    /// </summary>
    /// <param name="replica">
    /// Null if the member runs no replica. <see cref="EpochContext.Inactive"/> then gives the reason.
    /// </param>
    void Enter(EpochContext cluster, ReplicaHost? replica);

    /// <summary>
    /// After an upgrade, checks that the new application code can read the initial state of its epoch. Disposes of
    /// <paramref name="lease"/>, which keeps that state readable.
    /// </summary>
    /// <returns>True if the check has ended, and found nothing. The task never fails.</returns>
    Task<bool> CheckUpgradeAsync(long epoch, StateLease lease);

    /// <summary>Ends the process, because the cluster has switched to another build of the application.</summary>
    void StopForUpgrade();

    /// <summary>Called once, when the member has been removed and a quorum is running without it.</summary>
    void OnSafeToStop();

    /// <summary>Called after an unexpected exception. The node then no longer follows changes of the epoch.</summary>
    void OnFailed(Exception failure);
}

/// <summary>
/// A member's configuration folder: its name, its identity key, and a copy of the cluster file. The folder may be
/// read-only.
/// </summary>
internal interface IMemberFolder
{
    string Path { get; }

    string Member { get; }

    /// <summary>The cluster file as it was when the process started.</summary>
    ClusterFile File { get; }

    KeyPair Identity { get; }

    /// <summary>Why the previous identity key could not be erased from the folder; null if no retired key remains.</summary>
    string? RetiredIdentityProblem { get; }

    /// <summary>Switches to the next identity key if the configuration names that key, and erases the retired key.</summary>
    void UseIdentityOf(ClusterConfiguration configuration);

    /// <summary>Loads the identity key that a configuration names; null if the folder lacks it. The caller disposes of it.</summary>
    KeyPair? LoadIdentityOf(ClusterConfiguration configuration);

    /// <summary>
    /// Reads the <see cref="INodeEnvironment.Program"/> of the build that is installed for the next start; null if the
    /// folder does not say.
    /// </summary>
    IReadOnlyDictionary<string, string>? LoadNextProgram();

    /// <summary>Updates the folder's cluster file.</summary>
    /// <returns>Why the update failed; null if it succeeded.</returns>
    string? TryUpdate(ClusterFile file);
}

/// <summary>
/// Lets a member query the other members and submit configuration commands, outside the replica's protocol messages.
/// </summary>
internal interface IMemberNetwork
{
    /// <summary>The peers that are known to be in this member's epoch; null if the transport cannot tell.</summary>
    ReplicaSet? Linked { get; }

    /// <summary>
    /// Asks a peer for epoch certificates, and returns the cluster file of <paramref name="known"/> extended by the
    /// certified epochs.
    /// </summary>
    /// <exception cref="InvalidDataException">The peer's certificates contradict the known epochs.</exception>
    Task<ClusterFile> FollowAsync(EpochContext known, ReplicaId peer);

    /// <summary>Asks the members of a file's newest epoch for their status. Those that do not answer are left out.</summary>
    Task<IReadOnlyList<Admin.ReplicaStatusDocument>> ReadStatusAsync(ClusterFile file);

    /// <inheritdoc cref="ConfigurationClient.SubmitAsync"/>
    /// <exception cref="PbftException">The command was refused, or not answered in time.</exception>
    Task SubmitAsync(ConfigurationCommand command);

    /// <inheritdoc cref="ConfigurationClient.ReadProposalsAsync"/>
    Task<ConfigurationProposal[]> ReadProposalsAsync();
}
