using System.Buffers.Binary;
using System.Collections.Immutable;
using OrleansPbft.Core;
using OrleansPbft.Node;
using OrleansPbft.Security;

namespace OrleansPbft.Simulator.Network;

/// <summary>
/// Uses real signatures. Every node authenticates with its own key, and verifies envelopes as a silo does.
/// </summary>
internal class SignedWire : SimulatedWire
{
    private const int FirstClientSecret = 1000;

    private readonly ImmutableArray<KeyPair> _keys;
    private readonly ImmutableArray<ReplicaSigner> _signers;
    private readonly Dictionary<int, (KeyPair Key, ClientSigner Signer)> _clients = [];
    private readonly EnvelopeVerifier _verifier;

    public SignedWire(ProtocolOptions options)
    {
        Options = options;
        Limits = new(options);
        _keys = [.. Enumerable.Range(1, options.Cluster.Replicas).Select(KeyOf)];
        Membership = new Membership([.. _keys.Select(static key => key.PublicKey)]);
        Cluster = Membership.Id;
        _signers = [.. _keys.Select((key, i) => new ReplicaSigner(Cluster, new(i), key))];
        _verifier = new(Membership, options, new(new()));
    }

    public override ClusterId Cluster { get; }

    public override WireLimits Limits { get; }

    protected ProtocolOptions Options { get; }

    protected Membership Membership { get; }

    public override ClientId ClientOf(int client) => Client(client).Client;

    public override byte[] Sign(in Vote vote) => _signers[vote.Sender.Index].Sign(vote);

    public override byte[] Sign(IPeerMessage message) => _signers[message.Sender.Index].Sign(message);

    public override byte[][] Sign(ReadOnlySpan<Reply> replies) =>
        replies.IsEmpty ? [] : _signers[replies[0].Sender.Index].SignReplies(replies);

    public override byte[][] Sign(ReadOnlySpan<ReadReply> replies) =>
        replies.IsEmpty ? [] : _signers[replies[0].Sender.Index].SignReplies([], replies);

    public override Read SignRead(int client, long number, ReadOnlySpan<ReadOnlyMemory<byte>> operations) =>
        Client(client).SignRead(number, operations);

    public override Request SignRequest(
        int client,
        SessionId session,
        long number,
        ReadOnlySpan<ReadOnlyMemory<byte>> operations
    ) => Client(client).SignRequest(session, number, operations);

    public override byte[] Forge(ReplicaId forger, in Vote vote) =>
        new ReplicaSigner(Cluster, vote.Sender, _keys[forger.Index]).Sign(vote);

    public override byte[] Forge(ReplicaId forger, Reply reply) =>
        new ReplicaSigner(Cluster, reply.Sender, _keys[forger.Index]).SignReplies([reply])[0];

    public override RejectReason TryVerify(ReadOnlyMemory<byte> envelope, out Input input) =>
        _verifier.TryVerify(envelope, out input);

    public override ReplicaWire Boot(ReplicaId replica, TimeProvider time, IEnvelopeSink sink) =>
        new(this, new OutgoingEnvelopes(SignerOf(replica), Options.Cluster, sessions: null, sink));

    public override void Dispose()
    {
        Dispose(true);
        GC.SuppressFinalize(this);
    }

    protected virtual void Dispose(bool disposing)
    {
        foreach (var key in _keys)
            key.Dispose();
        foreach (var (key, _) in _clients.Values)
            key.Dispose();
    }

    protected ReplicaSigner SignerOf(ReplicaId replica) => _signers[replica.Index];

    protected KeyPair KeyOf(ReplicaId replica) => _keys[replica.Index];

    /// <summary>Makes the signer of a client.</summary>
    protected virtual ClientSigner MakeSigner(int client, KeyPair key) => new(Cluster, key, Limits);

    protected ClientSigner Client(int client)
    {
        if (_clients.TryGetValue(client, out var known))
            return known.Signer;
        var key = KeyOf(FirstClientSecret + client);
        var signer = MakeSigner(client, key);
        _clients.Add(client, (key, signer));
        return signer;
    }

    private static KeyPair KeyOf(int secret)
    {
        var bytes = new byte[KeyPair.SecretBytes];
        BinaryPrimitives.WriteInt32BigEndian(bytes.AsSpan(KeyPair.SecretBytes - sizeof(int)), secret);
        return KeyPair.FromSecret(bytes);
    }
}
