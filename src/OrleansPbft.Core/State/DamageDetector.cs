namespace OrleansPbft.Core;

/// <summary>Finds and reports damage of the stored rows, and knows whether the state in memory has suffered from it.</summary>
internal sealed class DamageDetector(StateStore store)
{
    private long _repairedDamage = store.Storage.RepairedDamage; // at the last restore

    /// <summary>
    /// True from the moment that the storage is found damaged, until a repaired state is restored. The services may
    /// have stopped halfway, so nothing is executed or read meanwhile.
    /// </summary>
    public bool IsLost => store.Storage.Damage != _repairedDamage;

    private bool NeedsRepair => store.Storage.Damage != store.Storage.RepairedDamage;

    public void OnRestored() => _repairedDamage = store.Storage.RepairedDamage;

    /// <summary>
    /// Compares all stored rows with their certified checksums. Returns true if they differ: the state is then lost.
    /// </summary>
    /// <remarks>
    /// A missing or wrong row can make a service fail in any way, so call this method before reporting a failure as a
    /// bug of the application. It reads the whole state, so use it only for failures that would otherwise stop the
    /// replica.
    /// </remarks>
    public bool Find()
    {
        if (!NeedsRepair && store.State is not null && !store.HasSoundRanges())
            Report();
        return NeedsRepair;
    }

    /// <summary>
    /// Starts a repair, unless one is due or under way. Reads of the lost state keep failing until the repair has
    /// replaced that state. If they counted as new damage, each would make the repair start again.
    /// </summary>
    public void Report()
    {
        if (!NeedsRepair)
            store.Storage.ReportDamage();
    }

    public bool IsCauseOf(Exception failure)
    {
        if (failure is DamagedStateException)
            Report();
        return ReplicatedState.IsOfThisMachine(failure) ? NeedsRepair : Find();
    }

    /// <summary>
    /// Throws if the state is lost. A service may have swallowed the exception of a failed read, and its result would
    /// then differ from that of the other replicas.
    /// </summary>
    public void RequireState()
    {
        if (IsLost)
            throw new DamagedStateException();
    }
}
