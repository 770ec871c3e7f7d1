namespace OrleansPbft.Core;

/// <summary>
/// Decides whether a request is executed, or is answered from its session or refused. A <see cref="Trial"/> and the
/// batch's execution both use these rules, so that every request with an outcome is also executed. No method changes
/// the state.
/// </summary>
internal readonly struct RequestAdmission(ReplicatedState state)
{
    private readonly ProtocolOptions _options = state.Options;
    private readonly SessionTable _sessions = state.SessionTable;

    private Instant LastTimestamp => state.LastTimestamp;

    /// <summary>Returns the reply to a request that was executed or never will be. Null if it may still be executed.</summary>
    /// <remarks>
    /// These replies need no ordering, even at a replica that lags behind. An executed request stays executed, and
    /// session windows and the agreed time only move forward.
    /// </remarks>
    /// <exception cref="DamagedStateException">The row of the reply is damaged.</exception>
    public Reply? Answer(Request request, View view, ReplicaId self)
    {
        var session = _sessions.Find(request.Id);
        switch (session?.StateOf(request.Id.Number))
        {
            case RequestState.Executed:
                return ReplyOf(request, session.ReplyOf(request.Id.Number), view, self);
            case RequestState.BelowWindow:
                return Reply.Refuse(request, view, ReplyStatus.BelowWindow, default, self);
        }

        var expiry = request.Id.Session.Expiry;
        if (expiry > LastTimestamp)
            return null;
        var status =
            session is null && expiry <= _sessions.RemovedUpTo
                ? ReplyStatus.SessionUnknown
                : ReplyStatus.SessionExpired;
        return Reply.Refuse(request, view, status, AgreedTimeEncoding.Encode(LastTimestamp, _options), self);
    }

    /// <summary>Returns the reply to a request that a batch with this agreed time does not execute; else null.</summary>
    /// <param name="opening">How many other sessions may be opened before the request.</param>
    public Reply? FindAnswer(Request request, Instant time, View view, ReplicaId self, int opening = 0)
    {
        // A request can be ordered twice: after a retransmission, after a view change, or by a faulty primary. The
        // sessions are replicated state, so all correct replicas skip the same duplicates.
        if (Answer(request, view, self) is { } known)
            return known;
        if (!state.Allows(request.Id.Client))
            return Reply.Refuse(request, view, ReplyStatus.NotListed, default, self);
        if (request.Id.Session.Expiry > time.Plus(_options.MaxSessionLifetime))
        {
            var agreedTime = AgreedTimeEncoding.Encode(LastTimestamp, _options);
            return Reply.Refuse(request, view, ReplyStatus.ExpiryTooFar, agreedTime, self);
        }

        var session = _sessions.Find(request.Id);
        if (request.Id.Number - (session?.Highest ?? 0) > _options.SessionWindow)
            return Reply.Refuse(request, view, ReplyStatus.AboveWindow, default, self);

        var mayRun = state.IsProgramAgreed || request.Operations.All(IsForConfiguration);
        return mayRun && (session is not null || _sessions.HasRoom(request.Id, state.Clients, opening))
            ? null
            : Reply.Refuse(request, view, ReplyStatus.Busy, RetryHint.Encode(_options.RequestTimeout / 2), self);
    }

    /// <summary>Predicts, for each request of a draft that needs a trial, whether its batch will admit it.</summary>
    /// <remarks>
    /// Earlier requests of the batch may open sessions and move their windows, or may be skipped. A request counts as
    /// admitted only if it is admitted in either case. Being too strict is safe, because it only defers the request.
    /// </remarks>
    public bool[] Predict(Batch draft, Instant time)
    {
        var admitted = new bool[state.Endorsed.TriedRequests(draft).Count()];
        HashSet<RequestId> seen = [];
        Dictionary<(ClientId, SessionId), long> highest = [];
        var opened = 0;
        for (var i = 0; i < admitted.Length; i++)
        {
            var id = draft.Requests[i].Id;
            var isNew =
                !highest.TryGetValue((id.Client, id.Session), out var highestSoFar) && _sessions.Find(id) is null;
            admitted[i] =
                seen.Add(id)
                && id.Session.Expiry > time
                && id.Number > highestSoFar - _options.SessionWindow
                && FindAnswer(draft.Requests[i], time, default, default, isNew ? opened : 0) is null;
            if (!admitted[i])
                continue;
            highest[(id.Client, id.Session)] = Math.Max(highestSoFar, id.Number);
            opened += isNew ? 1 : 0;
        }

        return admitted;
    }

    public static Reply ReplyOf(Request request, CachedReply cached, View view, ReplicaId self) =>
        new(
            view,
            request.Id,
            cached.Sequence,
            cached.Results is null ? ReplyStatus.ResultDropped : ReplyStatus.Executed,
            cached.Results.GetValueOrDefault(),
            self
        )
        {
            RequestDigest = cached.Request,
            KeyGeneration = request.KeyGeneration,
        };

    private bool IsForConfiguration(ReadOnlyMemory<byte> operation) =>
        ServiceAddress.IsFor(operation.Span, state.Services.Count - 1);
}
