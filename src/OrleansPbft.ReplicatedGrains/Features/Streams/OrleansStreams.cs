using Orleans.Providers.Streams.Common;

namespace OrleansPbft.ReplicatedGrains;

/// <summary>Converts between our streams and positions, and those of Orleans.</summary>
internal static class OrleansStreams
{
    public const string ProviderName = "OrleansPbft";

    private const int OperationBits = 24; // enough for the index of any operation in a batch

    /// <inheritdoc cref="StreamPath.Create" path="/exception"/>
    public static StreamPath PathOf(StreamId id) =>
        StreamPath.Create(id.GetNamespace() ?? "", id == default ? "" : id.GetKeyAsString());

    /// <summary>
    /// Converts an item's position in the event log to Orleans' own token type, which every silo and storage provider
    /// can serialize.
    /// </summary>
    public static StreamSequenceToken TokenOf(EventPosition position) =>
        new EventSequenceTokenV2((position.Sequence.Value << OperationBits) + position.Operation, position.Index);

    public static EventPosition PositionOf(StreamSequenceToken token) =>
        new(
            new(token.SequenceNumber >> OperationBits),
            (int)(token.SequenceNumber & ((1 << OperationBits) - 1)),
            token.EventIndex
        );

    extension(StreamPath stream)
    {
        public StreamId Id => StreamId.Create(stream.Namespace, stream.Key);
    }
}
