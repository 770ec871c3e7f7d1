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
}
