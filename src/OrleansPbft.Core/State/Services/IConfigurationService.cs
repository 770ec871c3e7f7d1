namespace OrleansPbft.Core;

/// <summary>The service whose state is the cluster's configuration. It decides when an epoch ends.</summary>
/// <remarks>
/// The service stores the digest of the configuration that applies next in its <see cref="StateTable.Header"/>, which
/// the state's digest covers. So a quorum that signs an epoch's last checkpoint also confirms which configuration
/// follows.
/// </remarks>
internal interface IConfigurationService
{
    /// <summary>The service's name in a cluster's list of services, where it comes last.</summary>
    const string ServiceName = "Configuration";

    const string TableName = ServiceName + "/1";

    /// <summary>
    /// True once the service has decided on the next configuration. The epoch executes nothing after the deciding
    /// batch.
    /// </summary>
    bool HasEnded { get; }

    /// <summary>Who shares the quota in this epoch; null for no shares.</summary>
    QuotaMembers? QuotaMembers => null;

    /// <summary>
    /// False until the replicas of a new cluster agree on the application code that they run. No other service executes
    /// operations before that.
    /// </summary>
    bool IsProgramAgreed { get; }

    /// <summary>
    /// The last batch in which a client asked for a checkpoint. An idle primary then proposes empty batches to reach
    /// the next checkpoint. This is only a hint, and not part of the replicated state.
    /// </summary>
    SequenceNumber CheckpointRequestedAt => SequenceNumber.Zero;
}
