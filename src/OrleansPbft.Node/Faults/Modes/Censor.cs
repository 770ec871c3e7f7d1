namespace OrleansPbft.Node;

/// <summary>
/// <see cref="FaultMode.Censor"/>: hides one client's requests and reads from the replica. Batches from other primaries
/// are not filtered, because a replica can only vote for a whole batch.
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
