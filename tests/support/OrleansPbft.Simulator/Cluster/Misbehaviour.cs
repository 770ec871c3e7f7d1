using OrleansPbft.Core;
using OrleansPbft.Node;

namespace OrleansPbft.Simulator.Cluster;

/// <summary>
/// Makes the behaviour for a kind of fault. It comes from OrleansPbft.Node if that has one, else from the simulator.
/// </summary>
internal static class Misbehaviour
{
    private const double DropRate = 0.3;

    private static readonly TimeSpan MinSlow = TimeSpan.FromMilliseconds(50);
    private static readonly TimeSpan MaxSlow = TimeSpan.FromMilliseconds(500);

    public static Behaviour Of(FaultKind kind, ReplicaId self, SimulatedCluster cluster, Prng random)
    {
        var (wire, report) = (cluster.Wire, cluster.Report);
        var context = new BehaviourContext(self, cluster.Options.Cluster, new WireSigner(wire, self), random);
        // Counts its own occurrences.
        if (kind == FaultKind.Deceive)
            return new Deceiver(context, cluster.Options, () => cluster.Time.Now, report);
        var occurrence = OccurrenceOf(kind);
        context = context with { OnActed = () => report.Count(occurrence) };
        return kind switch
        {
            FaultKind.WrongVotes => new WrongVotes(context),
            FaultKind.WrongCheckpoints => new WrongCheckpoints(context),
            FaultKind.ProposeAsBackup => new ProposeAsBackup(context),
            FaultKind.WrongNewViews => new WrongNewViews(context),
            FaultKind.SpoilRequests => new SpoilRequests(context),
            FaultKind.ReplayRequests => new ReplayRequests(context, cluster.Options.MaxBatchSize),
            FaultKind.InventTimestamps => new InventTimestamps(context, cluster.Options),
            FaultKind.Censor => Behaviour.Of(Fault.Censor(wire.ClientOf(0)), context),
            FaultKind.Slow => Behaviour.Of(
                Fault.Of(FaultMode.Slow),
                context with
                {
                    Timeout = random.Between(MinSlow, MaxSlow),
                }
            ),
            FaultKind.Drop => Behaviour.Of(Fault.Drop(DropRate), context),
            _ => Behaviour.Of(Fault.Of(Enum.Parse<FaultMode>(kind.ToString())), context),
        };
    }

    private static Occurrence OccurrenceOf(FaultKind kind) =>
        kind switch
        {
            FaultKind.Silent => Occurrence.ActedSilent,
            FaultKind.WrongVotes => Occurrence.ActedWrongVotes,
            FaultKind.WrongCheckpoints => Occurrence.ActedWrongCheckpoints,
            FaultKind.WrongNewViews => Occurrence.ActedWrongNewViews,
            FaultKind.Wrong => Occurrence.ActedWrong,
            FaultKind.Lie => Occurrence.ActedLie,
            FaultKind.Stuck => Occurrence.ActedStuck,
            FaultKind.Censor => Occurrence.ActedCensor,
            FaultKind.Drop => Occurrence.ActedDrop,
            FaultKind.Replay => Occurrence.ActedReplay,
            FaultKind.ProposeAsBackup => Occurrence.ActedProposeAsBackup,
            FaultKind.Forge => Occurrence.ActedForge,
            FaultKind.Corrupt => Occurrence.ActedCorrupt,
            FaultKind.Equivocate => Occurrence.ActedEquivocate,
            FaultKind.Slow => Occurrence.ActedSlow,
            FaultKind.SpoilRequests => Occurrence.ActedSpoilRequests,
            FaultKind.ReplayRequests => Occurrence.RequestsReplayed,
            FaultKind.InventTimestamps => Occurrence.ActedInventTimestamps,
            _ => throw new ArgumentOutOfRangeException(
                nameof(kind),
                kind,
                "This fault does not change what a replica sends."
            ),
        };

    /// <summary>Votes for digests that nobody proposed.</summary>
    private sealed class WrongVotes(BehaviourContext context) : Behaviour(context)
    {
        protected override void Distort(ReplicaSet to, in Effect effect, ICollection<PeerEnvelope> envelopes)
        {
            if (!effect.IsVote)
            {
                base.Distort(to, effect, envelopes);
                return;
            }

            Act();
            var wrong = Context.Signer.Sign(effect.Vote with { Digest = ValueCorruptor.Of(effect.Vote.Digest) });
            foreach (var peer in to)
                Post(peer, wrong, envelopes);
        }
    }

    /// <summary>Sends a wrong digest of its state, and to some peers also the right one.</summary>
    private sealed class WrongCheckpoints(BehaviourContext context) : Behaviour(context)
    {
        protected override void Distort(ReplicaSet to, in Effect effect, ICollection<PeerEnvelope> envelopes)
        {
            if (effect.IsVote || effect.Message is not Checkpoint checkpoint)
            {
                base.Distort(to, effect, envelopes);
                return;
            }

            foreach (var peer in to)
            {
                Act();
                Post(
                    peer,
                    Context.Signer.Sign(checkpoint with { Digest = ValueCorruptor.Of(checkpoint.Digest) }),
                    envelopes
                );
                if (Context.Random.Chance(SomePerMille))
                    Post(peer, Context.Signer.Sign(checkpoint), envelopes);
            }
        }
    }

    /// <summary>Sends a NEW-VIEW with one re-proposal more or fewer than its VIEW-CHANGEs justify.</summary>
    private sealed class WrongNewViews(BehaviourContext context) : Behaviour(context)
    {
        protected override void Distort(ReplicaSet to, in Effect effect, ICollection<PeerEnvelope> envelopes)
        {
            if (effect.IsVote || effect.Message is not NewView { Decision: var decision } newView)
            {
                base.Distort(to, effect, envelopes);
                return;
            }

            Act();
            var choices =
                decision.Reproposals.IsEmpty || Context.Random.Chance(500)
                    ? decision.Reproposals.Add(ValueCorruptor.Of(BatchEncoding.Null.Digest))
                    : decision.Reproposals.RemoveAt(decision.Reproposals.Length - 1);
            var wrong = Context.Signer.Sign(
                new NewView(newView.View, newView.ViewChanges, new(decision.Start, choices), Context.Self)
            );
            foreach (var peer in to)
                Post(peer, wrong, envelopes);
        }
    }

    /// <summary>Proposes as if it were the primary.</summary>
    private sealed class ProposeAsBackup(BehaviourContext context) : Behaviour(context)
    {
        protected override void Distort(ReplicaSet to, in Effect effect, ICollection<PeerEnvelope> envelopes)
        {
            base.Distort(to, effect, envelopes);
            if (!effect.IsVote)
                return;
            foreach (var peer in to)
            {
                if (!Context.Random.Chance(SomePerMille))
                    continue;
                Act();
                var batch = BatchEncoding.Encode(
                    new Instant(VirtualTime.Start.Microseconds + Context.Random.Between(0, 1_000_000)),
                    []
                );
                var proposal = new PrePrepare(
                    effect.Vote.View,
                    effect.Vote.Sequence.Plus(Context.Random.Between(0, 2)),
                    batch,
                    Context.Self
                );
                Post(peer, Context.Signer.Sign(proposal), envelopes);
            }
        }
    }
}
