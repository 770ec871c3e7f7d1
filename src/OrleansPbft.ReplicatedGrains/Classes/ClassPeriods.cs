namespace OrleansPbft.ReplicatedGrains;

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
        _periods = ClassPeriod.ReadAll(state, key);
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
            state.Put(_key, _periods.ToArray());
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
