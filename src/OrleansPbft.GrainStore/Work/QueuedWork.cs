namespace OrleansPbft.GrainStore;

/// <summary>Work that runs once.</summary>
/// <param name="Position">Orders the work items that are due at the same time.</param>
/// <param name="Sender">The path of the grain that has caused the work; null for an <see cref="OutboxCallback"/>.</param>
internal closed record QueuedWork(
    string Grain,
    string Key,
    string Name,
    long Due,
    EventPosition Position,
    string? Sender
) : ScheduledWork(Grain, Key, Name, Due)
{
    public override string SortKey => Position.ToSortable();
}

/// <summary>A call of a <c>[OneWay]</c> method that a grain has made.</summary>
/// <param name="Caller">
/// The client whose call made the sending grain send this call; null if there was none. The one-way call runs with that
/// client's rights. Other scheduled work gets no client's rights, because only here does the sender choose both the
/// receiver and the method that will use the rights.
/// </param>
internal sealed record OneWayCall(
    string Grain,
    string Key,
    string Name,
    long Due,
    EventPosition Position,
    string Sender,
    StoredCaller? Caller,
    Payload[] Args
) : QueuedWork(Grain, Key, Name, Due, Position, Sender)
{
    public override string Channel => ChannelOf(Sender!);

    public static string ChannelOf(string sender) => $"grain {sender}";

    public override string Describe() => "one-way call";

    public override FailedWork Keep(string error) => new(this, error, Missed: 0, Discards: []);
}
