using OrleansPbft.Client;
using OrleansPbft.Services;

namespace OrleansPbft.ReplicatedGrains;

/// <summary>Writes the <see cref="ChangeFeed"/>, and answers the projections that follow it.</summary>
internal sealed class FeedFeature : CallFeature
{
    public override RowKind[] Rows => [new(ChangeFeed.ClassesKey, OnImport.Rebuild)];

    public override byte[]? TryAnswer(BuiltInCall call) =>
        call.Name switch
        {
            // Anybody may learn the feed's position, but not the keys in it.
            not nameof(GrainCall.ReadEvents) when EventFeature.SourceOf(call) is (EventLog.Changes, _) =>
                EventFeature.Answer(call, EventLog.Changes, key: null),
            _ => null,
        };

    /// <inheritdoc cref="EventFeature.EndWriting"/>
    public override void EndWriting(GrainImport import)
    {
        if (import.Classes.Fed.Length > 0)
            new EventLog(import.State, EventLog.Changes).Expire(import.Start);
    }
}
