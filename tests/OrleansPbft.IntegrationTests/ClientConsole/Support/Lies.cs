using System.Text.Json;
using System.Text.Json.Nodes;
using System.Text.Json.Serialization.Metadata;
using Microsoft.AspNetCore.Http;
using OrleansPbft.Admin;

namespace OrleansPbft.ClientConsole.Tests.Support;

/// <summary>
/// Simulates a hostile silo, by replacing every string property of its JSON answers with <see cref="Text"/>, even if
/// the property is null or missing.
/// </summary>
/// <remarks>
/// By default numbers and times are unchanged, so that the console continues. The properties are found through the
/// documents' types, so properties that are added in future are covered too.
/// </remarks>
internal sealed class Lies
{
    /// <summary>A line that only the console itself may write.</summary>
    public const string Forgery = "replica 3   correct";

    /// <summary>
    /// Sets the window's title, clears the screen, contains markup, reverses the direction of writing, and adds a line
    /// that looks like the console's own.
    /// </summary>
    public const string Text =
        $"\e]0;pwned\a\e[2J\u009b2J<script>alert(1)</script>\u202e\u200b\u2028\u007f\r\n{Forgery}";

    private static readonly JsonSerializerOptions Web = new(JsonSerializerDefaults.Web)
    {
        TypeInfoResolver = new DefaultJsonTypeInfoResolver(),
    };

    /// <summary>Whether the silo also lies about its replicas' keys, so that no client can connect to them.</summary>
    public bool AboutKeys { get; init; }

    /// <summary>The value that replaces all integers; null leaves them unchanged.</summary>
    public int? Number { get; init; }

    /// <summary>Called before each HTTP request is answered, with the number of requests so far.</summary>
    public Action<int> OnAsked { get; init; } = static _ => { };

    private int _asked;

    /// <summary>Lets the silo answer a request, and changes the answer.</summary>
    public async Task TellAsync(HttpContext context, RequestDelegate next)
    {
        OnAsked(Interlocked.Increment(ref _asked));
        var client = context.Response.Body;
        using var truth = new MemoryStream();
        context.Response.Body = truth;
        await next(context);
        context.Response.Body = client;
        context.Response.ContentLength = null;
        await context.Response.WriteAsync(Change(context, System.Text.Encoding.UTF8.GetString(truth.ToArray())));
    }

    private string Change(HttpContext context, string answer)
    {
        if (context.Response.ContentType == "text/event-stream")
            return string.Join('\n', answer.Split('\n').Select(ChangeEvent));
        var truth = JsonNode.Parse(answer)!.AsObject();
        if (context.Response.StatusCode >= 400)
        {
            string[] texts =
            [
                .. truth
                    .Where(static member => member.Value?.GetValueKind() == JsonValueKind.String)
                    .Select(static member => member.Key),
            ];
            foreach (var name in texts)
                truth[name] = Text;
            return truth.ToJsonString();
        }

        var document = DocumentAt(context.Request.Path);
        if (document != typeof(ClusterDocument) || AboutKeys)
            return About(Web.GetTypeInfo(document), truth)!.ToJsonString();
        truth["service"] = $"KeyValueStore,{Text}"; // keeps one real service for the console to use
        return truth.ToJsonString();
    }

    private string ChangeEvent(string line) =>
        line.StartsWith("data: {\"id\"", StringComparison.Ordinal)
            ? $"data: {About(Web.GetTypeInfo<EventDocument>(), JsonNode.Parse(line[6..]))!.ToJsonString()}"
            : line;

    private static Type DocumentAt(string path) =>
        path switch
        {
            ClusterInfo.Path => typeof(ClusterDocument),
            StatusDocument.Path => typeof(StatusDocument),
            FaultsDocument.Path => typeof(FaultsDocument),
            TraceListDocument.Path => typeof(TraceListDocument),
            EventListDocument.Path => typeof(EventListDocument),
            LiveDocument.Path => typeof(LiveDocument),
            _ when path.EndsWith("/fault", StringComparison.Ordinal) => typeof(FaultAnswer),
            _ when path.StartsWith(TraceListDocument.Path, StringComparison.Ordinal) => typeof(TraceDocument),
            _ => throw new InvalidOperationException($"The console asks for {path}: say here what document that is."),
        };

    /// <summary>
    /// Returns the document with its strings replaced. An empty list gets an item, so that the item's strings are
    /// covered too.
    /// </summary>
    private JsonNode? About(JsonTypeInfo type, JsonNode? truth)
    {
        if (type.Type == typeof(string))
            return Text;
        if (
            Number is { } number
            && (Nullable.GetUnderlyingType(type.Type) ?? type.Type) is var kind
            && (kind == typeof(int) || kind == typeof(long))
        )
            return number;
        switch (type.Kind)
        {
            case JsonTypeInfoKind.Object:
                return new JsonObject(
                    type.Properties.Select(member =>
                        KeyValuePair.Create(
                            member.Name,
                            About(Web.GetTypeInfo(member.PropertyType), truth?[member.Name])
                        )
                    )
                );
            case JsonTypeInfoKind.Dictionary:
                return new JsonObject { [Text] = About(Web.GetTypeInfo(type.ElementType!), null) };
            case JsonTypeInfoKind.Enumerable:
                var items = truth is JsonArray { Count: > 0 } some ? [.. some] : new JsonNode?[1];
                return new JsonArray([.. items.Select(item => About(Web.GetTypeInfo(type.ElementType!), item))]);
            default:
                return truth?.DeepClone() ?? JsonSerializer.SerializeToNode(Activator.CreateInstance(type.Type), type);
        }
    }
}
