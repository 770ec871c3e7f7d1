using OrleansPbft.Services;

namespace OrleansPbft.ReplicatedGrains;

/// <summary>Orleans' streams and grain observers. Clients read the items and calls from logs of events.</summary>
internal sealed class StreamFeature : CallFeature
{
    public override RowKind[] Rows =>
        [new(Subscriptions.ByGrain, OnImport.Convert), new(Subscriptions.ByStream, OnImport.Rebuild)];

    public override byte[]? TryAnswer(BuiltInCall call) =>
        EventFeature.SourceOf(call) switch
        {
            (EventLog.Observers, _) => call.Transaction.User is null
                ? EventFeature.Answer(call, EventLog.Observers, $"{call.Transaction.Caller}")
                : throw new UnauthorizedAccessException(
                    "A user may not read the calls of the server's observers. Create the observer directly with the client that ForUser returns."
                ),
            var (log, key) when log.StartsWith(EventLog.Streams, StringComparison.Ordinal) => EventFeature.Answer(
                call,
                StreamPath.Parse($"{log[EventLog.Streams.Length..]}/{key ?? "*"}").Log,
                key
            ),
            _ => null,
        };
}
