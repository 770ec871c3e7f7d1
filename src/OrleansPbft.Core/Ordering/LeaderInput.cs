namespace OrleansPbft.Core;

/// <summary>What can happen to a <see cref="Leader"/>.</summary>
internal enum LeaderInputKind : byte
{
    /// <summary>Nothing; never a valid input.</summary>
    None = 0,

    /// <summary>The replica hands over a request to order.</summary>
    Order,

    /// <summary>The replica says where it stands.</summary>
    Update,

    /// <summary>Time passed.</summary>
    Tick,

    /// <summary>
    /// The host's wall clock was set, or has drifted from the host's steady clock, which steps are told.
    /// </summary>
    WallClock,

    /// <summary>The whole cluster is about to stop: propose up to the next checkpoint, and nothing after it.</summary>
    Close,
}

/// <summary>One input of a leader's step. It comes from the leader's own replica or host, never from a peer.</summary>
internal readonly struct LeaderInput
{
    private readonly object? _subject;

    private LeaderInput(LeaderInputKind kind, object? subject, Instant wallTime = default)
    {
        Kind = kind;
        _subject = subject;
        WallTime = wallTime;
    }

    /// <summary>What happened.</summary>
    public LeaderInputKind Kind { get; }

    /// <summary>Time passed.</summary>
    public static LeaderInput Tick => new(LeaderInputKind.Tick, null);

    /// <summary>The whole cluster is about to stop.</summary>
    public static LeaderInput Close => new(LeaderInputKind.Close, null);

    /// <summary>What the wall clock shows; only of kind <see cref="LeaderInputKind.WallClock"/>.</summary>
    public Instant WallTime { get; }

    /// <summary>The request; only of kind <see cref="LeaderInputKind.Order"/>.</summary>
    public Request Request => (Request)_subject!;

    /// <summary>The update; only of kind <see cref="LeaderInputKind.Update"/>.</summary>
    public LeaderUpdate Update => (LeaderUpdate)_subject!;

    /// <summary>The wall clock shows <paramref name="time"/> now.</summary>
    public static LeaderInput WallClock(Instant time) => new(LeaderInputKind.WallClock, null, time);

    /// <summary>A request to order.</summary>
    public static LeaderInput Of(Request request) => new(LeaderInputKind.Order, request);

    /// <summary>Where the replica stands.</summary>
    public static LeaderInput Of(LeaderUpdate update) => new(LeaderInputKind.Update, update);
}
