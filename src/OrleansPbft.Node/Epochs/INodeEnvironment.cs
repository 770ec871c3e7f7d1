using Microsoft.Extensions.Logging;
using OrleansPbft.Client;
using OrleansPbft.Services;
using OrleansPbft.Storage;

namespace OrleansPbft.Node;

/// <summary>What a member's node gets from its process: a silo, or a simulation. It decides nothing about epochs.</summary>
/// <remarks>The node calls it on its own thread, so whatever takes long must be asynchronous.</remarks>
internal interface INodeEnvironment
{
    IMemberFolder Folder { get; }

    IMemberNetwork Network { get; }

    ILogger Log { get; }

    /// <summary>The settings that name the application code of this process.</summary>
    IReadOnlyDictionary<string, string> Program { get; }

    /// <summary>The process's own options. The agreed ones replace those of the same names.</summary>
    ProtocolOptions Options { get; }

    JournalOptions JournalOptions { get; }

    /// <summary>The command that gives this member a new journal directory, for messages.</summary>
    string DeclareLostCommand { get; }

    /// <inheritdoc cref="MemberDirectory.Open"/>
    MemberDirectory OpenDirectory();

    /// <summary>Describes an epoch, with <see cref="EpochContext.CreateMember"/>.</summary>
    EpochContext CreateCluster(ClusterFile file, KeyPair? votingKey, string? inactive, ClusterConfiguration? proposed);

    /// <summary>Makes the services and the replica of an epoch.</summary>
    /// <param name="journal">Null for the trial of a proposed epoch, whose replica never runs.</param>
    ReplicaHost CreateReplica(EpochContext cluster, RecoveredJournal? journal);

    /// <summary>Builds the connections of a proposed epoch, and opens none. It throws if that fails.</summary>
    void TryConnections(EpochContext cluster, ReplicaHost replica, KeyPair identity);

    /// <summary>Moves the rest of the process into an epoch. The replica sends from its next step on.</summary>
    /// <param name="replica">Null if the member runs none. <see cref="EpochContext.Inactive"/> says why.</param>
    void Enter(EpochContext cluster, ReplicaHost? replica);

    /// <summary>Checks that a new program reads the first state of its epoch, and disposes of the lease.</summary>
    void CheckUpgrade(long epoch, StateLease lease);

    /// <summary>Ends the process, because the cluster has switched to another program.</summary>
    void StopForUpgrade();

    /// <summary>Is told once that the member was removed, and that a quorum works without it.</summary>
    void OnSafeToStop();

    /// <summary>Is told of an unexpected exception, after which the node no longer follows the epochs.</summary>
    void OnFailed(Exception failure);
}

/// <summary>A member's folder: its name, its identity key, and a copy of the cluster file. It may be read-only.</summary>
internal interface IMemberFolder
{
    string Path { get; }

    /// <summary>The name of its member.</summary>
    string Member { get; }

    /// <summary>The cluster file as it was at the start.</summary>
    ClusterFile File { get; }

    /// <summary>The member's identity key.</summary>
    KeyPair Identity { get; }

    /// <summary>Why the identity key that <see cref="Identity"/> has replaced is still in the folder; null if it is not.</summary>
    string? RetiredIdentityProblem { get; }

    /// <summary>Switches to the next identity key if an epoch names it, and erases the retired one.</summary>
    void UseIdentityOf(ClusterConfiguration configuration);

    /// <summary>Loads the identity key that a configuration names; null if the folder lacks it. The caller disposes of it.</summary>
    KeyPair? LoadIdentityOf(ClusterConfiguration configuration);

    /// <summary>Reads which program is installed for the next start; null if the folder does not say.</summary>
    IReadOnlyDictionary<string, string>? LoadNextProgram();

    /// <summary>Brings its cluster file up to date. Returns why it cannot; null if it has.</summary>
    string? TryUpdate(ClusterFile file);
}

/// <summary>How a member asks the others, outside the protocol.</summary>
internal interface IMemberNetwork
{
    /// <summary>The peers that are known to be in this member's epoch; null where nothing tells.</summary>
    ReplicaSet? Linked { get; }

    /// <summary>Asks a peer for certificates, and returns <paramref name="known"/> with what they prove.</summary>
    /// <exception cref="InvalidDataException">The peer proves another history.</exception>
    Task<ClusterFile> FollowAsync(EpochContext known, ReplicaId peer);

    /// <summary>Asks the members of a file's newest epoch for their status. Those that do not answer are left out.</summary>
    Task<IReadOnlyList<Admin.ReplicaStatusDocument>> ReadStatusAsync(ClusterFile file);

    /// <inheritdoc cref="ConfigurationClient.SubmitAsync"/>
    /// <exception cref="PbftException">It was refused, or not answered in time.</exception>
    Task SubmitAsync(ConfigurationCommand command);

    /// <inheritdoc cref="ConfigurationClient.ReadProposalsAsync"/>
    Task<Proposal[]> ReadProposalsAsync();
}
