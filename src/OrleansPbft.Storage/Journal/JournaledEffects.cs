namespace OrleansPbft.Storage;

/// <summary>
/// Enforces the write-ahead rule for a replica's effects: no message is sent before the journal records that it relies
/// on are durable.
/// </summary>
/// <remarks>
/// <para>A reply to a client need not wait for the Committed record. Every replica of the committing quorum flushed the
/// batch as prepared before it sent its COMMIT, so the batch survives a crash of all replicas. The Committed record is
/// flushed before the replica next sends a message to a peer.</para>
/// <para>Silos and the simulator use this class in three steps: <see cref="Append"/>, then <see cref="Flush"/> if that
/// returned true, then <see cref="Perform"/>. Not thread-safe.</para>
/// </remarks>
internal sealed class JournaledEffects(IReplicaJournal journal)
{
    private bool _hasUnflushed; // true while appended records are not durable
    private bool _needsFlush; // true while buffered effects rely on records that are not durable

    /// <summary>Performs one effect that is neither a journal record nor a timer request.</summary>
    public delegate void Performer(Instant now, in Effect effect);

    /// <summary>The effect buffer that the replica's steps write to.</summary>
    public EffectBuffer Buffer { get; } = new();

    /// <summary>Appends the records in the effect buffer to the journal.</summary>
    /// <returns>
    /// True if a flush is needed: effects rely on the records, or changes of the state wait to be written to its
    /// database.
    /// </returns>
    /// <exception cref="JournalException">The journal has failed, or was fenced.</exception>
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

            // If a vote left before its record was durable, a crash could make the replica forget the vote and cast a
            // conflicting vote. A correct replica would then count against the f tolerated faults.
            _needsFlush |= _hasUnflushed && ReliesOnCommits(effect);
        }

        return _needsFlush || journal.HasUnwrittenRows;
    }

    /// <summary>
    /// Makes everything appended durable. After a <see cref="JournalOutOfSpaceException"/> it can be called
    /// again.
    /// </summary>
    /// <exception cref="JournalException">The records are not durable, so no buffered effect may be performed.</exception>
    public void Flush()
    {
        journal.Flush();
        _hasUnflushed = _needsFlush = false;
    }

    /// <summary>Performs the effects in order, and clears the effect buffer.</summary>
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

    /// <summary>
    /// A DRAFT or an ENDORSEMENT need not wait until our commit records are flushed. Like a reply, it relies only on
    /// the earlier batches being committed, which a quorum's durable votes ensure.
    /// </summary>
    private static bool ReliesOnCommits(in Effect effect) =>
        effect.Kind == EffectKind.Relay
        || (
            effect.Kind is EffectKind.Broadcast or EffectKind.Send
            && (effect.IsVote || effect.Message is not (Draft or Endorsement))
        );
}
