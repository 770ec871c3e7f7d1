using OrleansPbft.Services;

namespace OrleansPbft.ReplicatedGrains;

/// <summary>Counts for each class how often an upgrade has turned a feature on or off. That count is the class's <i>period</i>.</summary>
/// <remarks>
/// The feature is on in odd periods. Rows of an earlier period may have missed changes. So the feature can tell that,
/// although a class without the feature writes nothing for it. An instance serves one snapshot of the state.
/// </remarks>
internal sealed class ClassPeriods
{
    private readonly string _key;
    private readonly List<ClassPeriod> _periods;

    /// <param name="key">The key of the row that has the periods of this feature.</param>
    public ClassPeriods(ServiceState state, string key, GrainClasses classes, Func<GrainClass, bool> isOn)
    {
        _key = key;
        _periods = state.Get<List<ClassPeriod>>(key) ?? [];
        foreach (var grain in classes.All)
        {
            var period = Of(grain);
            if (int.IsOddInteger(period) == isOn(grain))
                continue;
            _periods.Remove(new(grain.Name, period));
            _periods.Add(new(grain.Name, period + 1));
            Changed.Add(grain);
        }
    }

    /// <summary>The classes whose period is not stored yet.</summary>
    public List<GrainClass> Changed { get; } = [];

    public int Of(GrainClass grain)
    {
        foreach (var known in _periods)
        {
            if (known.Grain == grain.Name)
                return known.Period;
        }

        return 0;
    }

    public void Save(ServiceState state)
    {
        if (Changed is not [])
            state.Put(_key, _periods);
    }

    private readonly record struct ClassPeriod(string Grain, int Period);
}
