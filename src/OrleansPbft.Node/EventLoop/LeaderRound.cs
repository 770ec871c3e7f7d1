namespace OrleansPbft.Node;

/// <summary>
/// Identifies one instance of a replica's leader, by reference equality. A replica makes a new appointment when it
/// starts, and whenever its leader has failed or lost its state.
/// </summary>
internal sealed class LeaderAppointment(ReplicaId replica, ProtocolOptions options)
{
    public ReplicaId Replica => replica;

    public ProtocolOptions Options => options;
}

/// <summary>One call from a replica to its leader, with all inputs from one iteration of the replica's loop.</summary>
/// <param name="Now">The time of the replica's monotonic clock. The leader has no clock of its own.</param>
internal sealed record LeaderRound(LeaderAppointment Appointment, Instant Now, LeaderInput[] Inputs);

/// <summary>A leader's answer to a <see cref="LeaderRound"/>.</summary>
/// <param name="Effects">
/// The actions that the leader asks for, such as broadcasting a PRE-PREPARE, in order. The replica checks and performs
/// them.
/// </param>
/// <param name="Rounds">
/// How many rounds the leader has processed. The replica compares this with its own count to detect lost rounds.
/// </param>
/// <param name="Queued">How many requests wait to be proposed.</param>
/// <param name="Outstanding">How many of the leader's proposals are not executed yet.</param>
internal sealed record LeaderAnswer(Effect[] Effects, long Rounds, int Queued, int Outstanding);

/// <summary>Gives a round to a leader on the calling thread.</summary>
/// <returns>The answer; null if the leader has failed.</returns>
internal delegate LeaderAnswer? LeaderCall(LeaderRound round);
