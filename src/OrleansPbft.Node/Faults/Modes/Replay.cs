namespace OrleansPbft.Node;

/// <summary>
/// <see cref="FaultMode.Replay"/>: keeps a sample of the envelopes that the replica sends and receives, and resends
/// them at random.
/// </summary>
internal sealed class Replay(BehaviourContext context) : Behaviour(context)
{
    private const int MaxOld = 256;
    private const int MaxOldBytes = 64 << 10; // so at most 16 MiB in total

    private readonly List<ReadOnlyMemory<byte>> _old = [];
    private readonly List<ClientEnvelope> _oldReplies = [];

    public override void OnReceived(ReadOnlyMemory<byte> envelope) => Remember(_old, envelope, envelope.Length);

    protected override void Distort(ReplicaSet to, in Effect effect, ICollection<PeerEnvelope> envelopes)
    {
        var honest = Context.Signer.Sign(effect);
        Remember(_old, honest, honest.Length);
        foreach (var peer in to)
        {
            Post(peer, honest, envelopes);
            if (_old.Count == 0 || !Context.Random.Chance(SomePerMille))
                continue;
            Act();
            Post(peer, _old[Context.Random.Between(0, _old.Count - 1)], envelopes);
        }
    }

    protected override void AddReplies(ReadOnlySpan<Reply> sent, ICollection<ClientEnvelope> envelopes)
    {
        if (_oldReplies.Count > 0 && Context.Random.Chance(SomePerMille))
        {
            Act();
            envelopes.Add(_oldReplies[Context.Random.Between(0, _oldReplies.Count - 1)]);
        }

        foreach (var reply in envelopes.ToArray())
            Remember(_oldReplies, reply, reply.Bytes.Length);
    }

    private void Remember<T>(List<T> old, T envelope, int bytes)
    {
        if (bytes > MaxOldBytes)
            return;
        if (old.Count < MaxOld)
            old.Add(envelope);
        else if (Context.Random.Chance(100))
            old[Context.Random.Between(0, MaxOld - 1)] = envelope;
    }
}
