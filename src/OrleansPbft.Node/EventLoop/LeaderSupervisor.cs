namespace OrleansPbft.Node;

/// <summary>
/// A replica's side of the calls to its leader, which may run in a separate grain. The supervisor gathers the inputs of
/// each <see cref="LeaderRound"/>, passes each answer to the replica for checking, and appoints a new leader if the
/// current leader has failed or lost its state.
/// </summary>
/// <remarks>Only the loop calls its methods.</remarks>
internal sealed class LeaderSupervisor(Replica replica, LoopContext context)
{
    /// <summary>The shortest time between two replacements, so that a leader that always fails keeps no core busy.</summary>
    public static readonly TimeSpan ReplacementInterval = TimeSpan.FromMilliseconds(100);

    private readonly List<LeaderInput> _inputs = [];
    private LeaderAppointment? _appointment = new(context.Replica, context.Options); // null while the leader is lost
    private long _rounds; // under this appointment
    private Instant _mayReplaceAt;
    private Instant _tickAt = Instant.Never;
    private bool _wasPrimary; // in the last round

    public bool IsPrimary { get; private set; }

    /// <summary>When the leader has a time-out, or when a lost leader is replaced.</summary>
    public Instant WakeAt => _appointment is null ? _mayReplaceAt : _tickAt;

    /// <summary>How many requests waited at the leader after the last round.</summary>
    public int Queued { get; private set; }

    /// <summary>How many of the leader's proposals were not executed after the last round.</summary>
    public int Outstanding { get; private set; }

    /// <summary>Appoints a new leader if the previous leader was lost and <see cref="ReplacementInterval"/> allows it.</summary>
    /// <returns>True if the replica must take <see cref="Input.LeaderReplaced"/> before any other input.</returns>
    public bool TryReplace(Instant now)
    {
        if (_appointment is not null || now < _mayReplaceAt)
            return false;
        _appointment = new(context.Replica, context.Options);
        _mayReplaceAt = now.Plus(ReplacementInterval);
        return true;
    }

    /// <summary>Adds an input to the next round.</summary>
    public void Add(in LeaderInput input)
    {
        if (input.Subject is LeaderUpdate update)
            IsPrimary = update.IsPrimary;
        _inputs.Add(input);
    }

    /// <summary>Makes a round of the inputs that were added. Returns null if the leader need not be called.</summary>
    /// <remarks>
    /// A backup never waits for its leader, except once to say that it is no longer the primary. Inputs for a lost
    /// leader are dropped, because the replica repeats them for the next leader.
    /// </remarks>
    public LeaderRound? TakeRound(Instant now, Instant wallTime)
    {
        // The leader answers a tick with the time of its next time-out, so _tickAt can be cleared here. A replica that
        // has just become the primary sends a tick too, because ticks were dropped while it was a backup.
        if (now >= _tickAt || IsPrimary != _wasPrimary)
        {
            _tickAt = Instant.Never;
            _inputs.Add(LeaderInput.Tick);
        }

        LeaderRound? round = null;
        if ((IsPrimary || _wasPrimary) && _appointment is not null && _inputs.Count > 0)
        {
            // Every round repeats the wall time, because a leader that has lost its state would propose without it.
            _inputs.Add(LeaderInput.WallClock(wallTime));
            round = new(_appointment, now, [.. _inputs]);
            _wasPrimary = IsPrimary;
        }

        _inputs.Clear();
        return round;
    }

    /// <summary>Checks the answer to the last round, and returns the effects that may be performed.</summary>
    /// <param name="answer">Null if the call has failed.</param>
    public ReadOnlySpan<Effect> Accept(LeaderAnswer? answer)
    {
        // The leader's state is disposable, so its proposals are not trusted. A leader that has lost its state could
        // use a sequence number twice, and signing both proposals would make this replica equivocate.
        if (answer is null || !replica.TryAcceptProposals(answer.Effects))
        {
            Dismiss();
            return [];
        }

        (Queued, Outstanding) = (answer.Queued, answer.Outstanding);
        foreach (ref readonly var effect in answer.Effects.AsSpan())
        {
            if (effect.Kind == EffectKind.WakeAt)
                _tickAt = effect.At;
        }

        // A leader that has missed a round cannot harm safety, but lacks that round's requests. Replace the leader, or
        // those requests would wait for a time-out.
        if (answer.Rounds != ++_rounds)
            Dismiss();
        return answer.Effects;
    }

    private void Dismiss()
    {
        _appointment = null;
        _rounds = Queued = Outstanding = 0;
        _tickAt = Instant.Never;
    }
}
