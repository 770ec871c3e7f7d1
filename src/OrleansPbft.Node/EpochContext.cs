namespace OrleansPbft.Node;

/// <summary>
/// What this process knows about one epoch: the members, the options, the keys of this process's replicas, and the
/// verifiers of messages.
/// </summary>
internal sealed class EpochContext : IReplicaEpoch
{
    private readonly ClientAccess _access;
    private readonly EnvelopeVerifier?[] _verifiers;
    private readonly ImmutableArray<KeyPair?> _keys; // null for the replicas that this process does not run

    // The names of all present and former members, in the order in which they joined. A member's index in this list is
    // the key of its grains.
    private readonly ImmutableArray<string> _allMembersEver;

    private EpochContext(
        ClusterInfo info,
        ClusterFile? file,
        ImmutableArray<ReplicaId> hosted,
        ImmutableArray<KeyPair?> keys,
        ProtocolOptions options,
        SignatureVerifier? signatures = null
    )
    {
        Info = info;
        File = file;
        Hosted = hosted;
        _keys = keys;
        Options = options;
        _allMembersEver =
        [
            .. file?.ValuesOf(Setting.Members).SelectMany(static members => members.Split(',')).Distinct() ?? [],
        ];
        _access = Configuration is { Access: AccessMode.Listed }
            ? ClientAccess.Listed(Configuration.PermanentClients.Select(static permanent => permanent.Client))
            : ClientAccess.Open;
        _verifiers = new EnvelopeVerifier?[keys.Length];
        Signatures = signatures ?? new(new SignatureCache());
        Verifier = new(Membership, options, Signatures, _access);
    }

    /// <summary>The description of this epoch that clients need: membership, options and services.</summary>
    public ClusterInfo Info { get; }

    /// <summary>The certified configurations of all epochs up to this epoch. Null for a local cluster, which has no epochs.</summary>
    public ClusterFile? File { get; }

    /// <summary>The configuration of this epoch; null for a local cluster.</summary>
    public ClusterConfiguration? Configuration => Info.Configuration;

    /// <summary>The id of the cluster, which is the same in all epochs.</summary>
    public ClusterId Id => Membership.ClusterId;

    ClusterId IReplicaEpoch.EpochId => Membership.Id;

    bool IReplicaEpoch.IsMember => Configuration is not null;

    bool IReplicaEpoch.AwaitsProgram => Configuration is { Program.IsEmpty: true };

    /// <summary>The public keys of all replicas.</summary>
    public Membership Membership => Info.Membership;

    /// <summary>n, f, and the limits of the protocol.</summary>
    public ProtocolOptions Options { get; }

    /// <summary>The names of all replicated services, separated by commas.</summary>
    public string Service => Info.Service;

    /// <summary>The only clients that may assign names and roles to clients. Empty if roles are not used.</summary>
    public RoleAuthorityList RoleAuthority { get; private init; } = [];

    /// <summary>
    /// The replicas that this process hosts, in the order of their ids. A local cluster hosts all replicas, and any
    /// other silo hosts one. Empty if this silo's organisation is not a member in this epoch.
    /// </summary>
    public ImmutableArray<ReplicaId> Hosted { get; }

    /// <summary>The backup from which a local cluster was restored; null for any other cluster.</summary>
    public LocalOrigin? Origin { get; private init; }

    /// <inheritdoc cref="RehearsedCluster.Members"/>
    public string[]? RehearsedMembers => Origin?.Rehearsal?.Members;

    /// <summary>The key of a restored silo, and then those of its predecessors. Empty in any other cluster.</summary>
    public ClientId[] SiloKeys =>
        [.. (Origin?.SiloKeys ?? []).Select(static key => ClientId.TryParse(key, out var id) ? id : default)];

    /// <summary>Why this process runs no replica in this epoch, and what to do; null if it runs one.</summary>
    public string? Inactive { get; private init; }

    /// <summary>Verifies each signature once for the whole process.</summary>
    public SignatureVerifier Signatures { get; }

    /// <summary>Verifies the signed messages of this epoch. This verifier has no MAC keys, so it cannot check MACs.</summary>
    public EnvelopeVerifier Verifier { get; }

    /// <summary>Creates a cluster without epochs, whose replicas are all in this process.</summary>
    public static EpochContext CreateLocal(
        ProtocolOptions options,
        string service,
        ImmutableArray<KeyPair> keys,
        RoleAuthorityList roleAuthority,
        LocalOrigin? origin = null
    )
    {
        var membership = new Membership(
            [.. keys.Select(static key => key.PublicKey)],
            AgreedParameters.DigestOf(service, options, roleAuthority)
        );
        if (origin is not null)
            options = options with { Start = origin.StartOf(options, membership.Id) };
        var info = new ClusterInfo(membership, options, service)
        {
            RecoveredFrom = origin is { Rehearsal: null } ? origin.From : null,
            IsRehearsal = origin?.Rehearsal is not null,
        };
        return new(info, file: null, [.. options.Cluster.All], [.. keys], options)
        {
            Origin = origin,
            RoleAuthority = roleAuthority,
        };
    }

    /// <summary>Creates the context for a silo that hosts only the replica of <paramref name="member"/>.</summary>
    /// <param name="own">The silo's own options. The cluster's agreed options override them.</param>
    /// <param name="votingKey">The key of the member's replica; null if no replica runs. The caller disposes of the key.</param>
    /// <param name="inactive">Why the member runs no replica; null if it runs a replica.</param>
    /// <param name="proposed">
    /// A proposed configuration to use in place of the file's current configuration. The result is then only for a dry
    /// run, and must not be used to run a replica.
    /// </param>
    /// <param name="signatures">A verifier whose cache the members of a simulation share; null to create a new verifier.</param>
    public static EpochContext CreateMember(
        ClusterFile file,
        string member,
        ProtocolOptions own,
        KeyPair? votingKey,
        string? inactive,
        ClusterConfiguration? proposed = null,
        SignatureVerifier? signatures = null
    )
    {
        var configuration = proposed ?? file.Current;
        var self = configuration.ReplicaOf(member);
        return new(
            proposed is null ? new(file) : new(proposed),
            file,
            self is { } id ? [id] : [],
            [.. configuration.Members.Select(listed => listed.Name == member ? votingKey : null)],
            AgreedParameters.Merge(own, configuration.Options) with
            {
                Start = file.Start,
            },
            signatures
        )
        {
            RoleAuthority = configuration.RoleAuthority,
            Inactive = inactive,
        };
    }

    /// <summary>Returns true if the cluster replicates a service of this name.</summary>
    public bool Replicates(string service) => Info.Services.Contains(service);

    /// <summary>
    /// The answer to <c>GET /v1/epochs</c>: a page of the certificates that prove each change of epoch. A local cluster
    /// has none.
    /// </summary>
    public byte[] EncodeEpochs(long from) => EpochCertificate.EncodePage(File?.PageFrom(from) ?? []);

    /// <summary>The name of a replica's member; null in a local cluster.</summary>
    public string? NameOf(ReplicaId replica) => Configuration?.Members[replica.Index].Name;

    /// <summary>
    /// Returns the key of a replica's grains. A member keeps its grain key even if a later epoch gives its replica
    /// another id.
    /// </summary>
    public long GrainKeyOf(ReplicaId replica) =>
        NameOf(replica) is { } name ? _allMembersEver.IndexOf(name) : replica.Index;

    /// <summary>Returns the replica whose grains have this key; null if this epoch has no such replica.</summary>
    public ReplicaId? ReplicaOf(long grainKey)
    {
        if (Configuration is null)
            return grainKey >= 0 && grainKey < _keys.Length ? new((int)grainKey) : null;
        return grainKey >= 0 && grainKey < _allMembersEver.Length
            ? Configuration.ReplicaOf(_allMembersEver[(int)grainKey])
            : null;
    }

    /// <summary>
    /// Creates the replicated list of clients for this process's only replica, and makes the verifiers admit the
    /// clients on that list.
    /// </summary>
    internal ClientRegister CreateRegister()
    {
        var register = new ClientRegister(Configuration!.PermanentClients);
        _access.Follow(register);
        return register;
    }

    internal ReplicaSigner SignerOf(ReplicaId replica) =>
        new(Membership.Id, replica, KeyOf(replica), Signatures.Signatures);

    /// <summary>The verifier of a replica of this process. It checks MACs once the replica has started.</summary>
    public EnvelopeVerifier VerifierOf(ReplicaId replica) => _verifiers[replica.Index] ?? Verifier;

    ReplicaWire IReplicaEpoch.Connect(ReplicaId replica, IEnvelopeSink network, ReplicaResources resources)
    {
        var (key, time) = (KeyOf(replica), resources.Clock.Time);
        var sessions = SessionKeys.OfReplica(
            Membership.Id,
            Membership.Cluster.Replicas,
            replica,
            key,
            resources.SessionKeys,
            time
        );
        sessions.Attach(network);
        var verifier = new EnvelopeVerifier(Membership, Options, Signatures, _access, sessions)
        {
            VerifiesInParallel = resources.VerifiesInParallel,
        };
        _verifiers[replica.Index] = verifier;
        return new(verifier, new OutgoingEnvelopes(SignerOf(replica), Options.Cluster, sessions, network), sessions)
        {
            Faults = resources.AllowsFaults ? new(replica, network, time) : null,
            VotingKey = key,
        };
    }

    /// <summary>The key with which a replica of this process signs its protocol messages.</summary>
    internal KeyPair KeyOf(ReplicaId replica) =>
        _keys[replica.Index]
        ?? throw new InvalidOperationException($"{replica} does not run in this process, so its key is not here.");
}
