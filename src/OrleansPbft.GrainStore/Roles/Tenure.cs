namespace OrleansPbft.GrainStore;

/// <summary>A point in the past of a grain's key.</summary>
/// <param name="Entry">The number of the next entry of the key's history.</param>
/// <param name="Position">Precedes the later events and calls, and follows the earlier ones.</param>
internal readonly record struct Moment(long Entry, EventPosition Position) : IArrayRecord<Moment>
{
    public static Moment Map(ref RecordCodec c, Moment r) =>
        new(c.Of("entry"u8, r.Entry), c.Of("position"u8, r.Position, Formats.Position));

    public static RecordFormat<Moment?> OrNull { get; } = Formats.OrNull(Moment.Format);
}

/// <summary>A part of the past of a key that a reader may see. An owner has one for each grain that it has owned there.</summary>
/// <param name="Until">The exclusive end; null if it includes the present.</param>
internal readonly record struct Tenure(Moment From, Moment? Until) : IArrayRecord<Tenure>
{
    public static Tenure Map(ref RecordCodec c, Tenure r) =>
        new(c.Of("from"u8, r.From, Moment.Format), c.Of("until"u8, r.Until, Moment.OrNull));

    public static Tenure[] Always { get; } = [default];

    public bool Includes(long entry) => entry >= From.Entry && !(entry >= Until?.Entry);

    public bool Includes(EventPosition position) => position >= From.Position && !(position >= Until?.Position);
}
