using OrleansPbft.Core;

namespace OrleansPbft.Node;

/// <summary>
/// Identifies one leader of one replica, by reference. A replica makes a new appointment when it starts, and whenever
/// it has lost its leader.
/// </summary>
internal sealed class LeaderAppointment(ReplicaId replica, ProtocolOptions options)
{
    public ReplicaId Replica => replica;

    public ProtocolOptions Options => options;
}

/// <summary>Everything that one iteration of a replica has for its leader.</summary>
/// <param name="Now">The replica's steady clock. The leader has no clock of its own.</param>
internal sealed record LeaderRound(LeaderAppointment Appointment, Instant Now, LeaderInput[] Inputs);

/// <summary>A leader's answer to a <see cref="LeaderRound"/>.</summary>
/// <param name="Effects">What the leader wants done, in order. The replica checks and performs the effects.</param>
/// <param name="Rounds">How many rounds the leader has taken. The replica sees from this whether any are missing.</param>
/// <param name="Queued">How many requests wait to be proposed.</param>
/// <param name="Outstanding">How many of the leader's proposals are not executed yet.</param>
internal sealed record LeaderAnswer(Effect[] Effects, long Rounds, int Queued, int Outstanding);

/// <summary>Gives a round to a leader on the calling thread.</summary>
/// <returns>The answer; null if the leader has failed.</returns>
internal delegate LeaderAnswer? LeaderCall(LeaderRound round);
