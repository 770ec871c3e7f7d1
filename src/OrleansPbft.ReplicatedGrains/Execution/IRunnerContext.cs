namespace OrleansPbft.ReplicatedGrains;

/// <summary>The cluster's settings that grain calls use in addition to the table of grains.</summary>
/// <param name="Cluster">The cluster's id, in the form in which it is stored and signed.</param>
/// <param name="RoleAuthority">The clients that may assign names and roles.</param>
/// <param name="ListedClients">The clients that may use the cluster; null if all may.</param>
/// <param name="MayHaveHidden">See <see cref="OrderedStore.MayHaveHidden"/>.</param>
/// <param name="Restores">See <see cref="GrainOutcomeApplier.Restores"/>.</param>
/// <param name="Removals">The removals that the members have approved.</param>
internal sealed record GrainSettings(
    string Cluster,
    RoleAuthorityList RoleAuthority,
    IClientList? ListedClients,
    MemberKeys Members,
    bool MayHaveHidden,
    int Restores,
    RemovalConsent Removals
)
{
    /// <inheritdoc cref="ReplicatedGrainService.SiloKeys"/>
    public ClientId[] SiloKeys { get; init; } = [];

    /// <summary>Lists the keys whose call ids hold for a client too.</summary>
    public ClientId[] PredecessorsOf(ClientId client) =>
        SiloKeys is [var silo, _, ..] && silo == client ? SiloKeys[1..] : [];
}

/// <summary>What the calls on one snapshot share.</summary>
internal interface IRunnerContext
{
    GrainClasses Classes { get; }

    ProtocolOptions Options { get; }

    GrainSettings Settings { get; }

    CallFeature[] Features { get; }

    /// <summary>Is told of the failures that no client sees.</summary>
    IGrainServiceObserver? Observer { get; }

    DecodedStateCache DecodedStates { get; }

    /// <summary>The open snapshot, with the writes of the calls so far.</summary>
    ServiceState State { get; }

    /// <inheritdoc cref="OrderedStore.Deleter"/>
    void SetDeleter(string? member);

    /// <exception cref="ResultTooLargeException">The result and the reserved bytes do not fit into a reply.</exception>
    OperationResult Done(ReadOnlyMemory<byte> result, int reservedBytes = 0);

    bool IsReadOnly(GrainCall call);
}
