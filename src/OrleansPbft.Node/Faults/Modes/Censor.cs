using OrleansPbft.Core;

namespace OrleansPbft.Node;

/// <summary>
/// <see cref="FaultMode.Censor"/>: its machines never see the client's requests and reads. Batches of other primaries
/// stay complete, because nobody can vote for half a batch.
/// </summary>
internal sealed class Censor(BehaviourContext context, ClientId client) : Behaviour(context)
{
    public override bool Accepts(in Input input)
    {
        var isTheirs = input.Kind switch
        {
            InputKind.Request => input.Request.Id.Client == client,
            InputKind.Read => input.Read.Client == client,
            _ => false,
        };
        if (!isTheirs)
            return true;
        Act();
        return false;
    }
}
