namespace OrleansPbft.Core;

/// <summary>
/// One input of a leader. It comes from the leader's own replica or from the code that runs both, never from a peer.
/// </summary>
/// <param name="Subject">A <see cref="Request"/> to order, a <see cref="LeaderUpdate"/>, or a <see cref="Pause"/>.</param>
/// <param name="WallTime">What the wall clock shows now, which the leader needs for the batches' timestamps.</param>
internal readonly record struct LeaderInput(object? Subject, Instant? WallTime = null)
{
    public static LeaderInput Tick => default;

    public static LeaderInput Throttle(ClientId client, Instant until) => new(new Pause(client, until));

    public static LeaderInput WallClock(Instant time) => new(Subject: null, time);

    public static LeaderInput Of(Request request) => new(request);

    public static LeaderInput Of(LeaderUpdate update) => new(update);

    /// <summary>
    /// A client has used more than its fair share of the replica's processing time, so the leader proposes the requests
    /// of other clients first.
    /// </summary>
    public sealed record Pause(ClientId Client, Instant Until);
}
