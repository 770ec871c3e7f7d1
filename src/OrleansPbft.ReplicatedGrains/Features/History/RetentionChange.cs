namespace OrleansPbft.ReplicatedGrains;

/// <summary>Compares a class's <see cref="KeepHistoryAttribute.Days"/> with the stored days. A shorter retention needs consent.</summary>
internal readonly struct RetentionChange(GrainClass grain, ClassPeriod stored)
{
    public bool IsShorter =>
        grain.History?.Days is int days and > 0 && stored.Days is { } earlier && (earlier == 0 || days < earlier);

    private string Name =>
        Removal.NameOf("retention", FormattableString.Invariant($"{grain.Name}.{grain.History!.Days}"));

    /// <summary>The days that the state must have.</summary>
    public int? DaysWith(RemovalConsent consent) =>
        IsShorter && !consent.Allows(Name) ? stored.Days : grain.History?.Days ?? stored.Days;

    public Removal Describe(ServiceState state)
    {
        var prefix = $"{HistoryStore.Prefix}{grain.Name}/";
        var entries = state.Keys(prefix);
        var example = entries.FirstOrDefault() is { } first ? $"{GrainPath.OfPrefix($"{grain.Name}/{first}")}" : null;
        var earlier = stored.Days is int days and > 0 ? Removal.DescribeCount(days, "day") : "never";
        return new(
            Name,
            $"deletes the entries of histories after {Removal.DescribeCount(grain.History!.Days, "day")} instead of {earlier}. That applies to {Removal.DescribeCount(entries.LongCount(), "stored row", example)}."
        );
    }
}
