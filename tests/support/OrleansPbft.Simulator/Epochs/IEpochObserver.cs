using OrleansPbft.Core;

namespace OrleansPbft.Simulator.Epochs;

/// <summary>Sees the steps of all replicas in a run with epochs, and changes nothing.</summary>
internal interface IEpochObserver
{
    /// <summary>A replica has read its journal, after a crash or a handover, and is about to start.</summary>
    void OnRecovered(ReplicaProbe replica, IEnumerable<JournalRecord> records);

    /// <summary>
    /// Called after a step of a replica or its leader. The input's kind is <c>None</c> unless the replica processed an
    /// input.
    /// </summary>
    void OnStepped(ReplicaProbe replica, in Input input, ReadOnlySpan<Effect> effects);
}
