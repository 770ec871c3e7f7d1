using OrleansPbft.Core;
using OrleansPbft.Node;

namespace OrleansPbft.Server;

/// <summary>The HTTP errors of all endpoints that submit an operation for the replicas to order and execute.</summary>
internal static class OrderingProblems
{
    /// <summary>Documents the errors that every ordered operation can have.</summary>
    public static RouteHandlerBuilder ProducesOrderingProblems(this RouteHandlerBuilder route) =>
        route
            .ProducesProblem(StatusCodes.Status400BadRequest)
            .ProducesProblem(StatusCodes.Status413PayloadTooLarge)
            .ProducesProblem(StatusCodes.Status422UnprocessableEntity)
            .ProducesProblem(StatusCodes.Status429TooManyRequests)
            .ProducesProblem(StatusCodes.Status503ServiceUnavailable);

    /// <summary>Makes the answer for an operation that is too large for a request; null if it fits.</summary>
    public static IResult? FindTooLarge(int operationBytes, EpochContext cluster)
    {
        var bytes = MessageEncoding.RequestEnvelopeBytes(1, operationBytes);
        return bytes <= cluster.Options.MaxRequestBytes
            ? null
            : ProblemMapper.Answer(
                StatusCodes.Status413PayloadTooLarge,
                "too-large",
                $"The operation makes a request of {bytes} bytes, but this cluster allows {cluster.Options.MaxRequestBytes} (MaxRequestBytes)."
            );
    }
}
