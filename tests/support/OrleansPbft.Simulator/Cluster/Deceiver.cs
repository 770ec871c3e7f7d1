using System.Collections.Immutable;
using OrleansPbft.Core;
using OrleansPbft.Node;

namespace OrleansPbft.Simulator.Cluster;

/// <summary>A Byzantine replica that is hard to catch. Most of what it says is true, but it chooses whom to
/// tell. Each run draws the tricks that it plays.</summary>
internal sealed class Deceiver : Behaviour
{
    private const int OtherTopics = 100; // above all kinds of messages, so that topics do not collide

    private readonly ProtocolOptions _options;
    private readonly Func<Instant> _now;
    private readonly SimulationReport _report;
    private readonly Dictionary<(View View, SequenceNumber Sequence), PrePrepare> _early = [];
    private readonly ulong _salt;
    private readonly int _favourFor; // for how many sequence numbers or views it favours the same peers
    private readonly bool _favours;
    private readonly bool _takesBack;
    private readonly bool _changesItsPast;
    private readonly bool _proposesEarly;
    private readonly bool _suspects;
    private readonly bool _claimsLaterViews;
    private readonly int _falseStatusPerMille;
    private readonly int _nothingPerMille; // how often it answers a request for chunks with none
    private readonly int _damagedPerMille;
    private NewView? _late; // a NEW-VIEW that it holds back until its earlier proposals have arrived

    public Deceiver(BehaviourContext context, ProtocolOptions options, Func<Instant> now, SimulationReport report)
        : base(context)
    {
        _options = options;
        _now = now;
        _report = report;
        var random = context.Random;
        _salt = random.Next();
        _favourFor = random.Pick(1, 2, 8, int.MaxValue);
        _favours = random.Chance(700);
        _takesBack = random.Chance(400);
        _changesItsPast = random.Chance(700);
        _proposesEarly = random.Chance(500);
        _suspects = random.Chance(400);
        _falseStatusPerMille = random.Pick(0, 300, 1000);
        _nothingPerMille = random.Pick(0, 300, 1000);
        _damagedPerMille = random.Pick(0, 300);
        _claimsLaterViews = random.Chance(400);
    }

    protected override void Distort(ReplicaSet to, in Effect effect, ICollection<PeerEnvelope> envelopes)
    {
        if (effect.IsVote)
        {
            Vote(to, effect.Vote, envelopes);
            return;
        }

        switch (effect.Message)
        {
            case Checkpoint own:
                TellSome(to, own, own.Sequence.Value, Occurrence.CheckpointsToSomeOnly, envelopes);
                if (_takesBack)
                    TakeBack(to, own, envelopes);
                break;
            case Suspect own:
                TellSome(to, own, own.View.Number, Occurrence.SuspectsToSomeOnly, envelopes);
                break;
            case ViewChange own:
                ProposeEarly(to, own.View, own.Prepared.Select(static entry => entry.Sequence), envelopes);
                Tell(to, PastOf(own), envelopes);
                break;
            case NewView own:
                ProposeEarly(
                    to,
                    own.View,
                    Enumerable
                        .Range(1, own.Decision.Reproposals.Length)
                        .Select(i => own.Decision.Start.Sequence.Plus(i)),
                    envelopes
                );
                if (_proposesEarly)
                    _late = DecidedFromItsPast(own);
                else
                    TellSome(to, DecidedFromItsPast(own), own.View.Number, Occurrence.NewViewsToSomeOnly, envelopes);
                break;
            case Chunks own:
                Tell(to, Answer(own), envelopes);
                break;
            case Status own:
                if (_late is not null)
                    TellSome(
                        Context.Cluster.All.Without(Context.Self),
                        _late,
                        _late.View.Number,
                        Occurrence.NewViewsToSomeOnly,
                        envelopes
                    );
                _late = null;
                foreach (var peer in to)
                    Post(peer, Context.Signer.Sign(StatusFor(peer, own)), envelopes);
                if (_suspects)
                    SuspectWithoutCause(to, own.View, envelopes);
                break;
            default:
                base.Distort(to, effect, envelopes);
                break;
        }
    }

    /// <summary>
    /// Returns true if the peer is among those chosen for a topic, such as a kind of message. The choice lasts for
    /// several sequence numbers or views, so that some peers are deceived for a long time.
    /// </summary>
    private bool Favours(ReplicaId peer, int topic, long number) =>
        !_favours
        || new Prng(_salt + ((ulong)peer.Index << 56) + ((ulong)topic << 48) + (ulong)(number / _favourFor)).Chance(
            500
        );

    private void Tell(ReplicaSet to, IPeerMessage message, ICollection<PeerEnvelope> envelopes)
    {
        var envelope = Context.Signer.Sign(message);
        foreach (var peer in to)
            Post(peer, envelope, envelopes);
    }

    private void TellSome(
        ReplicaSet to,
        IPeerMessage message,
        long number,
        Occurrence occurrence,
        ICollection<PeerEnvelope> envelopes
    )
    {
        var told = Favoured(to, (int)message.Kind, number);
        Tell(told, message, envelopes);
        if (told != to)
            Count(occurrence);
    }

    private ReplicaSet Favoured(ReplicaSet of, int topic, long number)
    {
        var favoured = ReplicaSet.Empty;
        foreach (var peer in of)
        {
            if (Favours(peer, topic, number))
                favoured = favoured.With(peer);
        }

        return favoured;
    }

    private void Vote(ReplicaSet to, Vote vote, ICollection<PeerEnvelope> envelopes)
    {
        var told = Favoured(to, (int)vote.Phase, vote.Sequence.Value);
        if (told != to)
            Count(Occurrence.VotesToSomeOnly);
        var envelope = Context.Signer.Sign(vote);
        foreach (var peer in told)
            Post(peer, envelope, envelopes);
    }

    private void TakeBack(ReplicaSet to, Checkpoint own, ICollection<PeerEnvelope> envelopes)
    {
        Count(Occurrence.CheckpointsTakenBack);
        Tell(
            Favoured(to, OtherTopics, own.Sequence.Value),
            own with
            {
                Digest = ValueCorruptor.Of(own.Digest),
            },
            envelopes
        );
    }

    private void SuspectWithoutCause(ReplicaSet to, View view, ICollection<PeerEnvelope> envelopes)
    {
        Count(Occurrence.SuspectsToSomeOnly);
        Tell(
            Favoured(to, OtherTopics + 1, view.Number),
            new Suspect(view, Context.Self) { At = _now(), IsFinal = _claimsLaterViews },
            envelopes
        );
    }

    /// <summary>
    /// Before sending its NEW-VIEW, proposes empty batches at the sequence numbers that the NEW-VIEW will re-propose,
    /// and sends COMMITs for the empty batches.
    /// </summary>
    private void ProposeEarly(
        ReplicaSet to,
        View view,
        IEnumerable<SequenceNumber> chosen,
        ICollection<PeerEnvelope> envelopes
    )
    {
        if (!_proposesEarly || Context.Cluster.PrimaryOf(view) != Context.Self)
            return;
        var deceived = view.Number % 2 == 0 ? to : Favoured(to, OtherTopics + 2, view.Number);
        foreach (var sequence in chosen)
        {
            if (!_early.TryGetValue((view, sequence), out var proposal))
            {
                _early.Add(
                    (view, sequence),
                    proposal = new(view, sequence, BatchEncoding.Encode(_now(), []), Context.Self)
                );
            }

            Count(Occurrence.ProposedBeforeNewView);
            Tell(deceived, proposal, envelopes);
            var commit = Context.Signer.Sign(new Vote(VotePhase.Commit, view, sequence, proposal.Digest, Context.Self));
            foreach (var peer in deceived)
                Post(peer, commit, envelopes);
        }
    }

    /// <summary>
    /// Falsifies the votes or the stable checkpoint in a VIEW-CHANGE. The lie is always the same for a given view.
    /// </summary>
    private ViewChange PastOf(ViewChange truth)
    {
        if (!_changesItsPast)
            return truth;
        var before = new View(truth.View.Number - 1);
        var (stable, occurrence) = (truth.Certificate, Occurrence.PastForgotten);
        ImmutableArray<LogEntry> prepared = [],
            proposed = [];
        switch (new Prng(_salt + (ulong)truth.View.Number).Between(0, 4))
        {
            case 0:
                break; // it claims that it never voted
            case 1:
                occurrence = Occurrence.PastInLaterViews;
                prepared = [.. truth.Prepared.Select(entry => entry with { View = before })];
                proposed = [.. truth.PrePrepared.Select(entry => entry with { View = before })];
                break;
            case 2:
                (stable, occurrence) = (CheckpointCertificate.Genesis, Occurrence.PastWithFalseWindow);
                break;
            case 3 when truth.StableCheckpoint > SequenceNumber.Zero:
                occurrence = Occurrence.PastWithFalseWindow; // it alone has signed its stable checkpoint
                var invented = new Checkpoint(
                    truth.StableCheckpoint.Plus(_options.LogWindow),
                    truth.Certificate.Digest,
                    Context.Self
                );
                stable = new(new(invented.Sequence, invented.Digest), [invented]);
                break;
            default:
                return truth;
        }

        Count(occurrence);
        return new(truth.View, stable, prepared, proposed, truth.Sender);
    }

    /// <summary>As the primary, decides with its own false VIEW-CHANGE, if that gives any decision.</summary>
    private NewView DecidedFromItsPast(NewView truth)
    {
        ImmutableArray<ViewChange> set =
        [
            .. truth.ViewChanges.Select(viewChange =>
                viewChange.Sender == Context.Self ? PastOf(viewChange) : viewChange
            ),
        ];
        return ViewChangeDecision.Decide(Context.Cluster, set) is { } decision
            ? new(truth.View, set, decision, Context.Self)
            : truth;
    }

    private Chunks Answer(Chunks truth)
    {
        if (truth.Items.IsEmpty)
            return truth;
        if (Context.Random.Chance(_nothingPerMille))
        {
            Count(Occurrence.ChunksWithheld);
            return truth with { Items = [] };
        }

        if (!Context.Random.Chance(_damagedPerMille))
            return truth;
        Count(Occurrence.ChunksDamaged);
        return truth with
        {
            Items = [.. truth.Items.Select(static chunk => chunk with { Bytes = ValueCorruptor.Of(chunk.Bytes) })],
        };
    }

    /// <summary>Falsifies the view and the progress in a STATUS.</summary>
    private Status StatusFor(ReplicaId to, Status truth)
    {
        if (!Context.Random.Chance(_falseStatusPerMille))
            return truth;
        var ahead = Context.Random.Pick(0, 1, 4, 1000) * _options.CheckpointInterval;
        var isAhead = _claimsLaterViews && Favours(to, OtherTopics + 3, truth.View.Number);
        if (isAhead)
            Count(Occurrence.LaterViewsClaimed);
        return truth with
        {
            View = new(truth.View.Number + (isAhead ? Context.Random.Pick(1, 2, 1000) : 0)),
            ViewsGivenUp = isAhead ? Context.Random.Pick(0, 1, 1000) : 0,
            IsActive = Context.Random.Chance(500),
            StableCheckpoint = truth.StableCheckpoint.Plus(ahead),
            LastExecuted = truth.LastExecuted.Plus(ahead),
            HighestOpen = truth.HighestOpen.Plus(ahead),
        };
    }

    private void Count(Occurrence occurrence)
    {
        Act();
        _report.Count(occurrence);
    }
}
