namespace OrleansPbft.Core;

/// <summary>The service whose state is the cluster's configuration. It decides when an epoch ends (ADR 0049).</summary>
/// <remarks>
/// The header of its table is the digest of the configuration that applies after this state. So the certificate of an
/// epoch's last checkpoint also proves which configuration follows.
/// </remarks>
internal interface IConfigurationService
{
    /// <summary>The service's name in a cluster's list of services, where it comes last.</summary>
    const string ServiceName = "Configuration";

    /// <summary>The name of its table in the state.</summary>
    const string TableName = ServiceName + "/1";

    /// <summary>
    /// True once the service has decided on the next configuration. The epoch executes nothing after the deciding
    /// batch.
    /// </summary>
    bool HasEnded { get; }

    /// <summary>
    /// False until the replicas of a new cluster agree on the application code that they run. No other service executes
    /// operations before that.
    /// </summary>
    bool IsProgramAgreed { get; }

    /// <summary>The last batch that asked for a checkpoint. A hint for the leader, not part of the state.</summary>
    SequenceNumber CheckpointRequestedAt => SequenceNumber.Zero;
}
