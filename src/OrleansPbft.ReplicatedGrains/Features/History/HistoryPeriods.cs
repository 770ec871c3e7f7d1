using OrleansPbft.Services;

namespace OrleansPbft.ReplicatedGrains;

/// <summary>Counts for each class how often an upgrade has turned its history on or off. That count is the class's <i>period</i>.</summary>
/// <remarks>
/// The history is on in odd periods. Changes may be missing between two entries of different periods. So readers learn
/// of a gap, although a class without a history writes nothing for it. An instance serves one snapshot of the state.
/// </remarks>
internal sealed class HistoryPeriods
{
    public const string Key = "~history-classes";

    private readonly List<ClassPeriod> _periods;
    private readonly bool _hasChanged;

    public HistoryPeriods(ServiceState state, GrainClasses classes)
    {
        _periods = state.Get<List<ClassPeriod>>(Key) ?? [];
        foreach (var grain in classes.All)
        {
            var period = Of(grain);
            if (int.IsOddInteger(period) == grain.History is not null)
                continue;
            _periods.Remove(new(grain.Name, period));
            _periods.Add(new(grain.Name, period + 1));
            _hasChanged = true;
        }
    }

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
        if (_hasChanged)
            state.Put(Key, _periods);
    }

    private readonly record struct ClassPeriod(string Grain, int Period);
}
