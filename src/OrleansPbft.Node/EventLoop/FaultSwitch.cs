namespace OrleansPbft.Node;

/// <summary>
/// Injects a fault into a running replica, and clears the fault. The replica's loop reads the switch in each iteration.
/// Thread-safe.
/// </summary>
/// <param name="sink">Receives the messages that the faulty replica sends.</param>
/// <param name="time">The clock for messages that are held back.</param>
internal sealed class FaultSwitch(ReplicaId replica, IEnvelopeSink sink, TimeProvider time)
{
    public const string Disabled =
        "Fault injection is disabled. Set Pbft:FaultInjection:Enabled to true, or run in the Development environment, and start the silo again.";

    private readonly Lock _gate = new();
    private volatile ActiveFault? _current;

    /// <summary>The current fault; null while the replica is correct.</summary>
    public ActiveFault? Current => _current;

    /// <summary>Replaces the replica's behaviour, and ends the previous fault.</summary>
    /// <param name="behaviour">The faulty behaviour; null to make the replica correct again.</param>
    /// <param name="fault">The fault's mode and argument, for display; null if the behaviour has no name.</param>
    public void Set(Behaviour? behaviour, Fault? fault = null)
    {
        lock (_gate)
        {
            var before = _current;
            _current = behaviour is null ? null : new(replica, behaviour, fault, sink, time);
            before?.End(isHealed: behaviour is null);
        }
    }
}
