using OrleansPbft.Core;

namespace OrleansPbft.Client;

/// <content>Puts waiting calls into requests. Concurrent calls share one, and none may notice that (rule C-10, ADR 0032).</content>
public sealed partial class PbftClient
{
    // How far the numbers may run ahead of an unanswered request that calls could share. Replicas keep the largest results of that many
    // (SessionReplyBytesMax), so no caller loses its result because of other callers.
    private const int SharedWindow = 2;

    // How often other work may go first, after many calls were answered together. Their callers usually call again at once.
    private const int GatherTurns = 2;

    private int _shareMax; // how many calls the next request may have; guarded by _gate, as is the next
    private bool _isGathering;

    /// <summary>Makes requests of the waiting calls as far as there is room, and opens a session if necessary. The caller holds _gate.</summary>
    private void StartWaiting(Instant now, PendingCall? sealedByCaller = null)
    {
        if (_waiting.Count == 0) return;
        if (_session is null || (!_session.IsOpening && _session.InFlight.Count == 0 && IsWornOut(_session, now))) OpenSession(now);
        var session = _session!;
        while (_waiting.First is { } first && session.Machine.CanBegin && (session.Shared is not [var oldest, ..] || session.Machine.NextNumber - oldest < SharedWindow))
        {
            var isShared = MayShare(first.Value);
            var calls = TakeCalls(isShared && !first.Value.GoesAlone ? _shareMax : 1);
            var number = session.Machine.Begin(now, _effects);
            var request = new OpenRequest(session, number, TakeSendEffect(now), calls);
            foreach (var call in calls) call.Request = request;
            session.InFlight.Add(number, request);
            if (isShared) session.Shared.Add(number);
            session.LastUsed = now;
            if (sealedByCaller?.Request != request) ThreadPool.UnsafeQueueUserWorkItem(request, preferLocal: false);
        }
    }

    /// <summary>A bundle shares with nobody. Its operations must follow each other, so some of them could not be sent again without the others.</summary>
    private bool MayShare(PendingCall call) => _options.SharesRequests && call.Operations.Length == 1;

    /// <summary>Takes the first waiting call, and those after it that fit into its request.</summary>
    private PendingCall[] TakeCalls(int most)
    {
        List<PendingCall> calls = [];
        var bytes = 0L;
        for (var place = _waiting.First; place is not null && calls.Count < most;)
        {
            var call = place.Value;
            place = place.Next;
            if (calls.Count > 0 && (!MayShare(call) || call.GoesAlone)) continue;
            bytes += call.Operations[0].Length;
            if (BytesOf(calls.Count + 1, bytes) > _mailbox.Limits.RequestBytesMax) break;
            _waiting.Remove(call.Place!);
            call.Place = null;
            calls.Add(call);
        }

        return [.. calls];
    }

    /// <summary>Gives each call of a shared request its own result. A call for which the others left no room has changed nothing, and is sent again.</summary>
    private void Distribute(OpenRequest request, BundleOutcome outcome, Instant now)
    {
        var fitted = 0;
        for (var i = 0; i < request.Calls.Length; i++)
        {
            if (outcome.Results[i].Status == OperationStatus.ResultTooLarge) continue;
            fitted++;
            Accept(request.Calls[i], outcome with { Results = [outcome.Results[i]] }, now);
        }

        request.Calls[0].GoesAlone = true; // if it is still unanswered: it had nearly all the room
        WaitAgain(request.Calls);
        _shareMax = fitted < request.Calls.Length ? Math.Max(2, fitted) : Math.Min(_mailbox.Limits.OperationsMax, 2 * _shareMax);
    }

    /// <summary>Puts calls that were certainly not executed before all that wait.</summary>
    private void WaitAgain(PendingCall[] calls)
    {
        for (var i = calls.Length - 1; i >= 0; i--)
        {
            if (!calls[i].Task.IsCompleted) calls[i].Place = _waiting.AddFirst(calls[i]);
        }
    }

    /// <summary>Starts the next request after the callers that were just answered have had their turn. Otherwise the first of them would get a request of its own.</summary>
    private void Gather()
    {
        if (_isGathering) return;
        _isGathering = true;
        Later(GatherTurns);

        void Later(int turns) => ThreadPool.UnsafeQueueUserWorkItem(Start, turns, preferLocal: false);

        void Start(int turns)
        {
            if (turns > 0 && ThreadPool.PendingWorkItemCount > 0)
            {
                Later(turns - 1);
                return;
            }

            lock (_gate)
            {
                _isGathering = false;
                StartWaiting(_clock.Now);
            }
        }
    }
}
