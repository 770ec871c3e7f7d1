using OrleansPbft.Core;

namespace OrleansPbft.Storage;

/// <summary>
/// The output of a replica and its leader, in front of its journal: nothing leaves before the records that it relies on are durable.
/// </summary>
/// <remarks>
/// <para>A reply does not rely on the record that its batch has committed: the quorum whose COMMITs made it commit had
/// flushed it as prepared, so it survives a crash of all replicas (ADR 0054). That record waits for the next flush,
/// which is at the latest before the machine next sends anything to a peer.</para>
/// <para>A silo and a simulation both perform a machine's effects through this, in three steps: <see cref="Append"/>,
/// <see cref="Flush"/> if that returned true, and <see cref="Perform"/>. One caller at a time.</para>
/// </remarks>
internal sealed class JournaledEffects(IReplicaJournal journal)
{
    private bool _hasUnflushed; // true while appended records are not durable
    private bool _needsFlush; // true while the effects rely on those

    /// <summary>Performs one effect that is neither a record nor a wake-up.</summary>
    public delegate void Performer(Instant now, in Effect effect);

    /// <summary>The output for the machine's steps.</summary>
    public EffectBuffer Buffer { get; } = new();

    /// <summary>Appends every record in the output.</summary>
    /// <returns>True if a flush is needed: effects rely on the records, or rows wait to be written.</returns>
    /// <exception cref="JournalException">Nothing can be made durable any more.</exception>
    public bool Append()
    {
        foreach (ref readonly var effect in Buffer.Effects)
        {
            if (effect.Kind == EffectKind.Persist)
            {
                _hasUnflushed = true;
                _needsFlush |= effect.Record.Kind != JournalRecordKind.Committed;
                journal.Append(effect.Record);
            }

            _needsFlush |= _hasUnflushed && effect.Kind is EffectKind.Broadcast or EffectKind.Send or EffectKind.Relay;
        }

        return _needsFlush || journal.HasUnwrittenRows;
    }

    /// <summary>
    /// Makes everything appended durable. After a <see cref="JournalOutOfSpaceException"/> it can be called
    /// again.
    /// </summary>
    /// <exception cref="JournalException">It is not durable, so nothing in the output may be performed.</exception>
    public void Flush()
    {
        journal.Flush();
        _hasUnflushed = _needsFlush = false;
    }

    /// <summary>Performs the effects in order, and empties the output.</summary>
    /// <param name="perform">Called with each effect that is neither a record nor a wake-up.</param>
    public void Perform(Instant now, Performer perform)
    {
        Invariant.Require(!_needsFlush, "nothing is sent before the records that it relies on are durable");
        foreach (ref readonly var effect in Buffer.Effects)
        {
            if (effect.Kind is not (EffectKind.Persist or EffectKind.WakeAt))
                perform(now, effect);
        }

        Buffer.Clear();
    }
}
