namespace OrleansPbft.Server;

/// <summary><c>/health/live</c> and <c>/health/ready</c>: 200 or 503, with <c>{"status", "detail"}</c>.</summary>
internal static class HealthApi
{
    public static void MapHealthApi(this IEndpointRouteBuilder endpoints)
    {
        Map(HttpApi.LivePath, PbftHealthChecksBuilderExtensions.LiveTag);
        Map(HttpApi.ReadyPath, PbftHealthChecksBuilderExtensions.ReadyTag);

        void Map(string path, string tag) =>
            endpoints
                .MapHealthChecks(
                    path,
                    new() { Predicate = check => check.Tags.Contains(tag), ResponseWriter = WriteAsync }
                )
                .AllowAnonymous();
    }

    private static Task WriteAsync(HttpContext context, HealthReport report)
    {
        context.Response.ContentType = "application/json; charset=utf-8";
        var detail = string.Join(' ', report.Entries.Values.Select(static entry => entry.Description));
        return JsonSerializer.SerializeAsync(
            context.Response.Body,
            new(report.Status.ToString(), detail),
            ApiJson.Default.HealthDocument,
            context.RequestAborted
        );
    }
}
