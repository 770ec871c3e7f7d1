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

    private static async Task ServeAsync(HttpContext context, RequestDelegate next)
    {
        context.Request.Method = HttpMethods.Get;
        context.Response.OnStarting(() =>
        {
            // A stream of events ends only with its connection, which would never get to a further request.
            if (
                context.Response.ContentType?.StartsWith(MediaTypeNames.Text.EventStream, StringComparison.Ordinal)
                == true
            )
                context.Response.Headers.Connection = "close";
            return Task.CompletedTask;
        });
        try
        {
            await next(context);
        }
        finally
        {
            context.Request.Method = HttpMethods.Head;
        }
    }
}
