using OrleansPbft.Core;
using OrleansPbft.Security;

namespace OrleansPbft.Node;

/// <summary>Compares the replies to each request, to detect a nondeterministic service. Thread-safe.</summary>
internal sealed class AnswerComparison
{
    private const int RequestsKept = 4096; // several full batches
    private const int MaxResultBytes = 8 << 10; // larger results are not compared

    private readonly Lock _gate = new();
    private readonly GenerationalMap<RequestId, (ReplicaId By, ReadOnlyMemory<byte> Results)> _first = new(
        RequestsKept
    );

    /// <summary>Remembers the first reply to a request, and compares later replies with that reply.</summary>
    /// <returns>
    /// The number of the first operation whose result differs, counted from 1, and the replica that replied first; null
    /// if no result differs.
    /// </returns>
    public (int Operation, ReplicaId Other)? Compare(Reply reply)
    {
        if (reply.Status != ReplyStatus.Executed || reply.Results.Length > MaxResultBytes)
            return null;
        (ReplicaId By, ReadOnlyMemory<byte> Results) first;
        lock (_gate)
        {
            if (!_first.TryGet(reply.Request, out first))
            {
                _first.Set(reply.Request, (reply.Sender, reply.Results));
                return null;
            }
        }

        return OperationResults.FindDifference(first.Results, reply.Results) is { } operation
            ? (operation + 1, first.By)
            : null;
    }
}
