using System.Globalization;
using System.Text;
using System.Text.Json;
using OrleansPbft.Services;

namespace OrleansPbft.ReplicatedGrains;

/// <summary>What a grain's record has of a collection that is not empty. As JSON it is an array of these numbers.</summary>
/// <param name="Id">
/// The revision of the state at which it got its first entry. Its keys have that in their prefix, so that it can be
/// filled again while the entries from before a <c>Clear</c> are still being deleted.
/// </param>
/// <param name="Head">For a queue, the index of its oldest element.</param>
internal readonly record struct CollectionHeader(long Id, int Count, long Head)
{
    public const string Entries = "~entry/";

    /// <summary>Hiding a prefix slows all reads until it is purged, so few entries are deleted at once.</summary>
    private const int MaxDeletedAtOnce = 32;

    public static CollectionHeader Parse(ReadOnlySpan<byte> json)
    {
        var reader = new Utf8JsonReader(json);
        reader.Read();
        return new(Next(ref reader), (int)Next(ref reader), Next(ref reader));

        static long Next(ref Utf8JsonReader reader) => reader.Read() ? reader.GetInt64() : 0;
    }

    /// <summary>The name of a collection in a record. The name of a state has no slash.</summary>
    public static string MemberOf(string collection) => collection + "/";

    /// <summary>The grain that owns this key of the replicated state; null if no collection has the key.</summary>
    public static GrainPath? OwnerOf(string key) =>
        key.StartsWith(Entries, StringComparison.Ordinal) ? GrainPath.OfPrefix(key[Entries.Length..]) : null;

    /// <summary>The collection that has this key of the replicated state, and the entry's key in it; null if none has.</summary>
    /// <exception cref="FormatException">It only begins like such a key.</exception>
    public static (GrainPath Grain, string Name, long Id, string Key)? Locate(string key) =>
        OwnerOf(key) is not { } grain ? null
        : key[(Entries.Length + grain.Prefix.Length)..].Split('/', 3) is [var name, var id, var entry]
            ? (grain, name, long.Parse(id, CultureInfo.InvariantCulture), entry)
        : throw new FormatException("It is not the key of an entry of a collection.");

    /// <summary>The prefix of its keys in the replicated state.</summary>
    public string PrefixIn(GrainPath grain, string collection) =>
        FormattableString.Invariant($"{Entries}{grain.Prefix}{collection}/{Id}/");

    public byte[] ToJson() => Encoding.ASCII.GetBytes(FormattableString.Invariant($"[{Id},{Count},{Head}]"));

    /// <summary>Deletes its entries, and charges the same for any count.</summary>
    public void DeleteEntries(ServiceState state, GrainPath grain, string collection)
    {
        GrainMeter.Charge(GrainTransaction.StepsPerEntry * Math.Min(Count, MaxDeletedAtOnce));
        var prefix = PrefixIn(grain, collection);
        if (Count > MaxDeletedAtOnce)
            state.DeletePrefix(prefix);
        else
            Array.ForEach([.. state.Keys(prefix)], key => state.Delete(prefix + key));
    }
}
