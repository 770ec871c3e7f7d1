using Orleans.Providers.Streams.Common;
using Orleans.Streams;

namespace OrleansPbft.ReplicatedGrains;

/// <summary>Identifies a stream, such as <c>payments/alice</c>. The name of its provider does not matter.</summary>
internal readonly record struct StreamPath(string Namespace, string Key)
{
    public const string LogPrefix = "~stream:";
    public const string ProviderName = "OrleansPbft";

    private const int MaxNamespaceChars = 200;
    private const int MaxKeyChars = 1024;
    private const int OperationBits = 24; // enough for the index of any operation in a batch

    /// <summary>
    /// The name of the <see cref="EventLog"/> that stores the items of all streams in this namespace.
    /// </summary>
    public string Log => LogPrefix + Uri.EscapeDataString(Namespace);

    public StreamId Id => StreamId.Create(Namespace, Key);

    /// <exception cref="OperationRejectedException">
    /// The namespace or the key is too long, or the key is empty.
    /// </exception>
    public static StreamPath Of(StreamId id) =>
        Create(id.GetNamespace() ?? "", id == default ? "" : id.GetKeyAsString());

    /// <summary>Parses the format of <see cref="ToString"/>.</summary>
    /// <exception cref="OperationRejectedException">The text is not a valid stream path.</exception>
    public static StreamPath Parse(string text) =>
        text.Split('/', 2) is [var space, var key] ? Create(Uri.UnescapeDataString(space), key) : Create("", "");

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

    public override string ToString() => $"{Uri.EscapeDataString(Namespace)}/{Key}";

    private static StreamPath Create(string space, string key) =>
        space.Length <= MaxNamespaceChars && key.Length is > 0 and <= MaxKeyChars
            ? new(space, key)
            : throw new OperationRejectedException(
                $"A stream must have a namespace of up to {MaxNamespaceChars} characters, and a key of 1 to {MaxKeyChars}."
            );
}
