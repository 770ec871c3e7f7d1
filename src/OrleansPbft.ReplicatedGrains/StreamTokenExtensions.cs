namespace OrleansPbft;

/// <summary>Gets tokens with which a client or an ordinary grain resumes a stream of replicated grains.</summary>
public static class StreamTokenExtensions
{
    /// <summary>
    /// Gets the token up to which a subscription has handled all items. The token is also available before the first
    /// item, and after the subscription has ended. Any thread may call this method.
    /// </summary>
    /// <returns>The token for a later <c>SubscribeAsync</c>. An item still being handled is redelivered.</returns>
    /// <exception cref="ArgumentException">
    /// The subscription belongs to another stream provider, or to a replicated grain, which needs no token.
    /// </exception>
    public static StreamSequenceToken GetCurrentToken<T>(this StreamSubscriptionHandle<T> subscription) =>
        ClientStreamProvider.FindToken(subscription)
        ?? throw new ArgumentException(
            "Pass the subscription of a client or an ordinary grain to a stream of replicated grains.",
            nameof(subscription)
        );

    /// <summary>Converts a position, such as <see cref="PbftEventsExpiredException.ResumeAfter"/>.</summary>
    /// <returns>The token with which a subscription receives the items after that position.</returns>
    public static StreamSequenceToken ToStreamToken(this EventPosition position) => OrleansStreams.TokenOf(position);
}
