namespace OrleansPbft.ReplicatedGrains;

/// <summary>Fits the stored <see cref="Subscriptions"/> to the classes, which may also subscribe implicitly.</summary>
internal static class Subscribers
{
    public static bool IsImplicit(GrainClass grain, GrainPath path, StreamPath stream) =>
        FindImplicit(grain, stream) == path;

    public static bool Includes(
        this Subscriptions subscriptions,
        GrainClass grain,
        GrainPath path,
        StreamPath stream
    ) => subscriptions.Find(stream, path) is not null || IsImplicit(grain, path, stream);

    /// <summary>Lists the explicit subscribers in the order of their paths, and the other, implicit ones.</summary>
    /// <exception cref="OperationRejectedException">
    /// The stream's key is not a valid grain key for a class that subscribes implicitly.
    /// </exception>
    public static (GrainPath[] Explicit, GrainPath[] Implicit) SubscribersOf(
        this Subscriptions subscriptions,
        StreamPath stream,
        GrainClasses classes
    )
    {
        GrainPath[] listed = [.. subscriptions.ExplicitSubscribersOf(stream)];
        return (
            listed,
            [.. classes.All.Select(grain => FindImplicit(grain, stream)).OfType<GrainPath>().Except(listed)]
        );
    }

    /// <summary>Describes why a class cannot receive the items; null if it can.</summary>
    /// <inheritdoc cref="GrainCallbacks.Get" path="/exception"/>
    public static string? FindLoss(this Subscription subscription, GrainClass grain)
    {
        if (subscription.OnNext is not null)
            grain.Callbacks.Get(subscription.OnNext, parameters: 2);
        else if (
            !grain
                .Type.GetInterfaces()
                .Any(static contract =>
                    contract.Namespace?.StartsWith("Orleans.Streams", StringComparison.Ordinal) == true
                )
        )
            return "its class is no longer an IAsyncObserver.";
        if (subscription.OnError is not null)
            grain.Callbacks.Get(subscription.OnError, parameters: 1);
        return null;
    }

    /// <summary>
    /// Finds the grain of a class that implicitly subscribes to a stream, if any. As in Orleans, the grain's key is the
    /// stream's key, and the extension of a compound key is the namespace.
    /// </summary>
    private static GrainPath? FindImplicit(GrainClass grain, StreamPath stream) =>
        stream.Namespace.Length > 0
        && grain.ImplicitSubscriptions.Any(attribute => attribute.Predicate.IsMatch(stream.Namespace))
            ? new(
                grain.Name,
                grain.Interface.Normalize(
                    grain.Interface.KeyType.Contains('+') ? $"{stream.Key}+{stream.Namespace}" : stream.Key
                )
            )
            : null;
}
