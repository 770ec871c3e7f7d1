using System.Collections.Immutable;
using OrleansPbft.Core;
using OrleansPbft.Node;

namespace OrleansPbft.Simulator.Cluster;

/// <summary>
/// As the primary, sends some peers its batches with an invented timestamp, which grows by a microsecond for each
/// sequence number. Its VIEW-CHANGEs claim that these batches prepared, to get them re-proposed with the support of as
/// few correct replicas as possible.
/// </summary>
internal sealed class InventTimestamps : Behaviour
{
    private const int ProposalsPerStatus = 4;

    private readonly Dictionary<(View View, SequenceNumber Sequence), PrePrepare> _invented = [];
    private readonly Dictionary<View, ViewChange> _claimed = [];
    private readonly int _logWindow;
    private readonly ReplicaSet _victims;
    private readonly Instant _origin;
    private readonly SequenceNumber _first; // where the invented times begin
    private readonly bool _starvesVictims; // sends victims nothing but lies, to force them into a state transfer

    public InventTimestamps(BehaviourContext context, ProtocolOptions options)
        : base(context)
    {
        var random = context.Random;
        var peers = context.Cluster.All.Without(context.Self);
        var chosen = random.Pick(300, 300, 1000);
        foreach (var peer in peers)
        {
            if (random.Chance(chosen))
                _victims = _victims.With(peer);
        }

        if (_victims.Count == 0)
            _victims = peers;
        _logWindow = options.LogWindow;
        _origin = random.Chance(300)
            ? new(WireLimits.MaxTimestamp - 1_000_000)
            : VirtualTime.Start.Plus(options.MaxTimestampSkew * random.Pick(-100, -1.1, -0.9, 0.9, 1.1, 100));
        _first = new(random.Pick(1, 3, options.CheckpointInterval));
        _starvesVictims = _victims.Count <= context.Cluster.MaxFaulty && random.Chance(500);
    }

    protected override void Distort(ReplicaSet to, in Effect effect, ICollection<PeerEnvelope> envelopes)
    {
        if (!effect.IsVote && effect.Message is ViewChange truth)
        {
            var claim = Context.Signer.Sign(Claim(truth));
            foreach (var peer in to)
                Post(peer, claim, envelopes);
            return;
        }

        var honest = Context.Signer.Sign(effect);
        var lie = Lie(effect);
        foreach (var peer in to)
        {
            if (!_victims.Contains(peer))
                Post(peer, honest, envelopes);
            else if (lie is not null)
                Post(peer, lie, envelopes);
            else if (!_starvesVictims)
                Post(peer, honest, envelopes);
        }

        if (!effect.IsVote && effect.Message is Status status)
            Repeat(status.View, envelopes);
    }

    /// <summary>What the victims get instead of a proposal or a vote. Null if there is no lie for it.</summary>
    private byte[]? Lie(in Effect effect)
    {
        if (effect.IsVote)
        {
            return _invented.TryGetValue((effect.Vote.View, effect.Vote.Sequence), out var votedFor)
                ? Context.Signer.Sign(effect.Vote with { Digest = votedFor.Digest })
                : null;
        }

        if (effect.Message is not PrePrepare truth || truth.Sequence < _first)
            return null;
        if (!_invented.TryGetValue((truth.View, truth.Sequence), out var invented))
        {
            Act();
            var batch = BatchEncoding.Encode(new(_origin.Microseconds + truth.Sequence.Value), truth.Batch.Requests);
            _invented.Add(
                (truth.View, truth.Sequence),
                invented = new(truth.View, truth.Sequence, batch, Context.Self)
            );
        }

        return Context.Signer.Sign(invented);
    }

    /// <summary>Sends the first inventions again, in case a victim has since fetched a state or restarted.</summary>
    private void Repeat(View view, ICollection<PeerEnvelope> envelopes)
    {
        for (var i = 0; i < ProposalsPerStatus && _invented.TryGetValue((view, _first.Plus(i)), out var invented); i++)
        {
            var envelope = Context.Signer.Sign(invented);
            foreach (var peer in _victims)
                Post(peer, envelope, envelopes);
        }
    }

    private ViewChange Claim(ViewChange truth)
    {
        if (_claimed.TryGetValue(truth.View, out var claimed))
            return claimed;
        var (low, high) = (truth.StableCheckpoint, truth.StableCheckpoint.Plus(_logWindow));
        ImmutableArray<LogEntry> entries =
        [
            .. _invented
                .Values.Where(proposal =>
                    proposal.View < truth.View && proposal.Sequence > low && proposal.Sequence <= high
                )
                .OrderBy(static proposal => proposal.Sequence)
                .ThenByDescending(static proposal => proposal.View)
                .DistinctBy(static proposal => proposal.Sequence)
                .Select(static proposal => new LogEntry(proposal.Sequence, proposal.Digest, proposal.View)),
        ];
        return _claimed[truth.View] = entries.IsEmpty
            ? truth
            : new(truth.View, truth.Certificate, entries, entries, truth.Sender);
    }
}
