namespace OrleansPbft.ReplicatedGrains;

/// <summary>Finds out whether the code of one <see cref="Invocation"/>, or of a call that it makes, changes anything.</summary>
/// <remarks>
/// The written rows do not tell. Loading and saving a grain may write too: for its activation, its migrations, its
/// defaults, its history, or a newer form of its values. So the watch begins after the loading, and ends before the saving.
/// </remarks>
internal sealed class EffectWatch
{
    private readonly GrainActivation _grain;
    private readonly GrainRecord _record;
    private readonly ValueSnapshot _fields;
    private readonly bool _wasDeleted;
    private long _revision; // the state's revision if the code itself writes no row
    private bool _hasEffect;

    public EffectWatch(GrainActivation grain)
    {
        (_grain, _record, _wasDeleted) = (grain, grain.Record.Copy(), grain.IsDeleted);
        _revision = grain.Transaction.State.Revision;
        if (grain.Class.HasFields)
            _fields = ValueSnapshot.Take(grain.Class.Fields, grain.Instance, grain.StateName);
        foreach (var value in grain.LoadedValues)
            value.Mark();
    }

    /// <summary>Takes the verdict on a nested call in place of its writes.</summary>
    public void OnNestedCall(long writes, bool hasEffect)
    {
        _revision += writes;
        _hasEffect |= hasEffect;
    }

    /// <summary>Notes the changes in memory before a reentrant call, which marks the same values anew.</summary>
    public void OnReentry() => _hasEffect = _hasEffect || HasChangedGrain();

    public bool HasEffect() => _hasEffect || _grain.Transaction.State.Revision != _revision || HasChangedGrain();

    private bool HasChangedGrain() =>
        _grain.IsDeleted != _wasDeleted
        || _grain.Record.Members.Count != _record.Members.Count
        || _grain.Record.Members.Any(member => _record.Find(member.Name)?.Span.SequenceEqual(member.Bytes.Span) != true)
        || (_grain.Class.HasFields && !_fields.Matches(_grain.Instance, _grain.StateName))
        || _grain.LoadedValues.Any(static value => value.HasChanged());
}
