using OrleansPbft.Services;

namespace OrleansPbft.ReplicatedGrains;

/// <summary>What <see cref="ClassPeriods"/> stores for one class.</summary>
/// <param name="Days">
/// After how many days the feature's rows expire, or 0 for never. Retained while the feature is off. Null for a feature
/// without a retention, and in an export of rc.3.
/// </param>
internal readonly record struct ClassPeriod(string Grain, int Period, int? Days = null);

/// <summary>Counts for each class how often an upgrade has turned a feature on or off. That count is the class's <i>period</i>.</summary>
/// <remarks>
/// The feature is on in odd periods. Rows of an earlier period may have missed changes. The period identifies such
/// stale rows, although nothing is written while the feature is off. An instance serves one snapshot of the state.
/// </remarks>
internal sealed class ClassPeriods
{
    private readonly string _key;
    private readonly List<ClassPeriod> _periods;
    private readonly bool _isOutdated;

    /// <param name="key">The key of the row that has the periods of this feature.</param>
    /// <param name="daysOf">Gives a new <see cref="ClassPeriod.Days"/>; null to keep the stored value.</param>
    public ClassPeriods(
        ServiceState state,
        string key,
        GrainClasses classes,
        Func<GrainClass, bool> isOn,
        Func<GrainClass, ClassPeriod, int?>? daysOf = null
    )
    {
        _key = key;
        _periods = state.Get<List<ClassPeriod>>(key) ?? [];
        foreach (var grain in classes.All)
        {
            var stored = Find(grain);
            var isSwitched = int.IsOddInteger(stored.Period) != isOn(grain);
            var days = daysOf?.Invoke(grain, stored) ?? stored.Days;
            if (!isSwitched && days == stored.Days)
                continue;
            _periods.Remove(stored);
            _periods.Add(new(grain.Name, stored.Period + (isSwitched ? 1 : 0), days));
            _isOutdated = true;
            if (isSwitched)
                Changed.Add(grain);
        }
    }

    /// <summary>The classes whose period is not stored yet.</summary>
    public List<GrainClass> Changed { get; } = [];

    public int Of(GrainClass grain) => Find(grain).Period;

    public void Save(ServiceState state)
    {
        if (_isOutdated)
            state.Put(_key, _periods);
    }

    private ClassPeriod Find(GrainClass grain)
    {
        foreach (var known in _periods)
        {
            if (known.Grain == grain.Name)
                return known;
        }

        return default;
    }
}
