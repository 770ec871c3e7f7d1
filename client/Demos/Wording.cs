using System.Globalization;
using System.Text;
using System.Text.Json.Nodes;
using System.Text.Unicode;
using OrleansPbft.Client;
using OrleansPbft.Core;
using OrleansPbft.Services;

namespace OrleansPbft.ClientConsole.Demos;

/// <summary>Describes what happened in a scenario, as text and as JSON.</summary>
internal static class Wording
{
    private const int MaxText = 32;
    private const int DigestShown = 8;

    /// <summary>Describes a reply in a few words.</summary>
    public static string Of(Reply reply)
    {
        if (reply.Status != ReplyStatus.Executed)
            return reply.Status.ToString();
        if (!OperationResults.TryRead(reply.Results, out var results) || results.Length != 1)
            return $"{reply.Results.Length} invalid bytes";
        return results[0].Status == OperationStatus.Done && KeyValueResult.TryRead(results[0].Data, out var result)
            ? Of(result)
            : $"{results[0].Status}, {results[0].Data.Length} invalid bytes";
    }

    /// <summary>Describes an answer of the key-value store in a few words.</summary>
    public static string Of(KeyValueResult result) =>
        result.Outcome switch
        {
            KeyValueOutcome.Found => Of(result.Value.Span),
            KeyValueOutcome.Written when result.Value.Length > 0 => Of(result.Value.Span),
            KeyValueOutcome.Written => "written",
            KeyValueOutcome.NotFound => "no such entry",
            KeyValueOutcome.VersionMismatch => "not written, because there is one",
            var other => other.ToString(),
        };

    /// <summary>Shows a value as text if it is short, printable text, and as bytes otherwise.</summary>
    public static string Of(ReadOnlySpan<byte> value)
    {
        if (value.Length <= MaxText && Utf8.IsValid(value))
        {
            var text = Encoding.UTF8.GetString(value);
            if (!text.Any(char.IsControl))
                return text;
        }

        return $"bytes {Convert.ToHexStringLower(value[..Math.Min(value.Length, MaxText / 2)])}";
    }

    public static string Of(ReplicaSet replicas) => string.Join(", ", replicas.ToIndexes());

    /// <summary>Formats a duration: 12.3 ms, 4.56 s.</summary>
    public static string Of(TimeSpan duration) =>
        duration < TimeSpan.FromSeconds(1)
            ? string.Create(CultureInfo.InvariantCulture, $"{duration.TotalMilliseconds:0.0} ms")
            : string.Create(CultureInfo.InvariantCulture, $"{duration.TotalSeconds:0.00} s");

    /// <summary>Makes the JSON of a duration, in milliseconds.</summary>
    public static JsonNode Milliseconds(TimeSpan duration) => Math.Round(duration.TotalMilliseconds, 3);

    /// <summary>The start of a digest.</summary>
    public static string ShortDigest(string digest) => digest.Length > DigestShown ? digest[..DigestShown] : digest;

    /// <summary>The state of a replica, and its fault if it has one.</summary>
    public static string StateOf(ReplicaStatusDocument replica) =>
        replica.Fault is { } fault ? $"{replica.State}, {fault}" : replica.State;

    public static JsonArray Ids(IEnumerable<int> ids) => new([.. ids.Select(static id => JsonValue.Create(id))]);

    /// <summary>Describes the status of each replica in a line.</summary>
    public static IEnumerable<string> Of(StatusDocument status) =>
        status.Replicas.Select(replica =>
            $"replica {replica.Id}   {StateOf(replica), -15} view {replica.View, -3} executed {replica.LastExecuted, -6} "
            + $"state {ShortDigest(replica.StateDigest), -8}{(replica.Id == status.Primary ? "   primary" : "")}"
        );

    public static JsonObject JsonOf(StatusDocument status) =>
        new()
        {
            ["kind"] = "status",
            ["view"] = status.View,
            ["primary"] = status.Primary,
            ["replicas"] = new JsonArray([
                .. status.Replicas.Select(static replica =>
                    (JsonNode)
                        new JsonObject
                        {
                            ["id"] = replica.Id,
                            ["state"] = replica.State,
                            ["fault"] = replica.Fault,
                            ["view"] = replica.View,
                            ["lastExecuted"] = replica.LastExecuted,
                            ["stateDigest"] = replica.StateDigest,
                            ["accusations"] = replica.Accusations,
                            ["evidence"] = new JsonArray([
                                .. replica.Evidence.Select(static sentence => JsonValue.Create(sentence)),
                            ]),
                        }
                ),
            ]),
        };

    /// <summary>Describes one request: how it was sent, the accepted answer, and the reply of each replica.</summary>
    public static IEnumerable<string> Of(ObservedRequest asked)
    {
        var sent = asked.Exchange.Sent;
        for (var i = 0; i < sent.Length; i++)
        {
            var what =
                i == 0
                    ? $"{asked.What}: request {asked.Exchange.Request.Number} sent to replica {Of(sent[i].To)}"
                    : $"  sent again to replica{(sent[i].To.Count == 1 ? "" : "s")} {Of(sent[i].To)} after {Of(sent[i].At)}";
            yield return i < sent.Length - 1 ? what + "," : what;
        }

        yield return asked.Outcome is { } outcome
            ? $"accepted after {Of(asked.Elapsed)}: {Of(asked.Answer!.Value.Result)}, because {outcome.Replicas.Count} replicas gave the same answer ({Of(outcome.Replicas)})"
            : $"no answer was accepted in {Of(asked.Elapsed)}: {asked.Timeout?.Message}";
        for (var replica = 0; replica < asked.Replicas; replica++)
            yield return $"  {LineOf(asked, replica)}";
        if (asked.Exchange.Rejected > 0)
            yield return $"  {asked.Exchange.Rejected} replies did not prove their sender";
    }

    public static JsonObject JsonOf(ObservedRequest asked)
    {
        var json = new JsonObject
        {
            ["kind"] = "request",
            ["what"] = asked.What,
            ["number"] = asked.Exchange.Request.Number,
            ["sent"] = new JsonArray([
                .. asked.Exchange.Sent.Select(static entry =>
                    (JsonNode)
                        new JsonObject { ["to"] = Ids(entry.To.ToIndexes()), ["milliseconds"] = Milliseconds(entry.At) }
                ),
            ]),
            ["milliseconds"] = Milliseconds(asked.Elapsed),
            ["accepted"] = asked.Outcome is { } outcome
                ? Commands.Agreement.AddTo(
                    new() { ["says"] = Of(asked.Answer!.Value.Result) },
                    outcome.View,
                    outcome.Sequence,
                    outcome.Replicas
                )
                : null,
        };
        var replies = new JsonArray();
        for (var replica = 0; replica < asked.Replicas; replica++)
            replies.Add((JsonNode)ReplyJson(asked, replica));
        json["replies"] = replies;
        json["unproven"] = asked.Exchange.Rejected;
        return json;
    }

    private static string LineOf(ObservedRequest asked, int replica)
    {
        if (!asked.Exchange.TryGetReplyOf(replica, out var reply, out var at))
            return $"replica {replica}   no reply";
        var verdict = asked.VerdictOn(replica) switch
        {
            Verdict.Equal => "equal",
            Verdict.Different => "DIFFERENT",
            _ => "",
        };
        return string.Create(
                CultureInfo.InvariantCulture,
                $"replica {replica}   {Of(reply), -18} sequence {reply.Sequence.Value, -5} view {reply.View.Number, -3} {Of(at), 8}  {verdict}"
            )
            .TrimEnd();
    }

    private static JsonObject ReplyJson(ObservedRequest asked, int replica)
    {
        var json = new JsonObject { ["replica"] = replica, ["verdict"] = asked.VerdictOn(replica).ToString() };
        if (!asked.Exchange.TryGetReplyOf(replica, out var reply, out var at))
            return json;
        json["says"] = Of(reply);
        json["status"] = reply.Status.ToString();
        json["sequence"] = reply.Sequence.Value;
        json["view"] = reply.View.Number;
        json["session"] = reply.Request.Session.Value;
        json["milliseconds"] = Milliseconds(at);
        return json;
    }
}
