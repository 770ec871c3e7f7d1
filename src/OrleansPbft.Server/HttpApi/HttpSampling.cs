namespace OrleansPbft.Server;

/// <summary>Applies the caller's trace context to each HTTP request, and limits untrusted callers' traces.</summary>
internal sealed class HttpSampling(HostClock clock, Func<HttpContext, bool> isStranger) : IStartupFilter
{
    private readonly TokenBucket _strangers = TraceSampling.CreateLimiter();

    /// <summary>Adds this before all other middleware, so that it also sees the requests that those refuse.</summary>
    /// <param name="isStranger">True for a caller that has shown no token, and would need one.</param>
    public static void AddTo(IServiceCollection services, Func<HttpContext, bool> isStranger) =>
        services.Insert(
            0,
            ServiceDescriptor.Singleton<IStartupFilter>(provider => new HttpSampling(
                provider.GetRequiredService<SiloServices>().Nodes.Clock,
                isStranger
            ))
        );

    public Action<IApplicationBuilder> Configure(Action<IApplicationBuilder> next) => app => next(app.Use(InvokeAsync));

    private Task InvokeAsync(HttpContext context, RequestDelegate next)
    {
        // A parent-based sampler obeys any traceparent, so a stranger could have all its requests recorded.
        var span = Activity.Current;
        if (span is { Recorded: true })
        {
            span.ActivityTraceFlags &= ~ActivityTraceFlags.Recorded;
            if (!isStranger(context) || _strangers.TryTake(clock.Now.Microseconds))
                span.ActivityTraceFlags |= ActivityTraceFlags.Recorded;
        }

        // ASP.NET Core reads the header only if somebody listens or logs. And our own sampler drops each request without
        // the header, so that probes begin no traces. That does not decide the sampling of the request's calls.
        var lacksCaller = span is null
            ? context.Request.Headers.TraceParent.Count > 0
            : span is { Recorded: false, ParentId: null } && TraceSampling.Ratio is not null;
        return lacksCaller ? InvokeForCallerAsync(context, next) : next(context);
    }

    private static async Task InvokeForCallerAsync(HttpContext context, RequestDelegate next)
    {
        var headers = context.Request.Headers;
        Activity.Current = null;
        using var caller = Spans.Adopt(TraceContext.Parse(headers.TraceParent, headers.TraceState));
        await next(context);
    }
}
