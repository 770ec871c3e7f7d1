using System.Net.Mime;

namespace OrleansPbft.Server;

/// <summary>Answers HEAD like GET, as RFC 9110 requires. Kestrel remembers the real method, and sends no body.</summary>
internal sealed class HeadRequests : IStartupFilter
{
    public Action<IApplicationBuilder> Configure(Action<IApplicationBuilder> next) => app => next(app.Use(InvokeAsync));

    private static Task InvokeAsync(HttpContext context, RequestDelegate next) =>
        HttpMethods.IsHead(context.Request.Method)
        && context.Request.Headers.Upgrade.Count == 0
        && (context.Request.Path.StartsWithSegments("/v1") || context.Request.Path == HttpApi.OpenApiPath)
            ? ServeAsync(context, next)
            : next(context);

    /// <remarks>A stream of events has no end, and would keep the connection from its next request.</remarks>
    private static async Task ServeAsync(HttpContext context, RequestDelegate next)
    {
        var aborted = context.RequestAborted;
        using var ended = CancellationTokenSource.CreateLinkedTokenSource(aborted);
        context.Request.Method = HttpMethods.Get;
        context.RequestAborted = ended.Token;
        context.Response.OnStarting(() =>
            context.Response.ContentType?.StartsWith(MediaTypeNames.Text.EventStream, StringComparison.Ordinal) == true
                ? ended.CancelAsync()
                : Task.CompletedTask
        );
        try
        {
            await next(context);
        }
        finally
        {
            context.Request.Method = HttpMethods.Head;
            context.RequestAborted = aborted;
        }
    }
}
