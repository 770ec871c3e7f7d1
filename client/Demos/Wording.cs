using System.Text.Unicode;
using OrleansPbft.ClientConsole.Commands;
using OrleansPbft.Core;

namespace OrleansPbft.ClientConsole.Demos;

/// <summary>Describes what happened in a scenario, as text and as JSON.</summary>
internal static class Wording
{
    private const int MaxText = 32;
    private const int DigestShown = 8;

    public static string Of(Reply reply)
    {
        if (reply.Status != ReplyStatus.Executed)
            return reply.Status.ToString();
        if (!OperationResults.TryRead(reply.Results, out var results) || results.Length != 1)
            return $"{reply.Results.Length} invalid bytes";
        return results[0].Status == ExecutionStatus.Done && KeyValueResult.TryRead(results[0].Data, out var result)
            ? Of(result)
            : $"{results[0].Status}, {results[0].Data.Length} invalid bytes";
    }

    /// <summary>Describes an answer of the key-value store in a few words.</summary>
    public static string Of(KeyValueResult result) =>
        result.Status switch
        {
            KeyValueStatus.Found => Of(result.Value.Span),
            KeyValueStatus.Written when result.Value.Length > 0 => Of(result.Value.Span),
            KeyValueStatus.Written => "written",
            KeyValueStatus.NotFound => "no such entry",
            KeyValueStatus.VersionMismatch => "not written, because there is one",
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

    public static double Milliseconds(TimeSpan duration) => Math.Round(duration.TotalMilliseconds, 3);

    public static string ShortDigest(string digest) => digest.Length > DigestShown ? digest[..DigestShown] : digest;

    /// <summary>The state of a replica, and its fault if it has one.</summary>
    public static string StateOf(ReplicaStatusDocument replica) =>
        replica.Fault is { } fault ? $"{replica.State}, {fault}" : replica.State;

    /// <summary>Describes the status of each replica in a line.</summary>
    public static IEnumerable<string> Of(StatusDocument status) =>
        status.Replicas.Select(replica =>
            $"replica {replica.Id}   {StateOf(replica), -15} view {replica.View, -3} executed {replica.LastExecuted, -6} "
            + $"state {ShortDigest(replica.StateDigest), -8}{(replica.Id == status.Primary ? "   primary" : "")}"
        );

    public static object JsonOf(StatusDocument status) =>
        new
        {
            kind = "status",
            status.View,
            status.Primary,
            replicas = status.Replicas.Select(static replica => new
            {
                replica.Id,
                replica.State,
                replica.Fault,
                replica.View,
                replica.LastExecuted,
                replica.StateDigest,
                replica.Accusations,
                replica.Evidence,
            }),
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
            yield return $"  {asked.Exchange.Rejected} replies failed authentication";
    }

    public static object JsonOf(ObservedRequest asked) =>
        new
        {
            kind = "request",
            asked.What,
            asked.Exchange.Request.Number,
            sent = asked.Exchange.Sent.Select(static attempt => new
            {
                attempt.To,
                milliseconds = Milliseconds(attempt.At),
            }),
            milliseconds = Milliseconds(asked.Elapsed),
            accepted = asked.Outcome is { } outcome
                ? ConsoleJson.Merge(
                    new { says = Of(asked.Answer!.Value.Result) },
                    new ReplyQuorum(outcome.View, outcome.Sequence, outcome.Replicas)
                )
                : null,
            replies = Enumerable.Range(0, asked.Replicas).Select(replica => JsonOf(asked, replica)),
            unproven = asked.Exchange.Rejected,
        };

    private static string LineOf(ObservedRequest asked, int replica)
    {
        if (!asked.Exchange.TryGetReplyOf(replica, out var reply, out var at))
            return $"replica {replica}   no reply";
        var verdict = asked.MatchOf(replica) switch
        {
            ReplyMatch.Equal => "equal",
            ReplyMatch.Different => "DIFFERENT",
            _ => "",
        };
        return string.Create(
                CultureInfo.InvariantCulture,
                $"replica {replica}   {Of(reply), -18} sequence {reply.Sequence.Value, -5} view {reply.View.Number, -3} {Of(at), 8}  {verdict}"
            )
            .TrimEnd();
    }

    private static object JsonOf(ObservedRequest asked, int replica)
    {
        var verdict = asked.MatchOf(replica);
        if (!asked.Exchange.TryGetReplyOf(replica, out var reply, out var at))
            return new { replica, verdict };
        return new
        {
            replica,
            verdict,
            says = Of(reply),
            reply.Status,
            reply.Sequence,
            reply.View,
            session = reply.Request.Session.Value,
            milliseconds = Milliseconds(at),
        };
    }
}
