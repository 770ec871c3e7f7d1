using System.Text.Json;

namespace OrleansPbft.EndToEnd;

/// <summary>A span as it was exported.</summary>
/// <param name="Trace">32 hexadecimal digits.</param>
/// <param name="Id">16 hexadecimal digits.</param>
/// <param name="Parent">16 hexadecimal digits; empty for the first span of a trace.</param>
/// <param name="Name">Its name.</param>
/// <param name="Attributes">Its attributes, as text.</param>
/// <param name="Events">The names of its events.</param>
/// <param name="Links">The traces of the spans it links to.</param>
/// <param name="Resource">The attributes of the process that exported it.</param>
/// <param name="Nanoseconds">When it began and when it ended.</param>
internal sealed record OtlpSpan(
    string Trace,
    string Id,
    string Parent,
    string Name,
    IReadOnlyDictionary<string, string> Attributes,
    string[] Events,
    string[] Links,
    IReadOnlyDictionary<string, string> Resource,
    (long Began, long Ended) Nanoseconds
)
{
    /// <summary>The replica that the span belongs to; empty if there is none.</summary>
    public string Replica => Attributes.GetValueOrDefault("pbft.replica", "");

    public static OtlpSpan Read(JsonElement span, IReadOnlyDictionary<string, string> resource) =>
        new(
            OtlpReceiver.Text(span, "traceId"),
            OtlpReceiver.Text(span, "spanId"),
            OtlpReceiver.Text(span, "parentSpanId"),
            OtlpReceiver.Text(span, "name"),
            OtlpReceiver.AttributesOf(span),
            [.. OtlpReceiver.Items(span, "events").Select(static spanEvent => OtlpReceiver.Text(spanEvent, "name"))],
            [.. OtlpReceiver.Items(span, "links").Select(static link => OtlpReceiver.Text(link, "traceId"))],
            resource,
            (
                long.Parse(OtlpReceiver.Text(span, "startTimeUnixNano")),
                long.Parse(OtlpReceiver.Text(span, "endTimeUnixNano"))
            )
        );

    /// <summary>The value of an attribute of any type: the only member of its object.</summary>
    public static string ValueOf(JsonElement value) =>
        value.EnumerateObject().Select(static property => property.Value.ToString()).FirstOrDefault("");

    public override string ToString() => $"{Name} r{Replica} {Trace[..8]} {Id} under {Parent}";
}
