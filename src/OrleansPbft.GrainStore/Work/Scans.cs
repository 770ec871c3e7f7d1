namespace OrleansPbft.GrainStore;

/// <summary>The scan that fills an index. Its prefix is that of the index's rows.</summary>
/// <remarks>Calls maintain the index from its beginning, so the fill needs to visit each older grain only once.</remarks>
internal sealed record IndexFill(string Grain, string Key, string Name, long Due) : GrainScan(Grain, Key, Name, Due)
{
    public const string Kind = "fill";

    public override string Describe() => "fill of the index";
}

/// <summary>The scan that deletes the terms of a removed index from the <see cref="GrainMetadata"/>. It has the prefix of its rows.</summary>
internal sealed record IndexDrop(string Grain, string Key, string Name, long Due) : GrainScan(Grain, Key, Name, Due)
{
    public const string Kind = "drop";

    /// <summary>Differs from that of the index's fill, which may still be queued with the same due time.</summary>
    public override string SortKey => Prefix + Kind;

    public override string Describe() => "removal of the index";
}

/// <summary>The scan that moves the metadata of older or imported grains into <see cref="JoinedRow"/>s.</summary>
internal sealed record MetadataJoin(string Grain, string Key, string Name, long Due) : GrainScan(Grain, Key, Name, Due)
{
    public const string Kind = "join";

    /// <summary>The key of the row that exists once these scans have begun.</summary>
    public const string BegunKey = "~joined";

    public override string Describe() => "conversion of the";
}

/// <summary>The scan that computes the owners of the grains that predate their getter. Its prefix has the <see cref="OwnersGetter.Id"/>. Scans with another prefix fill an <see cref="OwnerIndex"/>.</summary>
/// <remarks>Unlike the fill of an index, it goes on while the state is full, because no owner could read otherwise.</remarks>
internal sealed record OwnerFill(string Grain, string Key, string Name, long Due) : GrainScan(Grain, Key, Name, Due)
{
    public const string Kind = "owners";

    public override string Describe() => "computation of";
}

/// <summary>
/// The scan that migrates the grains which nobody calls, and purges their retired values
/// (docs/internals/values.md#migrations).
/// </summary>
/// <param name="Retries">How many passes over the failed grains have left some.</param>
/// <param name="Entry">The entry at which the purge of the grain with the key goes on; null for none.</param>
/// <param name="Error">Why the slice has failed as a whole when it had only its first step; null if it has not.</param>
internal sealed record MigrationScan(
    string Grain,
    string Key,
    string Name,
    long Due,
    int Retries = 0,
    string? Entry = null,
    string? Error = null
) : GrainScan(Grain, Key, Name, Due)
{
    public const string Kind = "migration";

    public override string Describe() => "scan for";

    /// <remarks>Only a step that writes too much fails its slice, so that step is tried alone, and then counts as failed.</remarks>
    public override ScheduledWork AfterFailure(Instant now, string error) =>
        Error is not null ? base.AfterFailure(now, error)
        : MaxGrains == 1 ? this with { Due = now.Microseconds, Error = error }
        : this with { Due = now.Microseconds, Suspects = MaxSliceGrains };
}
