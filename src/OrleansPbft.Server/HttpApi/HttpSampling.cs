using System.Diagnostics;
using OrleansPbft.Client;

namespace OrleansPbft.Server;

/// <summary>Corrects how ASP.NET Core's instrumentation samples the requests to our web servers.</summary>
internal static class HttpSampling
{
    /// <summary>Adds the middleware. It must come first, so that it also sees the requests that are refused.</summary>
    /// <param name="isStranger">True for a caller that has shown no token, and would need one.</param>
    public static void UseHttpSampling(this WebApplication app, Func<HttpContext, bool> isStranger)
    {
        var (strangers, clock) = (
            TraceSampling.CreateLimiter(),
            app.Services.GetRequiredService<SiloServices>().Nodes.Clock
        );
        app.Use(
            (context, next) =>
            {
                // A parent-based sampler obeys any traceparent, so a stranger could have all its requests recorded.
                if (
                    Activity.Current is { Recorded: true } span
                    && isStranger(context)
                    && !strangers.TryTake(clock.Now.Microseconds)
                )
                    span.ActivityTraceFlags &= ~ActivityTraceFlags.Recorded;

                // Our own sampler drops every HTTP request without a traceparent, so that probes and the dashboard begin
                // no traces. That is no decision about the calls that the request makes.
                var isUndecided =
                    TraceSampling.Ratio is not null && Activity.Current is { Recorded: false, ParentId: null };
                return isUndecided ? WithoutActivityAsync(context, next) : next(context);
            }
        );
    }

    private static async Task WithoutActivityAsync(HttpContext context, RequestDelegate next)
    {
        Activity.Current = null;
        await next(context);
    }
}
