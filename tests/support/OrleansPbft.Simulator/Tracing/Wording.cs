using System.Text;
using OrleansPbft.Core;

namespace OrleansPbft.Simulator.Tracing;

/// <summary>Describes messages in the terms of the PBFT paper, and names clients by their numbers.</summary>
internal sealed class Wording
{
    private readonly Dictionary<ClientId, int> _clients = [];

    public void RegisterClient(ClientId client, int number) => _clients[client] = number;

    public string Describe(in Input message) =>
        message.Kind switch
        {
            InputKind.Request => $"REQUEST {Describe(message.Request.Id)} {Operations(message.Request)}".TrimEnd(),
            InputKind.Read =>
                $"READ {message.Read.Number} [{string.Join("; ", message.Read.Operations.Select(operation => Operation(operation.Span)))}]",
            InputKind.PrePrepare =>
                $"PRE-PREPARE {message.PrePrepare.View} {message.PrePrepare.Sequence} d:{message.PrePrepare.Digest} "
                    + $"[{string.Join(", ", message.PrePrepare.Batch.Requests.Select(request => Describe(request.Id)))}]",
            InputKind.Vote =>
                $"{(message.Vote.Phase == VotePhase.Prepare ? "PREPARE" : "COMMIT")} {message.Vote.View} {message.Vote.Sequence} d:{message.Vote.Digest}",
            InputKind.Checkpoint => $"CHECKPOINT {message.Checkpoint.Sequence} d:{message.Checkpoint.Digest}",
            InputKind.Reply =>
                $"REPLY {message.Reply.View} {Describe(message.Reply.Request)} {message.Reply.Sequence} {Results(message.Reply)}",
            InputKind.Suspect => $"SUSPECT {message.Suspect.View}{(message.Suspect.IsFinal ? " for good" : "")}",
            InputKind.ViewChange => $"VIEW-CHANGE {Describe(message.ViewChange)}",
            InputKind.NewView =>
                $"NEW-VIEW {message.NewView.View} of {string.Join(',', message.NewView.ViewChanges.Select(static viewChange => viewChange.Sender.Index))}: "
                    + $"{Describe(message.NewView.Decision)}",
            InputKind.Draft => $"DRAFT {message.Draft.View} {message.Draft.Sequence} d:{message.Draft.Batch.Digest}",
            InputKind.Endorsement =>
                $"ENDORSEMENT {message.Endorsement.Sequence} c:[{string.Join(' ', message.Endorsement.Chain)}]",
            InputKind.FetchOutcomes => $"FETCH-OUTCOMES {message.FetchOutcomes.Sequence}",
            InputKind.Outcomes => $"OUTCOMES {message.Outcomes.Sequence}",
            InputKind.NullRequest => $"NULL-REQUEST {message.NullRequest.Sequence}",
            InputKind.FetchBatch => $"FETCH-BATCH {message.FetchBatch.Sequence} d:{message.FetchBatch.Digest}",
            InputKind.StableCheckpoint => $"STABLE-CHECKPOINT {message.StableCheckpoint.Certificate}",
            InputKind.FetchChunks => Without(message.FetchChunks.Sender, $"{message.FetchChunks}"),
            InputKind.Chunks => Without(message.Chunks.Sender, $"{message.Chunks}"),
            InputKind.Batch => $"BATCH {message.Batch.Sequence} d:{message.Batch.Batch.Digest}",
            InputKind.Status =>
                $"STATUS {message.Status.View}{(message.Status.IsActive ? "" : " changing")} h:{message.Status.StableCheckpoint} e:{message.Status.LastExecuted}",
            InputKind.Health => $"HEALTH {message.Health.View} e:{message.Health.LastExecuted}",
            _ => message.ToString(),
        };

    /// <summary>Describes an event of a replica. Null if other lines already show it.</summary>
    public static string? Describe(in ProtocolEvent what) =>
        what.Kind switch
        {
            ProtocolEventKind.Prepared => $"prepared {what.View} {what.Sequence} d:{what.Digest}",
            ProtocolEventKind.Committed => $"committed {what.View} {what.Sequence} d:{what.Digest}",
            ProtocolEventKind.Executed => $"executed {what.Sequence} ({what.Requests} requests)",
            ProtocolEventKind.CheckpointStable => $"checkpoint {what.Sequence} d:{what.Digest} is stable",
            ProtocolEventKind.RefusedBusy => $"refuses: {what.Requests} requests wait",
            ProtocolEventKind.Deferred => $"defers {what.Requests} requests",
            ProtocolEventKind.TransferStarted => $"fetches the state at {what.Sequence}",
            ProtocolEventKind.TransferCompleted => $"has the state at {what.Sequence}",
            ProtocolEventKind.StatesDiffer => $"ALARM: more than f replicas have different states at {what.Sequence}",
            ProtocolEventKind.StateDiverged =>
                $"ALARM: own state d:{what.Digest} at {what.Sequence} is not what a quorum certified",
            ProtocolEventKind.Suspected => $"suspects {what.View}: {what.SuspicionCause}",
            ProtocolEventKind.ViewChangeStarted => $"leaves all views before {what.View}",
            ProtocolEventKind.ViewEntered =>
                $"enters {what.View} from {what.Sequence} with {what.Reproposals} re-proposals",
            ProtocolEventKind.Ignored => $"ignores {what.IgnoreReason}",
            _ => null,
        };

    /// <summary>Removes the sender, because the line starts with it.</summary>
    private static string Without(ReplicaId sender, string text) =>
        text.Replace($" from {sender}", "", StringComparison.Ordinal);

    private static string Describe(ViewChange left)
    {
        var prepared = string.Join(
            ' ',
            left.Prepared.Select(static entry => $"{entry.Sequence}:{entry.Digest}@{entry.View}")
        );
        var prePrepared = string.Join(
            ' ',
            left.PrePrepared.Select(static entry => $"{entry.Sequence}:{entry.Digest}@{entry.View}")
        );
        return $"{left.View} h:{left.StableCheckpoint} P[{prepared}] Q[{prePrepared}]";
    }

    private static string Describe(ViewChangeDecision decision) => $"{decision}";

    public string Describe(RequestId id) => $"{NameOf(id.Client)}/{id.Session}/{id.Number}";

    private string NameOf(ClientId client) =>
        _clients.TryGetValue(client, out var number) ? $"c{number}" : client.ToString()[..8];

    private static string Operations(Request request) =>
        $"[{string.Join("; ", request.Operations.Select(operation => Operation(operation.Span)))}]";

    private static string Operation(ReadOnlySpan<byte> bytes)
    {
        var operation = Workload.Describe(bytes);
        return operation.Kind switch
        {
            WorkloadOperationKind.Nonsense => IsPrintable(bytes)
                ? Encoding.UTF8.GetString(bytes)
                : Convert.ToHexString(bytes),
            WorkloadOperationKind.Increment => $"increment {operation.Key} by {operation.By}",
            WorkloadOperationKind.Put => $"put {operation.Key} {operation.Value}",
            WorkloadOperationKind.Get => $"get {operation.Key}",
            _ => $"delete {operation.Key}",
        };
    }

    private static bool IsPrintable(ReadOnlySpan<byte> bytes) =>
        bytes.IndexOfAnyExceptInRange((byte)' ', (byte)'~') < 0;

    public static string Results(Reply reply)
    {
        if (reply.Status == ReplyStatus.Busy)
            return $"Busy, retry in {RetryHint.Decode(reply.Results.Span, default).TotalMilliseconds} ms";
        return reply.Status == ReplyStatus.Executed ? Results(reply.Results) : $"{reply.Status}";
    }

    public static string Results(ReadOnlyMemory<byte> encoding) =>
        OperationResults.TryRead(encoding, out var results)
            ? $"[{string.Join("; ", results.Select(Result))}]"
            : "nonsense";

    private static string Result(OperationResult result)
    {
        if (result.Status != ExecutionStatus.Done)
            return $"{result.Status} {BuiltInError.Describe(result.Data.Span)}".TrimEnd();
        return KeyValueResult.TryRead(result.Data, out var value)
            ? $"{value.Status} v{value.Version} {Encoding.UTF8.GetString(value.Value.Span)}".TrimEnd()
            : Convert.ToHexString(result.Data.Span);
    }

    public static string NameOf(MessageKind kind) =>
        kind switch
        {
            MessageKind.PrePrepare => "PRE-PREPARE",
            MessageKind.ViewChange => "VIEW-CHANGE",
            MessageKind.NewView => "NEW-VIEW",
            MessageKind.StableCheckpoint => "STABLE-CHECKPOINT",
            MessageKind.NullRequest => "NULL-REQUEST",
            MessageKind.FetchOutcomes => "FETCH-OUTCOMES",
            MessageKind.FetchBatch => "FETCH-BATCH",
            MessageKind.FetchChunks => "FETCH-CHUNKS",
            _ => kind.ToString().ToUpperInvariant(),
        };
}
