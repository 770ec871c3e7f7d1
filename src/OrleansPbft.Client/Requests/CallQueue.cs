using OrleansPbft.Core;

namespace OrleansPbft.Client;

/// <summary>
/// The calls that wait for a request. It decides which of them share one (ADR 0032). Its owner's lock guards it.
/// </summary>
internal sealed class CallQueue(Func<ClientContext> context)
{
    private readonly LinkedList<PendingCall> _calls = [];
    private int _maxShared = context().Protocol.MaxOperationsPerRequest; // how many calls the next request may have

    public int Count => _calls.Count;

    public IEnumerable<PendingCall> Calls => _calls;

    public void Add(PendingCall call) => call.Place = _calls.AddLast(call);

    /// <summary>Puts calls that were certainly not executed before all that wait.</summary>
    public void Requeue(PendingCall[] calls)
    {
        for (var i = calls.Length - 1; i >= 0; i--)
        {
            if (!calls[i].Task.IsCompleted)
                calls[i].Place = _calls.AddFirst(calls[i]);
        }
    }

    public void Remove(PendingCall call)
    {
        if (call.Place is { } place)
            _calls.Remove(place);
        call.Place = null;
    }

    /// <summary>Takes the first call, and those after it that fit into its request.</summary>
    /// <param name="isShared">True if the first call is of a kind that can share a request.</param>
    public PendingCall[] Take(out bool isShared)
    {
        isShared = MayShare(_calls.First!.Value);
        var most = isShared && !_calls.First.Value.GoesAlone ? _maxShared : 1;
        List<PendingCall> taken = [];
        var bytes = 0L;
        for (var place = _calls.First; place is not null && taken.Count < most; )
        {
            var call = place.Value;
            place = place.Next;
            if (taken.Count > 0 && (!MayShare(call) || call.GoesAlone))
                continue;
            bytes += call.Operations[0].Length;
            if (taken.Count > 0 && context().RequestBytes(taken.Count + 1, bytes) > context().Protocol.MaxRequestBytes)
                break;
            Remove(call);
            taken.Add(call);
        }

        return [.. taken];
    }

    /// <summary>
    /// Requeues the calls of a shared request for whose results the others left no room. They have changed nothing.
    /// </summary>
    public void RequeueMisfits(PendingCall[] calls, BundleOutcome outcome)
    {
        var fitted = outcome.Results.Count(static result => result.Status != OperationStatus.ResultTooLarge);
        calls[0].GoesAlone = true; // if it is still unanswered, it had nearly all the room
        Requeue(calls);
        _maxShared =
            fitted < calls.Length
                ? Math.Max(2, fitted)
                : Math.Min(context().Protocol.MaxOperationsPerRequest, 2 * _maxShared);
    }

    /// <summary>
    /// A bundle shares with nobody. Its operations must follow each other, so none could be sent again alone.
    /// </summary>
    private bool MayShare(PendingCall call) => context().Options.SharesRequests && call.Operations.Length == 1;
}
