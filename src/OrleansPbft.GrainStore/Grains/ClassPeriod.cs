namespace OrleansPbft.GrainStore;

/// <summary>How often an upgrade has turned a feature of a class on or off. The feature is on in odd periods.</summary>
/// <param name="Days">
/// After how many days the feature's rows expire, or 0 for never. Retained while the feature is off. Null for a feature
/// without a retention, and in an export of rc.3.
/// </param>
internal readonly record struct ClassPeriod(string Grain, int Period, int? Days = null) : IStoredRecord<ClassPeriod>
{
    public static ClassPeriod Map(ref RecordCodec c, ClassPeriod r) =>
        new(
            c.Of("grain"u8, r.Grain),
            c.Of("period"u8, r.Period),
            c.Of("days"u8, r.Days, Formats.Int32OrNull, Presence.Optional)
        );

    public static List<ClassPeriod> ReadAll(ServiceState state, string key) =>
        [.. state.Get(Formats.ArrayOf<ClassPeriod>(), key) ?? []];
}
