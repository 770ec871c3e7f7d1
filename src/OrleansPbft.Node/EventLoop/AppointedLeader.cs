namespace OrleansPbft.Node;

/// <summary>Holds a replica's current <see cref="Leader"/>. Not thread-safe.</summary>
/// <remarks>
/// A leader grain owns this object. Simulations and the silos of a federation call it on the replica's own thread
/// instead.
/// </remarks>
internal sealed class AppointedLeader
{
    private readonly EffectBuffer _effects = new();
    private LeaderAppointment? _appointment;
    private Leader? _leader;
    private long _rounds;

    /// <summary>
    /// Takes the new requests and updates of one call from the replica. Then makes the batches that are due, and gives
    /// each the next sequence number.
    /// </summary>
    public LeaderAnswer Order(LeaderRound round)
    {
        // The replica passes a new appointment to have the leader's state discarded. That happens when the epoch has
        // changed, or when an earlier call has failed or its answer was refused.
        if (_leader is null || _appointment != round.Appointment)
        {
            _appointment = round.Appointment;
            _leader = new(_appointment.Replica, _appointment.Options);
            _rounds = 0;
        }

        // All requests are queued before any is proposed, so that requests that arrived together share a batch.
        foreach (var input in round.Inputs)
            _leader.Take(round.Now, input);
        _effects.Clear();
        _leader.Poll(round.Now, _effects);
        return new([.. _effects.Effects], ++_rounds, _leader.Queued, _leader.Outstanding);
    }
}
