using System.Security.Cryptography;

namespace OrleansPbft.GrainStore;

/// <summary>
/// A grain's subscription, as the names of its callback methods. If <paramref name="OnNext"/> is null, the grain itself
/// is the observer.
/// </summary>
/// <param name="Caller">
/// The caller that made the subscription, whose right to read is checked for each item; null if there was no caller.
/// </param>
/// <param name="Origin">The origin of the call that made the subscription.</param>
internal sealed record Subscription(string? OnNext, string? OnError, StoredCaller? Caller = null, string? Origin = null)
    : IStoredRecord<Subscription>
{
    public static Subscription Map(ref RecordCodec c, Subscription? r) =>
        new(
            c.Of("onNext"u8, r?.OnNext),
            c.Of("onError"u8, r?.OnError),
            c.Of("caller"u8, r?.Caller, Presence.Optional),
            c.Of("origin"u8, r?.Origin, Presence.Optional)
        );
}

/// <summary>Which replicated grains subscribe to which streams.</summary>
internal sealed class Subscriptions(ServiceState state)
{
    public const string ByGrain = "~subscription/";
    public const string ByStream = "~subscriber/";

    /// <summary>
    /// The limit on the explicit subscribers of a stream. One call's work budget suffices to
    /// publish the largest item to this many grains.
    /// </summary>
    public const int MaxSubscribers = 500;

    public IEnumerable<(GrainPath Grain, StreamPath Stream, Subscription Subscription)> All =>
        state
            .Range(Subscription.Format, ByGrain)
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

    public Subscription? Find(StreamPath stream, GrainPath grain)
    {
        CallBudget.Current?.Charge(GrainPrices.StepsPerLookup);
        return state.Get(Subscription.Format, KeyOf(stream, grain));
    }

    /// <summary>Finds the explicit subscriber that follows another, among those that a stream had at a revision of the state.</summary>
    public GrainPath? FindNext(StreamPath stream, GrainPath after, long revision)
    {
        var prefix = PrefixOf(stream);
        var next = state
            .Keys(prefix, from: $"{after}\0")
            .FirstOrDefault(path => state.Get(Formats.Int64, prefix + path) < revision);
        return next is null ? null : GrainPath.Parse(next);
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
            CallBudget.Current?.Charge(GrainPrices.StepsPerLookup + stream.Length);
            Remove(StreamPath.Parse(stream), grain);
        }
    }

    public IEnumerable<GrainPath> ExplicitSubscribersOf(StreamPath stream) =>
        state
            .Keys(PrefixOf(stream))
            .Select(static key =>
            {
                CallBudget.Current?.Charge(GrainPrices.StepsPerLookup + key.Length);
                return GrainPath.Parse(key)!.Value;
            });

    private static string KeyOf(StreamPath stream, GrainPath grain) => $"{ByGrain}{grain.Prefix}{stream}";

    private static string PrefixOf(StreamPath stream) =>
        ByStream + new GrainPath(Uri.EscapeDataString(stream.Namespace), stream.Key).Prefix;
}
