namespace OrleansPbft.GrainStore;

/// <summary>What the grains do under one <see cref="ProtocolOptions.FormatVersion"/>. No other code of grains compares versions.</summary>
internal readonly record struct GrainFormat(int Version)
{
    /// <summary>Failed work stays stored, held work counts against its member's share, and only work that needs an unmigrated grain waits for it.</summary>
    public bool KeepsWork => IsFrom(2);

    /// <summary>The repair of an index's last unindexed grain wakes held work.</summary>
    public bool WakesOnRepair => IsFrom(2);

    /// <summary>An erasure leaves a mark, and stream items and calls of observers name the grain that has sent them.</summary>
    public bool MarksErasures => IsFrom(2);

    /// <summary>The time of each removal is stored.</summary>
    public bool RecordsRemovals => IsFrom(2);

    /// <summary>Each removed value has its own time, and the members choose whether a migrated value's past stays readable.</summary>
    public bool ChoosesPasts => IsFrom(3);

    /// <summary>The entries of histories have call ids.</summary>
    public bool RecordsCallIds => IsFrom(2);

    /// <summary>A list counts the moves of its elements, and no cursor of a page lets its reader skip an entry or a key.</summary>
    public bool GuardsCursors => IsFrom(3);

    /// <summary>The change feed has the entries of histories.</summary>
    public bool FeedsHistory => IsFrom(2);

    /// <summary>The change feed serves owners: it reports who gains or loses a grain, and each owner's grains are indexed.</summary>
    public bool FeedsOwners => IsFrom(3);

    /// <summary>The change feed has the states that still have their defaults.</summary>
    public bool FeedsDefaults => IsFrom(2);

    /// <summary>Readers of a grain get the default of each state that it has never written.</summary>
    public bool ShowsDefaults => IsFrom(3);

    /// <summary>An index records its parts, and lists a grain while only some of them are null.</summary>
    public bool RecordsIndexParts => IsFrom(2);

    /// <summary>Stored owners name the getter that has computed them, and the owners of a deleted grain are kept apart.</summary>
    public bool TracksOwners => IsFrom(2);

    /// <summary>A nested call's failure that no grain handles fails the transaction.</summary>
    public bool FailsIfUnhandled => IsFrom(3);

    /// <summary>A stream item stays stored if its error handler changes nothing.</summary>
    public bool KeepsUnhandledItems => IsFrom(3);

    /// <summary>Work that is tried again keeps its last error, and is listed.</summary>
    public bool ListsRetries => IsFrom(3);

    /// <summary>An outbox request can name the domain that it is for.</summary>
    public bool AddressesDomains => IsFrom(3);

    /// <summary>An import carries failed work.</summary>
    public bool ImportsFailedWork => IsFrom(3);

    /// <summary>A failed item is not retried after the removal of its publisher's type, which deletes the marks of erasures.</summary>
    public bool RefusesRemovedPublishers => IsFrom(3);

    /// <summary>An import carries call ids, and those of the old silos hold at the new ones.</summary>
    public bool MovesCallIds => IsFrom(3);

    /// <summary>An import takes a grain whose line no export wrote for activated, and refuses a null that its class forbids.</summary>
    public bool GuardsWrittenLines => IsFrom(3);

    /// <summary>Domains publish sealing keys, and calls bring sealed values.</summary>
    public bool HasSealing => IsFrom(3);

    /// <summary>Clients upload files, whose operations the ledger leaves out.</summary>
    public bool HasFiles => IsFrom(3);

    /// <summary>A small grain has one row with its metadata and the marker of its events, and listings are constant rows.</summary>
    public bool JoinsRows => IsFrom(3);

    public static GrainFormat Of(ProtocolOptions options) => new(options.FormatVersion);

    /// <summary>That of a batch. A local cluster replays earlier batches with their own version.</summary>
    public static GrainFormat Of(in OperationContext batch) => new(batch.FormatVersion);

    private bool IsFrom(int version)
    {
        Invariant.RequireAtLeast(Version, 1, "a format is given, and never assumed");
        return Version >= version;
    }
}
