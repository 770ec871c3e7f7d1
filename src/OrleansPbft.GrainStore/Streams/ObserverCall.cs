namespace OrleansPbft.GrainStore;

/// <summary>A grain's call of a grain observer, as stored in the event log that the observer's client reads.</summary>
/// <param name="Observer">The id of the observer at its client.</param>
/// <param name="Interface">The full name of the interface that has the method, a comma, and the name of its assembly.</param>
/// <param name="Names">The parameter of each argument. The observer may have another version of the method.</param>
internal sealed record ObserverCall(string Observer, string Interface, Payload[] Args, string[] Names)
    : IStoredRecord<ObserverCall>
{
    public static ObserverCall Map(ref RecordCodec c, ObserverCall? r) =>
        new(
            c.Of("observer"u8, r?.Observer),
            c.Of("interface"u8, r?.Interface),
            c.Of("args"u8, r?.Args, Payload.ArrayFormat),
            c.Of("names"u8, r?.Names)
        );

    /// <summary>The name of the log of all such calls. The key of each event is the id of the observer's client.</summary>
    public const string Log = "~observers";
}
