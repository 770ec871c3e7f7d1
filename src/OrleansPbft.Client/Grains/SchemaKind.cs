namespace OrleansPbft.Client;

/// <summary>What a <see cref="SchemaLine"/> describes. The lines of a grain are sorted in this order.</summary>
internal enum SchemaKind
{
    Grain,
    Fields,
    State,
    List,
    Queue,
    Set,
    Dictionary,
    Call,
    Callback,
    Observer,
    Event,
    Result,
    Tuple,
    Subscription,
    Retired,
    RetiredEvent,
    Migration,
    Class,
    Enum,
    Flags,
    Member,
    Derived,
    Value,
    Parameter,
    Was,

    /// <summary>Only a schema file has it. In the state, each index has its own <c>IndexParts</c>.</summary>
    Index,
}
