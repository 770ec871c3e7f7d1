using OrleansPbft.Core;

namespace OrleansPbft.Node;

/// <summary>
/// Holds one instance of <see cref="Leader"/>, the state machine that queues requests and puts them into batches for
/// the primary. The instance is discarded when the replica makes a new appointment. Not thread-safe.
/// </summary>
internal sealed class AppointedLeader(LeaderAppointment appointment)
{
    private readonly Leader _machine = new(appointment.Replica, appointment.Options);
    private readonly EffectBuffer _effects = new();
    private long _rounds;

    public LeaderAppointment Appointment => appointment;

    /// <summary>Passes an input to the leader: a request to queue, or an update from the replica.</summary>
    public void Take(Instant now, in LeaderInput input) => _machine.Take(now, input);

    /// <summary>
    /// Called after all inputs of one call from the replica (a round). Makes the batches that are due, and gives each
    /// the next sequence number.
    /// </summary>
    public LeaderAnswer ProposeBatches(Instant now)
    {
        _machine.Poll(now, _effects);
        var answer = new LeaderAnswer([.. _effects.Effects], ++_rounds, _machine.Queued, _machine.Outstanding);
        _effects.Clear();
        return answer;
    }
}

/// <summary>
/// Runs the leader on the replica's own thread instead of in a leader grain. Simulations use it, and so do silos that
/// share no Orleans cluster (a federation).
/// </summary>
internal sealed class InlineLeader
{
    private AppointedLeader? _leader;

    public LeaderAnswer Order(LeaderRound round)
    {
        if (_leader?.Appointment != round.Appointment)
            _leader = new(round.Appointment);
        foreach (var input in round.Inputs)
            _leader.Take(round.Now, input);
        return _leader.ProposeBatches(round.Now);
    }
}
