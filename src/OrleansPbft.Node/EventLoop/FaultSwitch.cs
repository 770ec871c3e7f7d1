using OrleansPbft.Security;

namespace OrleansPbft.Node;

/// <summary>
/// Makes a replica faulty, and heals it, while it runs. Its loop looks here in each iteration. Thread-safe.
/// </summary>
/// <param name="replica">The replica.</param>
/// <param name="sink">Takes the messages that the faulty replica sends.</param>
/// <param name="time">The clock for messages that are held back.</param>
internal sealed class FaultSwitch(ReplicaId replica, IEnvelopeSink sink, TimeProvider time)
{
    public const string Disabled =
        "Fault injection is disabled. Set Pbft:FaultInjection:Enabled to true, or run in the Development environment, and start the silo again.";

    private readonly Lock _gate = new();
    private volatile ActiveFault? _current;

    /// <summary>The current fault; null while the replica is correct.</summary>
    public ActiveFault? Current => _current;

    /// <summary>
    /// Replaces the replica's behaviour. Null heals it. Setting the same behaviour again starts it anew.
    /// </summary>
    /// <param name="behaviour">What the replica does from now on.</param>
    /// <param name="fault">The name of the fault for people; null if it has none.</param>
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
