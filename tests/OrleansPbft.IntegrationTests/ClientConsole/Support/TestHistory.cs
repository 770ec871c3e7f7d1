using System.Text.Json;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Routing;
using OrleansPbft.Admin;
using OrleansPbft.Server;

namespace OrleansPbft.ClientConsole.Tests.Support;

/// <summary>The silo's HTTP API for traces and events, as the console sees it.</summary>
internal static class TestHistory
{
    public static void Map(IEndpointRouteBuilder app)
    {
        app.MapGet(TraceListDocument.Path, static (CurrentEpoch epochs, int limit) =>
            Results.Json(epochs.Value.History.List(limit), TraceJson.Default.TraceListDocument)
        );
        app.MapGet(TraceListDocument.Path + "/{id}", static (CurrentEpoch epochs, string id) =>
            epochs.Value.History.Find(id) is { } trace
                ? Results.Json(trace, TraceJson.Default.TraceDocument)
                : Results.Problem(
                    $"There is no trace '{id}' here.",
                    statusCode: 404,
                    extensions: new Dictionary<string, object?> { ["code"] = "not-found" }
                )
        );
        app.MapGet(LiveDocument.Path, static (CurrentEpoch epochs) =>
            Results.Json(epochs.Value.History.Measure(), TraceJson.Default.LiveDocument)
        );
        app.MapGet(EventListDocument.Path, ReadEventsAsync);
    }

    /// <summary>The events. As a stream, it sends all that there are and then ends.</summary>
    private static async Task ReadEventsAsync(HttpContext context, CurrentEpoch epochs, int limit = 100, long after = 0)
    {
        if (context.Request.Headers.Accept != "text/event-stream")
        {
            await context.Response.WriteAsJsonAsync(
                new(Items: epochs.Value.History.NewestEvents(limit)),
                TraceJson.Default.EventListDocument
            );
            return;
        }

        context.Response.ContentType = "text/event-stream";
        await context.Response.WriteAsync("event: status\ndata: {}\n\n");
        foreach (var what in epochs.Value.History.EventsAfter(after, 1000))
        {
            await context.Response.WriteAsync(
                $"event: protocol\nid: {what.Id}\ndata: {JsonSerializer.Serialize(what, TraceJson.Default.EventDocument)}\n\n"
            );
        }
    }
}
