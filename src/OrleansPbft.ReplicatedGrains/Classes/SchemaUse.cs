namespace OrleansPbft.ReplicatedGrains;

/// <summary>Records that a call has loaded data of a grain class, or has stored a message for it.</summary>
internal readonly record struct SchemaUse(GrainClass Grain, MessageSlot? Slot = null);

/// <summary>
/// A kind of message that a grain class stores: the arguments of a one-way method, the input of a callback or a stream
/// observer, the kept result of a method, or a class of events, stream items or outbox requests.
/// </summary>
internal readonly record struct MessageSlot(SchemaKind Kind, string Key)
{
    public static MessageSlot OfEvent(Type type) => new(SchemaKind.Event, KnownTypes.NameOf(type));

    /// <summary>Lists the messages that the schema of a grain type describes; none without a schema.</summary>
    public static IEnumerable<MessageSlot> In(SchemaLine? schema) =>
        (schema?.Children ?? [])
            .Where(static line => line.IsMessage)
            .Select(static line => new MessageSlot(line.Kind, line.Key));

    /// <summary>Lists the slots that a class's signatures show. Only running its code shows the classes of events.</summary>
    public static IEnumerable<MessageSlot> DeclaredBy(GrainClass grain) =>
        grain
            .Methods.Select(static entry => entry.Method)
            .Where(static method => !method.IsReadOnly)
            .Select(static method => new MessageSlot(
                method.IsOneWay ? SchemaKind.Call : SchemaKind.Result,
                method.Name
            ))
            .Concat(
                TypeNames
                    .AncestorsOf(grain.Type)
                    .SelectMany(static ancestor => ancestor.GetMethods(TypeMember.Own))
                    .Where(method => grain.Callbacks.FindInput(method.Name) is not null)
                    .Select(static method => new MessageSlot(SchemaKind.Callback, method.Name))
            );
}
