namespace OrleansPbft.ReplicatedGrains;

/// <summary>A point in the past of a grain's key.</summary>
/// <param name="Entry">The number of the next entry of the key's history.</param>
/// <param name="Position">Precedes the later events and calls, and follows the earlier ones.</param>
[StoredAsArray]
internal readonly record struct Moment(long Entry, EventPosition Position);

/// <summary>A part of the past of a key that a reader may see. An owner has one for each grain that it has owned there.</summary>
/// <param name="Until">The exclusive end; null if it includes the present.</param>
[StoredAsArray]
internal readonly record struct Tenure(Moment From, Moment? Until)
{
    public static Tenure[] Always { get; } = [default];

    public bool Includes(long entry) => entry >= From.Entry && !(entry >= Until?.Entry);

    public bool Includes(EventPosition position) => position >= From.Position && !(position >= Until?.Position);
}
