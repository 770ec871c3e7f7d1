namespace OrleansPbft.Core;

/// <summary>The service whose state is the cluster's configuration. It decides when an epoch ends (ADR 0049).</summary>
/// <remarks>
/// The header of its table is the digest of the configuration that applies after this state. So the certificate of an
/// epoch's last checkpoint also proves which configuration follows.
/// </remarks>
internal interface IConfigurationService
{
    /// <summary>The name under which a cluster has it, behind all other services.</summary>
    const string ServiceName = "Configuration";

    /// <summary>The name of its table in the state.</summary>
    const string TableName = ServiceName + "/1";

    /// <summary>True once it has decided on the next configuration. Nothing is executed after that batch.</summary>
    bool HasEnded { get; }

    /// <summary>False until the replicas of a new cluster agree on their program. No other service runs then.</summary>
    bool IsProgramAgreed { get; }

    /// <summary>The last batch that asked for a checkpoint. A hint for the leader, not part of the state.</summary>
    SequenceNumber CheckpointRequestedAt => SequenceNumber.Zero;
}
