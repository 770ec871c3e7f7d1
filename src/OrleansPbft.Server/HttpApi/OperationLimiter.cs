using System.Threading.RateLimiting;

namespace OrleansPbft.Server;

/// <summary>Limits how many HTTP requests submit operations at once, and answers further requests with 429.</summary>
/// <remarks>ASP.NET's middleware for rate limits is not used, because its timer wakes an idle process ten times a second.</remarks>
internal sealed class OperationLimiter(int limit) : IDisposable
{
    private readonly ConcurrencyLimiter _limiter = new(new() { PermitLimit = limit });

    /// <summary>The metadata of the endpoints that submit operations.</summary>
    public static object Marker { get; } = new SubmitsOperations();

    /// <summary>Stops counting a request that becomes a stream. Otherwise idle listeners would keep out all calls.</summary>
    public static void Release(HttpContext context) => context.Features.Get<RateLimitLease>()!.Dispose();

    public Task ServeAsync(HttpContext context, RequestDelegate next) =>
        context.GetEndpoint()?.Metadata.GetMetadata<SubmitsOperations>() is null
            ? next(context)
            : ServeOperationAsync(context, next);

    public void Dispose() => _limiter.Dispose();

    private async Task ServeOperationAsync(HttpContext context, RequestDelegate next)
    {
        using var lease = _limiter.AttemptAcquire();
        if (lease.IsAcquired)
        {
            context.Features.Set(lease);
            await next(context);
            return;
        }

        context.Response.Headers.RetryAfter = "1";
        await ProblemMapper.WriteAsync(
            context,
            StatusCodes.Status429TooManyRequests,
            "busy",
            $"This silo has {limit} operations under way, which is the limit (Pbft:Http:MaxOperationsInFlight). Nothing was sent. Try again after the time in Retry-After."
        );
    }

    private sealed class SubmitsOperations;
}
