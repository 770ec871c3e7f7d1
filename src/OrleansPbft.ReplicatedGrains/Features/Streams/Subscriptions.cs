using System.Security.Cryptography;
using System.Text;
using OrleansPbft.Core;
using OrleansPbft.Services;

namespace OrleansPbft.ReplicatedGrains;

/// <summary>
/// A grain's subscription, as the names of its callback methods. If <paramref name="OnNext"/> is null, the grain itself
/// is the observer.
/// </summary>
/// <param name="Caller">
/// The caller that made the subscription, whose right to read is checked for each item; null if there was no caller.
/// </param>
/// <param name="Origin">The <see cref="ScheduledWork.Origin"/> of the call that made the subscription.</param>
internal sealed record Subscription(string? OnNext, string? OnError, StoredCaller? Caller = null, string? Origin = null)
{
    /// <summary>Describes why a class cannot receive the items; null if it can.</summary>
    /// <inheritdoc cref="GrainCallbacks.Get" path="/exception"/>
    public string? FindLoss(GrainClass grain)
    {
        if (OnNext is not null)
            grain.Callbacks.Get(OnNext, parameters: 2);
        else if (
            !grain
                .Type.GetInterfaces()
                .Any(static contract =>
                    contract.Namespace?.StartsWith("Orleans.Streams", StringComparison.Ordinal) == true
                )
        )
            return "its class is no longer an IAsyncObserver.";
        if (OnError is not null)
            grain.Callbacks.Get(OnError, parameters: 1);
        return null;
    }
}

/// <summary>Which replicated grains subscribe to which streams.</summary>
internal sealed class Subscriptions(ServiceState state)
{
    public const string ByGrain = "~subscription/";
    public const string ByStream = "~subscriber/";

    /// <summary>
    /// The limit on the explicit subscribers of a stream. One call's work budget (<see cref="GrainMeter"/>) suffices to
    /// publish the largest item to this many grains.
    /// </summary>
    public const int MaxSubscribers = 500;

    public IEnumerable<(GrainPath Grain, StreamPath Stream, Subscription Subscription)> All =>
        state
            .Range<Subscription>(ByGrain)
            .Select(static entry => (Parse(entry.Key).Grain, Parse(entry.Key).Stream, entry.Value));

    /// <summary>
    /// Extracts the grain and the stream from a subscription's storage key, which begins with <see cref="ByGrain"/>.
    /// </summary>
    public static (GrainPath Grain, StreamPath Stream) Parse(string key)
    {
        var grain = GrainPath.OfPrefix(key[ByGrain.Length..]);
        return (grain, StreamPath.Parse(key[(ByGrain.Length + grain.Prefix.Length)..]));
    }

    public static Guid IdOf(StreamPath stream, GrainPath grain) =>
        new(SHA256.HashData(Encoding.UTF8.GetBytes(KeyOf(stream, grain))).AsSpan(0, 16));

    public static bool IsImplicit(GrainClass grain, GrainPath path, StreamPath stream) =>
        FindImplicit(grain, stream) == path;

    public bool Includes(GrainClass grain, GrainPath path, StreamPath stream) =>
        Find(stream, path) is not null || IsImplicit(grain, path, stream);

    public Subscription? Find(StreamPath stream, GrainPath grain)
    {
        GrainMeter.Charge(GrainPrices.StepsPerLookup);
        return state.Get<Subscription>(KeyOf(stream, grain));
    }

    /// <summary>Lists the explicit subscribers in the order of their paths, and the other, implicit ones.</summary>
    /// <exception cref="OperationRejectedException">
    /// The stream's key is not a valid grain key for a class that subscribes implicitly.
    /// </exception>
    public (GrainPath[] Explicit, GrainPath[] Implicit) SubscribersOf(StreamPath stream, GrainClasses classes)
    {
        GrainPath[] listed = [.. ExplicitSubscribersOf(stream)];
        return (
            listed,
            [.. classes.All.Select(grain => FindImplicit(grain, stream)).OfType<GrainPath>().Except(listed)]
        );
    }

    /// <summary>Returns the delivery of the same item to the next explicit subscriber; null if there is none.</summary>
    public StreamItem? NextDelivery(StreamItem item)
    {
        if (item.SubscribersAsOf is not { } revision)
            return null;
        Invariant.Require(item is { Error: null, Postponements: 0 }, "an item is passed to the next subscriber once");
        var prefix = PrefixOf(StreamPath.Parse(item.Name));
        var next = state
            .Keys(prefix, from: $"{item.Path}\0")
            .FirstOrDefault(path => state.Get<long>(prefix + path) < revision);
        if (next is null)
            return null;
        var (grain, key) = GrainPath.Parse(next)!.Value;
        return item with
        {
            Grain = grain,
            Key = key,
            Position = item.Position with { Index = item.Position.Index + 1 },
        };
    }

    /// <exception cref="OperationRejectedException">The stream has too many subscribers.</exception>
    public void Set(StreamPath stream, GrainPath grain, Subscription subscription)
    {
        var isNew = Find(stream, grain) is null;
        if (isNew && ExplicitSubscribersOf(stream).Count() >= MaxSubscribers)
            throw new OperationRejectedException(
                $"The stream {stream} has {MaxSubscribers} subscribers, which is the limit. Let some of them pass its items on to streams of their own."
            );
        state.Put(KeyOf(stream, grain), subscription);
        if (isNew)
            state.Put(PrefixOf(stream) + grain, state.Revision); // items that were published earlier are not delivered
    }

    public void Remove(StreamPath stream, GrainPath grain)
    {
        var existed = state.Delete(KeyOf(stream, grain));
        Invariant.RequireEqual(
            state.Delete(PrefixOf(stream) + grain),
            existed,
            "a stream lists exactly its subscribers"
        );
    }

    public void RemoveAll(GrainPath grain)
    {
        while (state.Keys(ByGrain + grain.Prefix).FirstOrDefault() is { } stream)
        {
            GrainMeter.Charge(GrainPrices.StepsPerLookup + stream.Length);
            Remove(StreamPath.Parse(stream), grain);
        }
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

    private IEnumerable<GrainPath> ExplicitSubscribersOf(StreamPath stream) =>
        state
            .Keys(PrefixOf(stream))
            .Select(static key =>
            {
                GrainMeter.Charge(GrainPrices.StepsPerLookup + key.Length);
                return GrainPath.Parse(key)!.Value;
            });

    private static string KeyOf(StreamPath stream, GrainPath grain) => $"{ByGrain}{grain.Prefix}{stream}";

    private static string PrefixOf(StreamPath stream) =>
        ByStream + new GrainPath(Uri.EscapeDataString(stream.Namespace), stream.Key).Prefix;
}
