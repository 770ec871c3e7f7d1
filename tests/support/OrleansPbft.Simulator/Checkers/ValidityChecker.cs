using OrleansPbft.Core;
using OrleansPbft.Simulator.Cluster;

namespace OrleansPbft.Simulator.Checkers;

/// <summary>
/// Validity: exactly what clients submitted is executed, operation by operation, in the order of the batch.
/// </summary>
/// <remarks>
/// All bytes must be equal, except the tag. MACs and signatures can be damaged on the way, and it is still the same
/// request.
/// </remarks>
internal sealed class ValidityChecker
{
    // Faulty clients submit several requests with the same number.
    private readonly Dictionary<RequestId, List<Request>> _submitted = [];

    public void Submitted(Request request)
    {
        if (!_submitted.TryGetValue(request.Id, out var requests))
            _submitted.Add(request.Id, requests = []);
        requests.Add(request);
    }

    /// <summary>Checks a request in a batch that a replica executed.</summary>
    public void Ordered(ReplicaId replica, Request request)
    {
        if (
            !_submitted.TryGetValue(request.Id, out var requests)
            || !requests.Exists(submitted => SignedPart.Of(submitted).SequenceEqual(SignedPart.Of(request)))
        )
        {
            throw new SimulationFailedException($"Validity: {replica} executed {request.Id}, which nobody submitted.");
        }
    }

    /// <summary>Checks what a replica's service applied as operation <paramref name="index"/> of the request.</summary>
    public static void Applied(ReplicaId replica, Request request, int index, ReadOnlySpan<byte> operation)
    {
        if (index >= request.Operations.Length || !request.Operations[index].Span.SequenceEqual(operation))
        {
            throw new SimulationFailedException(
                $"Validity: {replica} applied as operation {index} of {request.Id} what its client did not submit."
            );
        }
    }
}
