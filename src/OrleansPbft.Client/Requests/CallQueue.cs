using OrleansPbft.Core;

namespace OrleansPbft.Client;

/// <summary>
/// The calls that wait for a request or a read. It decides which of them share one (ADR 0032). Its owner's lock guards it.
/// </summary>
internal sealed class CallQueue<TCall>(Func<ClientContext> context)
    where TCall : class, IQueuedCall<TCall>
{
    private readonly LinkedList<TCall> _calls = [];
    private int _maxShared = context().Protocol.MaxOperationsPerRequest; // how many calls the next request may have

    public int Count => _calls.Count;

    /// <summary>True if the calls nearly fill a request, so that they gain little by waiting for others.</summary>
    public bool IsNearlyFull => 2 * Count > _maxShared;

    /// <summary>True if the first call could share its request with calls that are still to come.</summary>
    public bool IsFirstShared => _calls.First?.Value is { GoesAlone: false } first && MayShare(first);

    public IEnumerable<TCall> Calls => _calls;

    public void Add(TCall call) => call.Place = _calls.AddLast(call);

    /// <summary>Puts calls that were certainly not executed before all that wait.</summary>
    public void Requeue(TCall[] calls)
    {
        for (var i = calls.Length - 1; i >= 0; i--)
        {
            if (!calls[i].HasEnded)
                calls[i].Place = _calls.AddFirst(calls[i]);
        }
    }

    public void Remove(TCall call)
    {
        if (call.Place is { } place)
            _calls.Remove(place);
        call.Place = null;
    }

    /// <summary>Takes the first call, and those after it that fit into its request.</summary>
    /// <param name="isShared">True if the first call is of a kind that can share a request.</param>
    public TCall[] Take(out bool isShared)
    {
        isShared = MayShare(_calls.First!.Value);
        var most = isShared && !_calls.First.Value.GoesAlone ? _maxShared : 1;
        List<TCall> taken = [];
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
    /// Takes note of an answer, after its calls have got their results. Those for whose results the others left no room
    /// have changed nothing, and are requeued. The next requests get as many calls as are likely to fit.
    /// </summary>
    public void OnAnswered(TCall[] calls, BundleOutcome outcome)
    {
        if (!MayShare(calls[0]))
            return;
        var (fitted, bytes, limits) = (0, 1L, context().Protocol);
        foreach (var result in outcome.Results)
        {
            if (result.Status != OperationStatus.ResultTooLarge)
                (fitted, bytes) = (fitted + 1, bytes + result.Data.Length);
        }

        calls[0].GoesAlone = true; // if it is still unanswered, it had nearly all the room
        Requeue(calls);
        var most =
            fitted < calls.Length ? fitted : Math.Min(2 * _maxShared, (long)fitted * limits.MaxResultBytes / bytes);
        _maxShared = (int)Math.Clamp(most, 1, limits.MaxOperationsPerRequest);
    }

    /// <summary>
    /// A bundle shares with nobody. Its operations must follow each other, so none could be sent again alone.
    /// </summary>
    private bool MayShare(TCall call) => context().Options.SharesRequests && call.Operations.Length == 1;
}

/// <summary>What a <see cref="CallQueue{TCall}"/> needs of a call.</summary>
internal interface IQueuedCall<TCall>
{
    ReadOnlyMemory<byte>[] Operations { get; }

    /// <summary>Its place among the calls that wait; null while it is under way.</summary>
    LinkedListNode<TCall>? Place { get; set; }

    /// <summary>True if its result needs a whole request.</summary>
    bool GoesAlone { get; set; }

    bool HasEnded { get; }
}
