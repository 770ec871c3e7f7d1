using System.Security.Cryptography;
using System.Text;
using OrleansPbft.Services;

namespace OrleansPbft.ReplicatedGrains;

/// <summary>The names of the methods that get a stream's items. Without <paramref name="OnNext"/>, the grain is the observer.</summary>
/// <param name="Caller">Who made the subscription, and must be allowed to read each item; null for nobody.</param>
internal sealed record Subscription(string? OnNext, string? OnError, StoredCaller? Caller = null);

/// <summary>Which replicated grains subscribe to which streams.</summary>
internal sealed class Subscriptions(ServiceState state)
{
    public const string ByGrain = "~subscription/";
    public const string ByStream = "~subscriber/";

    /// <summary>So many can get the largest item within the steps of one call.</summary>
    public const int MaxSubscribers = 500;

    public IEnumerable<(GrainPath Grain, StreamPath Stream, Subscription Subscription)> All =>
        state
            .Range<Subscription>(ByGrain)
            .Select(static one => (Parse(one.Key).Grain, Parse(one.Key).Stream, one.Value));

    /// <summary>Reads a key that begins with <see cref="ByGrain"/>.</summary>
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
        GrainMeter.Charge(GrainTransaction.StepsPerEntry);
        return state.Get<Subscription>(KeyOf(stream, grain));
    }

    /// <summary>Lists the explicit and the implicit subscribers, each once.</summary>
    /// <exception cref="OperationRejectedException">The stream's key is no key of an implicit subscriber.</exception>
    public GrainPath[] SubscribersOf(StreamPath stream, GrainClasses classes) =>
        [
            .. ExplicitSubscribersOf(stream)
                .Union(classes.All.Select(grain => FindImplicit(grain, stream)).OfType<GrainPath>()),
        ];

    /// <exception cref="OperationRejectedException">The stream has too many subscribers.</exception>
    public void Set(StreamPath stream, GrainPath grain, Subscription subscription)
    {
        if (Find(stream, grain) is null && ExplicitSubscribersOf(stream).Count() >= MaxSubscribers)
            throw new OperationRejectedException(
                $"The stream {stream} has {MaxSubscribers} subscribers, which is the limit. Let some of them pass its items on to streams of their own."
            );
        state.Put(KeyOf(stream, grain), subscription);
        state.PutJson(PrefixOf(stream) + grain, "0"u8);
    }

    public void Remove(StreamPath stream, GrainPath grain)
    {
        state.Delete(KeyOf(stream, grain));
        state.Delete(PrefixOf(stream) + grain);
    }

    public void RemoveAll(GrainPath grain)
    {
        while (state.Keys(ByGrain + grain.Prefix).FirstOrDefault() is { } stream)
        {
            GrainMeter.Charge(GrainTransaction.StepsPerEntry + stream.Length);
            Remove(StreamPath.Parse(stream), grain);
        }
    }

    /// <summary>As in Orleans, the grain has the stream's key, and a compound key has the namespace too.</summary>
    private static GrainPath? FindImplicit(GrainClass grain, StreamPath stream) =>
        stream.Namespace.Length > 0 && grain.ImplicitSubscriptions.Any(one => one.Predicate.IsMatch(stream.Namespace))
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
                GrainMeter.Charge(GrainTransaction.StepsPerEntry + key.Length);
                return GrainPath.Parse(key)!.Value;
            });

    private static string KeyOf(StreamPath stream, GrainPath grain) => $"{ByGrain}{grain.Prefix}{stream}";

    private static string PrefixOf(StreamPath stream) =>
        ByStream + new GrainPath(Uri.EscapeDataString(stream.Namespace), stream.Key).Prefix;
}
