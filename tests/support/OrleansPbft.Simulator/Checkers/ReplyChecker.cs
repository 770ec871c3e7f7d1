using OrleansPbft.Core;

namespace OrleansPbft.Simulator.Checkers;

/// <summary>The results that clients accepted must follow from the agreed order. It is
/// replayed in a model that shares no code with the core.</summary>
internal sealed class ReplyChecker(SimulationReport report)
{
    private readonly Dictionary<RequestId, Reply> _accepted = [];

    public void Accepted(Request request, AcceptedReply accepted)
    {
        // The key is the request that the client sent, not the request that the reply claims to answer.
        _accepted.Add(request.Id, accepted.Reply);
    }

    /// <summary>Compares every accepted reply with the model, once the whole history is known.</summary>
    public void Check(IReadOnlyList<Batch> history, ProtocolOptions options)
    {
        var model = new HistoryModel(options);
        for (var i = 0; i < history.Count; i++)
            model.Execute(i + 1, history[i]);
        report.Count(Occurrence.RequestsDeferred, model.Deferred);
        foreach (var (request, reply) in _accepted)
        {
            if (Problem(request, reply, model) is { } problem)
                throw new SimulationFailedException($"Replies: {request}: {problem}.");
            report.Count(Occurrence.ResultsCompared);
        }
    }

    private static string? Problem(RequestId request, Reply reply, HistoryModel model)
    {
        switch (reply.Status)
        {
            case ReplyStatus.Executed:
                if (model.OutcomeOf(request) is not { } outcome)
                    return "a result was accepted of what the order does not execute";
                if (outcome.Sequence != reply.Sequence.Value)
                    return $"a result of {reply.Sequence} was accepted; it was executed at n{outcome.Sequence}";
                return Compare(outcome.Results, reply.Results);
            case ReplyStatus.SessionExpired when model.OutcomeOf(request) is not null:
                return "it was said to have expired unexecuted, but the order executes it";
            case ReplyStatus.SessionExpired or ReplyStatus.SessionUnknown:
                return model.HasExpired(request) ? null : "the session was said to be gone before its expiry";
            case ReplyStatus.ExpiryTooFar:
                return model.WasTooEarly(request)
                    ? null
                    : "the session's expiry was said to be too far ahead, but it was not";
            default:
                return $"the accepted status {reply.Status} cannot be that of a correct client's request";
        }
    }

    private static string? Compare(IReadOnlyList<ModelResult> expected, ReadOnlyMemory<byte> encoding)
    {
        if (!OperationResults.TryRead(encoding, out var actual))
            return "the results make no sense";
        if (actual.Length != expected.Count)
            return $"{actual.Length} results for {expected.Count} operations";
        for (var i = 0; i < actual.Length; i++)
        {
            if (expected[i].Differs(actual[i]) is { } difference)
                return $"operation {i}: {difference}";
        }

        return null;
    }
}
