namespace OrleansPbft.Core;

/// <summary>The kinds of input for a <see cref="Leader"/>.</summary>
internal enum LeaderInputKind : byte
{
    /// <summary>Nothing; never a valid input.</summary>
    None = 0,

    /// <summary>The replica hands over a request to order.</summary>
    Order,

    /// <summary>The replica reports its view and progress.</summary>
    Update,

    Tick,

    /// <summary>
    /// The wall clock was set, or has drifted from the monotonic clock whose time the leader gets with each input. The
    /// leader needs the wall clock for the batches' timestamps.
    /// </summary>
    WallClock,

    /// <summary>
    /// A client has used more than its fair share of the replica's processing time, so the leader proposes the requests
    /// of other clients first.
    /// </summary>
    Throttle,
}

/// <summary>
/// One input of a leader. It comes from the leader's own replica or from the code that runs both, never from a peer.
/// </summary>
internal readonly struct LeaderInput
{
    private readonly object? _subject;

    private LeaderInput(LeaderInputKind kind, object? subject, Instant wallTime = default)
    {
        Kind = kind;
        _subject = subject;
        WallTime = wallTime;
    }

    public LeaderInputKind Kind { get; }

    public static LeaderInput Tick => new(LeaderInputKind.Tick, null);

    /// <summary>The wall-clock time; valid only for <see cref="LeaderInputKind.WallClock"/>.</summary>
    public Instant WallTime { get; }

    public Request Request => (Request)_subject!;

    public LeaderUpdate Update => (LeaderUpdate)_subject!;

    /// <summary>
    /// The client to pause, and the end of the pause. Valid only for <see cref="LeaderInputKind.Throttle"/>.
    /// </summary>
    public (ClientId Client, Instant Until) Throttled => ((ClientId, Instant))_subject!;

    public static LeaderInput Throttle(ClientId client, Instant until) =>
        new(LeaderInputKind.Throttle, (client, until));

    /// <summary>The wall clock shows <paramref name="time"/> now.</summary>
    public static LeaderInput WallClock(Instant time) => new(LeaderInputKind.WallClock, null, time);

    public static LeaderInput Of(Request request) => new(LeaderInputKind.Order, request);

    public static LeaderInput Of(LeaderUpdate update) => new(LeaderInputKind.Update, update);
}
