using System.Collections.Immutable;
using OrleansPbft.Client;
using OrleansPbft.Core;
using OrleansPbft.Cryptography;
using OrleansPbft.Faults;
using OrleansPbft.Services;

namespace OrleansPbft.Silo;

/// <summary>
/// One epoch of the cluster that this process takes part in: its members and options, the keys of this process's replicas,
/// and what opens envelopes. <see cref="CurrentEpoch"/> has the current one.
/// </summary>
internal sealed class PbftCluster
{
    private readonly ClientAccess _access;
    private readonly EnvelopeVerifier?[] _verifiers;
    private readonly ImmutableArray<KeyPair?> _keys; // null for the replicas that this process does not run

    // All who ever were members, in the order in which they joined. The place of each is the key of its grains.
    private readonly ImmutableArray<string> _everybody;

    private PbftCluster(
        ClusterInfo info,
        ClusterFile? file,
        ImmutableArray<ReplicaId> hosted,
        ImmutableArray<KeyPair?> keys,
        ProtocolOptions options,
        bool isOneOrleansCluster
    )
    {
        (Info, File, Hosted, _keys, Options) = (info, file, hosted, keys, options);
        Callable = isOneOrleansCluster ? [.. Membership.Cluster.All] : Hosted;
        Elsewhere = [.. Callable.Except(Hosted)];
        _everybody = [.. file?.ValuesOf(Setting.Members).SelectMany(static one => one.Split(',')).Distinct() ?? []];
        _access = Configuration is { Access: AccessMode.Listed }
            ? ClientAccess.Listed(Configuration.Clients.Select(static client => client.Key.ClientId))
            : ClientAccess.Open;
        _verifiers = new EnvelopeVerifier?[keys.Length];
        Signatures = new(new SignatureCache());
        Verifier = new(Membership, options, Signatures, _access);
    }

    /// <summary>What clients must know of this epoch.</summary>
    public ClusterInfo Info { get; }

    /// <summary>The cluster's history up to this epoch; null for a local cluster, which has no epochs.</summary>
    public ClusterFile? File { get; }

    /// <summary>The configuration of this epoch; null for a local cluster.</summary>
    public ClusterConfiguration? Configuration => Info.Configuration;

    /// <summary>The id of the cluster, which is the same in all epochs.</summary>
    public ClusterId Id => Membership.ClusterId;

    /// <summary>The public keys of all replicas.</summary>
    public Membership Membership => Info.Membership;

    /// <summary>n, f, and the limits of the protocol.</summary>
    public ProtocolOptions Options { get; }

    /// <summary>The names of all replicated services, with commas.</summary>
    public string Service => Info.Service;

    /// <summary>The clients that alone may give clients names and roles, in ascending order. Empty if nobody can have roles.</summary>
    public ImmutableArray<ClientId> RoleAuthority { get; private init; }

    /// <summary>
    /// The replicas of this process, in the order of their ids: all in shape S1, and one in S2 and S3. None if its
    /// organisation is no member in this epoch.
    /// </summary>
    public ImmutableArray<ReplicaId> Hosted { get; }

    /// <summary>Why this process runs no replica in this epoch, and what to do; null if it runs one.</summary>
    public string? Inactive { get; private init; }

    /// <summary>True if all replicas are in this process, and there are no epochs.</summary>
    public bool IsLocal => File is null;

    /// <summary>
    /// The replicas whose grains this process can call, in the order of their ids: all of them in S1 and S2, and its
    /// own in S3.
    /// </summary>
    public ImmutableArray<ReplicaId> Callable { get; }

    /// <summary>The replicas on other silos of the same Orleans cluster. There are none in S1 and S3.</summary>
    public ImmutableArray<ReplicaId> Elsewhere { get; }

    /// <summary>Verifies each signature once for the whole process.</summary>
    public SignatureVerifier Signatures { get; }

    /// <summary>Verifies signed envelopes of this epoch. It has no session keys, so it cannot check MACs.</summary>
    public EnvelopeVerifier Verifier { get; }

    /// <summary>Makes a cluster of shape S1.</summary>
    /// <param name="options">n, and the limits. The parameters among them are part of the cluster's id.</param>
    /// <param name="service">The service's name, which is part of the cluster's id.</param>
    /// <param name="roleAuthority">The clients that may give names and roles. Part of the cluster's id.</param>
    /// <param name="keys">The same keys at every start make it the same cluster. By default they are new.</param>
    public static PbftCluster CreateLocal(
        ProtocolOptions options,
        string service,
        ImmutableArray<ClientId> roleAuthority,
        ImmutableArray<KeyPair>? keys = null
    )
    {
        service = ILedger.AddTo(service, options);
        var all = keys ?? [.. options.Cluster.All.ToIndexes().Select(static _ => KeyPair.Create())];
        var membership = new Membership(
            [.. all.Select(static key => key.PublicKey)],
            ClusterParameters.DigestOf(service, options, roleAuthority.AsSpan())
        );
        return new(
            new(membership, options, service),
            file: null,
            [.. options.Cluster.All],
            [.. all],
            options,
            isOneOrleansCluster: true
        )
        {
            RoleAuthority = roleAuthority,
        };
    }

    /// <summary>Takes part for one member: in an Orleans cluster (shape S2), or in a federation (S3).</summary>
    /// <param name="file">The cluster, up to this epoch.</param>
    /// <param name="member">The member's name.</param>
    /// <param name="own">The silo's own options. The agreed ones replace those of the same names.</param>
    /// <param name="isOneOrleansCluster">True if the other members' silos are in the same Orleans cluster as this one.</param>
    /// <param name="votingKey">The key of its replica, which the caller disposes; null if none runs.</param>
    /// <param name="inactive">Why none runs; null if one does.</param>
    /// <param name="proposed">A configuration to try in place of the file's. Nothing may run with the result then.</param>
    public static PbftCluster CreateMember(
        ClusterFile file,
        string member,
        ProtocolOptions own,
        bool isOneOrleansCluster,
        KeyPair? votingKey,
        string? inactive,
        ClusterConfiguration? proposed = null
    )
    {
        var configuration = proposed ?? file.Current;
        var self = configuration.ReplicaOf(member);
        return new(
            proposed is null ? new(file) : new(proposed),
            file,
            self is { } id ? [id] : [],
            [.. configuration.Members.Select(one => one.Name == member ? votingKey : null)],
            ClusterParameters.Merge(own, configuration.Options) with
            {
                Start = file.Start,
            },
            isOneOrleansCluster
        )
        {
            RoleAuthority = configuration.RoleAuthority,
            Inactive = inactive,
        };
    }

    /// <summary>True if a service of this name is among those that are replicated.</summary>
    public bool Replicates(string service) => Info.Services.Contains(service);

    /// <summary>The name of a replica's member; null in a local cluster.</summary>
    public string? NameOf(ReplicaId replica) => Configuration?.Members[replica.Index].Name;

    /// <summary>The key of a replica's grains. It stays with its member, also when an epoch gives the replica another id.</summary>
    public long GrainKeyOf(ReplicaId replica) => NameOf(replica) is { } name ? _everybody.IndexOf(name) : replica.Index;

    /// <summary>The replica whose grains have this key; null if it is none of this epoch.</summary>
    public ReplicaId? ReplicaOf(long grainKey) =>
        Configuration is null ? (grainKey >= 0 && grainKey < _keys.Length ? new((int)grainKey) : null)
        : grainKey >= 0 && grainKey < _everybody.Length ? Configuration.ReplicaOf(_everybody[(int)grainKey])
        : null;

    /// <summary>
    /// Makes the replicated list of clients for the only replica of this process, and lets in whoever is on it.
    /// </summary>
    internal ClientRegister CreateRegister()
    {
        var register = new ClientRegister(
            Configuration!.Clients.Select(static client => (client.Key.ClientId, client.Name))
        );
        _access.Follow(register);
        return register;
    }

    /// <summary>Makes what signs the messages of a replica of this process.</summary>
    internal ReplicaSigner SignerOf(ReplicaId replica) => new(Membership.Id, replica, KeyOf(replica));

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
            ? SessionKeys.OfReplica(Membership.Id, Membership.Cluster.Replicas, replica, KeyOf(replica), options, time)
            : null;

    /// <summary>Makes what signs false messages when a replica of this process is made faulty.</summary>
    internal FaultSigner FaultSignerOf(ReplicaId replica) => new(Membership.Id, replica, KeyOf(replica));

    /// <summary>The voting key of a replica that this process runs.</summary>
    internal KeyPair KeyOf(ReplicaId replica) =>
        _keys[replica.Index]
        ?? throw new InvalidOperationException($"{replica} does not run in this process, so its key is not here.");
}
