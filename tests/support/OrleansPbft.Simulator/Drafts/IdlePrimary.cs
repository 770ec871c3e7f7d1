using OrleansPbft.Core;
using OrleansPbft.Node;

namespace OrleansPbft.Simulator.Drafts;

/// <summary>
/// A Byzantine replica whose leader proposes nothing, so that an attack can send drafts and proposals in its name.
/// </summary>
internal sealed class IdlePrimary(BehaviourContext context) : Behaviour(context)
{
    /// <summary>A batch that its VIEW-CHANGEs falsely report as prepared; null for none.</summary>
    public LogEntry? Claim { get; set; }

    public override bool Accepts(in Input input) => input.Kind is not (InputKind.Request or InputKind.NullRequest);

    protected override void Distort(ReplicaSet to, in Effect effect, ICollection<PeerEnvelope> envelopes)
    {
        if (Claim is { } claim && effect is { IsVote: false, Message: ViewChange truth })
            base.Distort(to, Effect.Broadcast(truth with { Prepared = [claim], PrePrepared = [claim] }), envelopes);
        else
            base.Distort(to, effect, envelopes);
    }
}
