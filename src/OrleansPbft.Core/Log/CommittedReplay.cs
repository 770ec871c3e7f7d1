namespace OrleansPbft.Core;

/// <summary>Executes again what a replica committed before it restarted (rule D-3). It starts from the first state that the journal kept, and ends at
/// the last stable checkpoint, or at the last state that was fetched beyond it.</summary>
/// <remarks>
/// The journal names the certified digest of every stable checkpoint on the way, so a replay that goes wrong is noticed. Batches may be missing where
/// the replica once fetched a state. The replay then continues from that state. If the journal did not keep the state either, the replica is behind,
/// and fetches the state at the start of its window.
/// </remarks>
/// <param name="state">Executes the batches.</param>
/// <param name="self">The replica.</param>
/// <param name="checkpoints">The certified digests of stable checkpoints.</param>
/// <param name="kept">The states that the journal kept, in order.</param>
/// <param name="last">The last sequence number to execute here.</param>
/// <param name="reached">Receives the kept states, and those at the sequence numbers that <paramref name="isWanted"/> selects.</param>
/// <param name="isWanted">Returns true for a sequence number at which others may ask for the state.</param>
internal sealed class CommittedReplay(
    ReplicatedState state,
    ReplicaId self,
    IReadOnlyDictionary<SequenceNumber, Digest> checkpoints,
    Queue<StateSnapshot> kept,
    SequenceNumber last,
    List<StateSnapshot> reached,
    Predicate<SequenceNumber> isWanted)
{
    private readonly Dictionary<SequenceNumber, List<Batch>> _batches = []; // pre-prepared, but not executed yet: a window or two
    private readonly Dictionary<SequenceNumber, Digest> _committed = []; // committed, but not executed yet
    private readonly Outbox _outbox = new(); // takes the replies, which nobody needs: the sessions keep the results
    private bool _isWrong; // if so, nothing is executed until the next kept state

    /// <summary>Adds a proposal at n, from any view.</summary>
    public void Note(PrePrepare proposal)
    {
        if (proposal.Sequence <= state.LastExecuted || proposal.Sequence > last) return;
        if (!_batches.TryGetValue(proposal.Sequence, out var batches)) _batches.Add(proposal.Sequence, batches = []);
        batches.Add(proposal.Batch);
        ExecuteReady();
    }

    /// <summary>Notes that d committed at n.</summary>
    /// <exception cref="ArgumentException">The state at a stable checkpoint does not have the certified digest, and no later state was kept.</exception>
    public void Commit(in JournalRecord record)
    {
        if (record.Sequence <= state.LastExecuted || record.Sequence > last) return;
        _committed[record.Sequence] = record.Digest;
        ExecuteReady();
    }

    /// <summary>Continues from the next kept state. Returns false if there is none.</summary>
    /// <exception cref="ArgumentException">This service cannot have that state.</exception>
    public bool Skip()
    {
        if (!kept.TryDequeue(out var next)) return false;
        if (!state.RestoreSnapshot(next))
        {
            throw new ArgumentException(
                $"The state kept at {next.Sequence} does not have the digest d:{next.Digest} with this service and these options. Use those that it was kept with. "
                + $"If you already do, this replica's memory was damaged when it kept the state. {Advice.FetchFromOthers}");
        }

        reached.Add(next);
        _isWrong = false;
        ExecuteReady();
        return true;
    }

    private void ExecuteReady()
    {
        while (!_isWrong && state.LastExecuted.Next is var next && !(kept.TryPeek(out var later) && next >= later.Sequence)
            && _committed.TryGetValue(next, out var digest) && BatchOf(next, digest) is { } batch)
        {
            _committed.Remove(next);
            _batches.Remove(next);
            state.Execute(next, batch, View.Initial, self, _outbox);
            _outbox.Clear();
            if (checkpoints.TryGetValue(next, out var certified) && state.ComputeDigest() is var actual && actual != certified)
            {
                _isWrong = kept.Count > 0 ? true : throw new ArgumentException(
                    $"Executing the journal again gives d:{actual} at {next}, but the cluster certified d:{certified}. Use the program, runtime, time zone and "
                    + $"options that the journal was written with. If you already do, the service is not deterministic. {Advice.FetchFromOthers}");
            }
            else if (isWanted(next))
            {
                reached.Add(state.TakeSnapshot());
            }
        }
    }

    private Batch? BatchOf(SequenceNumber sequence, Digest digest) =>
        digest == BatchEncoding.Null.Digest ? BatchEncoding.Null : _batches.GetValueOrDefault(sequence)?.Find(batch => batch.Digest == digest);
}
