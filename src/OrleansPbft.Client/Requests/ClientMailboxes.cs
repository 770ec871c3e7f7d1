namespace OrleansPbft.Client;

/// <summary>
/// The mailboxes of one connection. Clients with the same key share a <see cref="ClientMailbox"/> and its MAC keys.
/// Thread-safe.
/// </summary>
internal sealed class ClientMailboxes(
    ClusterInfo cluster,
    IClientTransport transport,
    SignatureVerifier verifier,
    TimeProvider? time
) : IEnvelopeSink
{
    private readonly Lock _gate = new();
    private readonly Dictionary<PublicKey, (ClientMailbox Mailbox, int Users)> _byKey = []; // guarded by _gate

    /// <summary>Gets or creates the mailbox of a key, and increments its reference count.</summary>
    /// <param name="usesMacs">False if a new mailbox shall not exchange MAC keys with the replicas.</param>
    public ClientMailbox Rent(KeyPair keyPair, bool usesMacs = true)
    {
        lock (_gate)
        {
            if (!_byKey.TryGetValue(keyPair.PublicKey, out var shared))
                shared.Mailbox = new(cluster, keyPair, transport, verifier, CreateSessions(keyPair, usesMacs));
            _byKey[keyPair.PublicKey] = (shared.Mailbox, shared.Users + 1);
            return shared.Mailbox;
        }
    }

    /// <summary>Decrements the reference count of a key's mailbox, and disposes of the mailbox at zero.</summary>
    public void Return(KeyPair keyPair)
    {
        lock (_gate)
        {
            if (!_byKey.TryGetValue(keyPair.PublicKey, out var shared))
                return;
            if (shared.Users > 1)
            {
                _byKey[keyPair.PublicKey] = (shared.Mailbox, shared.Users - 1);
                return;
            }

            _byKey.Remove(keyPair.PublicKey);
            shared.Mailbox.Dispose();
        }
    }

    public void ToReplica(ReplicaId to, ReadOnlyMemory<byte> envelope, ActivityContext trace) =>
        transport.Send(ReplicaSet.Empty.With(to), envelope, trace);

    public void ToClient(ClientId to, ReadOnlyMemory<byte> envelope)
    {
        // Clients send nothing to clients.
    }

    private SessionKeys CreateSessions(KeyPair keyPair, bool usesMacs)
    {
        var sessions = SessionKeys.OfClient(cluster.Membership.Id, cluster.Size.Replicas, keyPair, time: time);
        if (usesMacs)
            sessions.Attach(this);
        return sessions;
    }
}
