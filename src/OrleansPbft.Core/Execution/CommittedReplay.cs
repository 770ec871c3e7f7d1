namespace OrleansPbft.Core;

/// <summary>
/// Rebuilds the state after a restart. It executes the committed batches in the journal again, from the newest saved
/// state up to the last stable checkpoint.
/// </summary>
/// <remarks>
/// The replay compares its state with each certified digest in the journal, so a wrong result is noticed. If a batch is
/// missing, the replica had stopped during a state transfer. The replay then ends early, and the replica fetches the
/// state from its peers. The same happens if a row is damaged.
/// </remarks>
internal sealed class CommittedReplay
{
    private readonly ReplicatedState _state;
    private readonly RecoveredCheckpoints _checkpoints;
    private readonly bool _isSkipped;

    // The batches that were proposed in any view, for each sequence number that is not executed yet.
    private readonly Dictionary<SequenceNumber, List<Batch>> _batches = [];
    private readonly Dictionary<SequenceNumber, Digest> _committed = [];
    private readonly EffectBuffer _discarded = new(); // the replies are not sent: a client can ask again

    /// <summary>Restores the newest saved state.</summary>
    /// <exception cref="ArgumentException">The saved state does not match these services and options.</exception>
    public CommittedReplay(ReplicatedState state, RecoveredCheckpoints checkpoints)
    {
        (_state, _checkpoints) = (state, checkpoints);
        // A failed read during an earlier replay may have left the stored rows marked as unverified. Verify them again:
        // if no peer has a later state, these rows are the only base from which the cluster can continue.
        if (
            !state.IsLost
            && state.Store is { State: null, UnverifiedState: { } rows }
            && rows.Sequence < checkpoints.Stable.Sequence
            && checkpoints.Proves(rows)
        )
            state.Store.VerifyAgain();
        // Rows are stored independently of the journal, so the storage may hold a later state than the journal names.
        // Use that state if a certificate proves it.
        var saved = state.Store.State is { } stored && checkpoints.Proves(stored) ? stored : checkpoints.Saved;
        // Without a usable saved state, the replay would start from the empty state and overwrite the rows that an
        // unfinished transfer has stored. Skip the replay, and keep those rows.
        _isSkipped = saved is null && state.Store.Id?.Sequence <= checkpoints.Stable.Sequence;
        if (saved is null)
            return;
        if (!TryRestore(saved))
        {
            throw new ArgumentException(
                $"The state kept at {saved.Sequence} does not have the digest d:{saved.Digest} with this service and these options. Use those that it was kept with. "
                    + $"If you already do, this replica's memory was damaged when it kept the state. {ErrorHints.FetchFromOthers}"
            );
        }

        if (state.Checkpoint.Id == saved.Id)
            Snapshots.Add(state.Checkpoint);
    }

    /// <summary>The states that peers may ask for: the saved one, and the one at the stable checkpoint.</summary>
    public List<StateSnapshot> Snapshots { get; } = [];

    /// <summary>Takes the next journal record, and executes every batch that is now known to be committed and next in order.</summary>
    /// <exception cref="ArgumentException">The state at a stable checkpoint does not have the certified digest.</exception>
    public void Add(in JournalRecord record)
    {
        if (
            _isSkipped
            || _state.IsLost
            || record.Sequence <= _state.LastExecuted
            || record.Sequence > _checkpoints.Stable.Sequence
        )
            return;
        // A replica keeps messages for at most 2 * LogWindow sequence numbers, so a record this far ahead means that an
        // earlier batch is missing. Ignore the record, or the rest of the journal would pile up in memory.
        if (record.Sequence > _state.LastExecuted.Plus(2L * _state.Options.LogWindow))
            return;
        if (record.Kind == JournalRecordKind.Committed)
            _committed[record.Sequence] = record.Digest;
        if (record.Subject is PrePrepare proposal)
        {
            _batches.TryAdd(record.Sequence, []);
            _batches[record.Sequence].Add(proposal.Batch);
        }

        while (!_state.HasEnded && !_state.IsLost && FindCommitted(_state.LastExecuted.Next) is { } batch)
            Execute(_state.LastExecuted.Next, batch);
    }

    private bool TryRestore(StateSnapshot saved)
    {
        try
        {
            return _state.Restore(saved);
        }
        catch (DamagedStateException)
        {
            return true; // the state is lost or behind, so the replica starts and fetches what it lacks
        }
    }

    private Batch? FindCommitted(SequenceNumber sequence) =>
        !_committed.TryGetValue(sequence, out var digest) ? null
        : digest == BatchEncoding.Null.Digest ? BatchEncoding.Null
        : _batches.GetValueOrDefault(sequence)?.Find(batch => batch.Digest == digest);

    private void Execute(SequenceNumber sequence, Batch batch)
    {
        _committed.Remove(sequence);
        _batches.Remove(sequence);
        var isExecuted = _state.Execute(sequence, batch, View.Initial, default, _discarded);
        _discarded.Clear();
        if (!isExecuted)
            return;
        // A batch that ends the epoch makes LastExecuted jump to the next checkpoint.
        sequence = _state.LastExecuted;
        if (!_checkpoints.Digests.TryGetValue(sequence, out var certified))
            return;
        if (_state.ComputeDigest() != certified)
        {
            if (_state.Damage.Find())
                return;
            throw new ArgumentException(
                $"Executing the journal again gives d:{_state.ComputeDigest()} at {sequence}, but the cluster certified d:{certified}. "
                    + "Use the services and options that the journal was written with. "
                    + $"If you already do, check this machine's memory. {ErrorHints.FetchFromOthers}"
            );
        }

        Invariant.Require(_state.Store.Save(_state.Checkpoint), "a replay goes on from the stored checkpoint");
        _state.Store.Storage.WriteOut();
        if (sequence == _checkpoints.Stable.Sequence)
            Snapshots.Add(_state.Checkpoint);
    }
}
