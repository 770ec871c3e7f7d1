namespace OrleansPbft.Node;

/// <summary>
/// Halts a replica whose journal is an older copy (docs/internals/persistence.md#older-copies). The replica signs how
/// far its journal is flushed. Its peers keep that position, and show it back to the replica.
/// </summary>
/// <remarks>
/// Only the replica's own signature can halt it, and it signs only what no crash can take back. A POSITION travels with
/// each HEALTH, so no vote waits for a signature or for the disk. The loop must call the replica's monitor first.
/// </remarks>
/// <param name="halts">
/// False in a local cluster. Its keys cannot be replaced, so it compares its journals before any replica starts.
/// </param>
internal sealed class PositionExchange(
    ReplicaLoop loop,
    LoopContext context,
    JournalPositions journal,
    PositionSigner signer,
    bool halts
) : ILoopObserver
{
    /// <summary>How often the peers' positions are saved while they change. The first of a run is saved sooner.</summary>
    public static readonly TimeSpan SaveInterval = TimeSpan.FromSeconds(10);

    private SignedPosition? _own;
    private ReplicaSet _checked; // the peers that have shown nothing that the journal lacks
    private ReplicaSet _forgers; // the peers that have shown a bad signature, which is verified only once
    private ReplicaSet _waiting; // the peers that get a POSITION in this iteration
    private Instant _saveAt;
    private Instant _hurryAt; // limits how often peers can cause a save
    private bool _hasNewRun;

    void ILoopObserver.OnStepping(in Arrival arrival)
    {
        if (arrival.Input.Kind != InputKind.Position || loop.Halted is not null)
            return;
        var (own, kept, peer) = arrival.Input.Position;
        if (halts && kept is not null && !_forgers.Contains(peer) && !journal.Contains(kept.Position))
        {
            if (signer.HasSigned(kept))
            {
                Halt(peer, kept.Position);
                return;
            }

            _forgers = _forgers.With(peer);
        }

        if (own is null || !_checked.Contains(peer))
            _waiting = _waiting.With(peer); // one of the two has just started, and should not vote unchecked for long
        _checked = _checked.With(peer);
        if (own is null)
            return;
        _hasNewRun |= own.Position.Nonce != journal.KeptOf(peer)?.Position.Nonce;
        journal.Keep(peer, own);
    }

    void ILoopObserver.OnSending(Instant now, ReplicaSet to, in Effect effect)
    {
        if (effect is not { Kind: EffectKind.Broadcast, IsVote: false, Message: HealthMessage })
            return;
        _waiting = to;
        if (journal.Current is var current && current != _own?.Position)
            _own = signer.Sign(current);
    }

    void ILoopObserver.OnPerformed()
    {
        // A peer gets our position only after the check. Otherwise a copy could overwrite the proof against itself.
        foreach (var peer in _waiting)
            loop.Send(
                peer,
                new PositionMessage(_checked.Contains(peer) ? _own : null, journal.KeptOf(peer), context.Replica)
            );
        _waiting = ReplicaSet.Empty;

        var now = context.Clock.Now;
        if (now >= (_hasNewRun ? _hurryAt : _saveAt) && journal.TryBeginSave())
            (_saveAt, _hurryAt, _hasNewRun) = (now.Plus(SaveInterval), now.Plus(HealthTracker.Interval), false);
    }

    void ILoopObserver.OnHalted(Exception reason) { }

    private void Halt(ReplicaId peer, JournalPosition position)
    {
        var reason = $"It lacks {position}, which its replica has signed, and which {peer} has kept.";
        try
        {
            journal.MarkOutdated(reason);
        }
        catch (Exception failure) when (failure is IOException or UnauthorizedAccessException)
        {
            reason += $" That could not be noted in the journal: {failure.Message}";
        }

        loop.Halt(
            new JournalLostException(
                $"The journal is an older copy. {reason} Bring the newest journal back, or declare it lost. See 'pbft docs members replace-a-lost-disk'."
            )
        );
    }
}
