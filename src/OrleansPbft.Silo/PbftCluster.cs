using System.Collections.Immutable;
using OrleansPbft.Core;
using OrleansPbft.Cryptography;
using OrleansPbft.Faults;
using OrleansPbft.Services;

namespace OrleansPbft.Silo;

/// <summary>
/// The cluster that this process takes part in: its members and options, the keys of this process's replicas, and what
/// opens envelopes.
/// </summary>
internal sealed class PbftCluster
{
    private readonly ClientAccess _access;
    private readonly ImmutableArray<ListedClient> _clients; // with which the replicated list begins
    private readonly EnvelopeVerifier?[] _verifiers;
    private readonly ImmutableArray<KeyPair?> _keys; // null for the replicas of other processes

    private PbftCluster(
        Membership membership,
        ImmutableArray<KeyPair?> keys,
        ProtocolOptions options,
        string service,
        ImmutableArray<ListedClient> clients,
        ImmutableArray<ClientId> roleAuthority,
        bool isOneOrleansCluster
    )
    {
        RoleAuthority = roleAuthority;
        _clients = clients;
        _keys = keys;
        Options = options;
        Service = IClientList.AddTo(service, !clients.IsEmpty);
        Membership = membership;
        Hosted =
        [
            .. membership.Cluster.All.ToIndexes().Where(i => keys[i] is not null).Select(static i => new ReplicaId(i)),
        ];
        Callable = isOneOrleansCluster ? [.. membership.Cluster.All] : Hosted;
        Elsewhere = [.. Callable.Except(Hosted)];
        _access = clients.IsEmpty
            ? ClientAccess.Open
            : ClientAccess.Listed(clients.Select(static client => client.Key.ClientId));
        _verifiers = new EnvelopeVerifier?[keys.Length];
        Signatures = new(new SignatureCache());
        Verifier = new(Membership, options, Signatures, _access);
    }

    /// <summary>The id of the cluster.</summary>
    public ClusterId Id => Membership.Id;

    /// <summary>The public keys of all replicas.</summary>
    public Membership Membership { get; }

    /// <summary>n, f, and the limits of the protocol.</summary>
    public ProtocolOptions Options { get; }

    /// <summary>The name of the replicated service, as <c>Pbft:Service</c> gives it.</summary>
    public string Service { get; }

    /// <summary>True if a service of this name is among those that are replicated.</summary>
    public bool Replicates(string service) => Service.Split(',').Contains(service);

    /// <summary>
    /// The clients that alone may give clients names and roles, in ascending order. It is part of the cluster's id.
    /// Empty if nobody can have roles.
    /// </summary>
    internal ImmutableArray<ClientId> RoleAuthority { get; }

    /// <summary>
    /// The replicas of this process, in the order of their ids. These are all replicas in shape S1, and one in S2 and
    /// S3.
    /// </summary>
    public ImmutableArray<ReplicaId> Hosted { get; }

    /// <summary>True if all replicas are in this process.</summary>
    public bool IsLocal => Hosted.Length == Options.Cluster.Replicas;

    /// <summary>
    /// The replicas whose grains this process can call, in the order of their ids: all of them in S1 and S2, and its
    /// own in S3.
    /// </summary>
    public ImmutableArray<ReplicaId> Callable { get; }

    /// <summary>The replicas on other silos of the same Orleans cluster. There are none in S1 and S3.</summary>
    public ImmutableArray<ReplicaId> Elsewhere { get; }

    /// <summary>Verifies each signature once for the whole process.</summary>
    public SignatureVerifier Signatures { get; }

    /// <summary>Verifies signed envelopes of this cluster. It has no session keys, so it cannot check MACs.</summary>
    public EnvelopeVerifier Verifier { get; }

    /// <summary>
    /// Makes a cluster of shape S1 with new keys for all replicas. It keeps no state, so each start makes a new
    /// cluster.
    /// </summary>
    /// <param name="options">n, and the limits. The parameters among them are part of the cluster's id.</param>
    /// <param name="service">The service's name, which is part of the cluster's id.</param>
    /// <param name="roleAuthority">The clients that may give names and roles. Part of the cluster's id.</param>
    internal static PbftCluster CreateLocal(
        ProtocolOptions options,
        string service,
        ImmutableArray<ClientId> roleAuthority
    ) =>
        CreateLocal(
            options,
            service,
            roleAuthority,
            [.. options.Cluster.All.ToIndexes().Select(static _ => KeyPair.Create())]
        );

    /// <summary>
    /// Makes a cluster of shape S1 that keeps its state. The same keys at every start make it the same cluster.
    /// </summary>
    internal static PbftCluster CreateLocal(
        ProtocolOptions options,
        string service,
        ImmutableArray<ClientId> roleAuthority,
        ImmutableArray<KeyPair> keys
    )
    {
        var membership = new Membership(
            [.. keys.Select(static key => key.PublicKey)],
            ClusterParameters.DigestOf(service, options, roleAuthority: roleAuthority.AsSpan())
        );
        return new(membership, [.. keys], options, service, [], roleAuthority, isOneOrleansCluster: true);
    }

    /// <summary>Takes part with one replica: in an Orleans cluster (shape S2), or in a federation (S3).</summary>
    /// <param name="membership">The public keys of all replicas.</param>
    /// <param name="keys">The key of this process's replica. The caller disposes it.</param>
    /// <param name="options">n, and the limits. The parameters among them are part of the cluster's id.</param>
    /// <param name="service">The service's name, which is part of the cluster's id.</param>
    /// <param name="clients">
    /// The clients with which the replicated list begins, as in the cluster file. None if all are served.
    /// </param>
    /// <param name="isOneOrleansCluster">
    /// True if the silos of the other replicas are in the same Orleans cluster as this one.
    /// </param>
    /// <param name="roleAuthority">The clients that may give names and roles, as in the cluster file.</param>
    /// <exception cref="ArgumentException">
    /// The key belongs to no replica, or the cluster has other options, another service or another role authority.
    /// </exception>
    public static PbftCluster CreateMember(
        Membership membership,
        KeyPair keys,
        ProtocolOptions options,
        string service,
        ImmutableArray<ListedClient> clients,
        bool isOneOrleansCluster = false,
        ImmutableArray<ClientId> roleAuthority = default
    )
    {
        ArgumentNullException.ThrowIfNull(membership);
        ArgumentNullException.ThrowIfNull(keys);
        if (!membership.TryFind(keys.PublicKey, out var self))
            throw new ArgumentException("The key belongs to no replica of the cluster.", nameof(keys));
        if (
            membership.Parameters
            != ClusterParameters.DigestOf(service, options, clients.AsSpan(), roleAuthority.AsSpan())
        )
        {
            throw new ArgumentException("The cluster has another service or other options.", nameof(options));
        }

        var all = new KeyPair?[membership.Cluster.Replicas];
        all[self.Index] = keys;
        return new(
            membership,
            [.. all],
            options,
            service,
            clients,
            roleAuthority.IsDefault ? [] : roleAuthority,
            isOneOrleansCluster
        );
    }

    /// <summary>True if a replica runs in this process.</summary>
    public bool Hosts(ReplicaId replica) => Membership.Cluster.Contains(replica) && _keys[replica.Index] is not null;

    /// <summary>
    /// Makes the replicated list of clients for the only replica of this process, and lets in whoever is on it.
    /// </summary>
    internal ClientRegister CreateRegister()
    {
        var register = new ClientRegister(_clients.Select(static client => (client.Key.ClientId, client.Name)));
        _access.Follow(register);
        return register;
    }

    /// <summary>Makes what signs the messages of a replica of this process.</summary>
    internal ReplicaSigner SignerOf(ReplicaId replica) => new(Id, replica, KeyOf(replica));

    /// <summary>
    /// Gets what verifies the envelopes for one replica of this process. Once the replica has started, this also checks
    /// MACs.
    /// </summary>
    public EnvelopeVerifier VerifierOf(ReplicaId replica) => _verifiers[replica.Index] ?? Verifier;

    /// <summary>Makes what verifies the envelopes for a replica of this process.</summary>
    internal EnvelopeVerifier CreateVerifier(ReplicaId replica, SessionKeys? sessions) =>
        _verifiers[replica.Index] = sessions is null
            ? Verifier
            : new(Membership, Options, Signatures, _access, sessions);

    /// <summary>Makes the session keys of a replica of this process; null if everything is signed.</summary>
    internal SessionKeys? CreateSessions(ReplicaId replica, SessionKeyOptions options, TimeProvider time) =>
        Options.Authentication == AuthenticationMode.Macs
            ? SessionKeys.OfReplica(Id, Membership.Cluster.Replicas, replica, KeyOf(replica), options, time)
            : null;

    /// <summary>Makes what signs false messages when a replica of this process is made faulty.</summary>
    internal FaultSigner FaultSignerOf(ReplicaId replica) => new(Id, replica, KeyOf(replica));

    private KeyPair KeyOf(ReplicaId replica) =>
        _keys[replica.Index]
        ?? throw new InvalidOperationException($"{replica} runs in another process, so its key is not here.");
}
