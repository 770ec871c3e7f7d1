using OrleansPbft.Core;

namespace OrleansPbft.Simulation.Checkers;

/// <summary>
/// A replica that lost its journal must send nothing that others count on until it takes part. It may take part only
/// beyond everything that it ever sent.
/// </summary>
internal sealed class IncarnationChecker(SimulationReport report)
{
    private readonly HashSet<ReplicaId> _learning = [];
    private readonly Dictionary<ReplicaId, SequenceNumber> _said = [];
    private readonly Dictionary<ReplicaId, View> _leftFor = [];

    /// <summary>Notes that the replica started without its journal.</summary>
    public void Joined(ReplicaId replica) => _learning.Add(replica);

    /// <summary>
    /// Checks a replica that takes part again, in <paramref name="view"/> and beyond <paramref name="sequence"/>.
    /// </summary>
    public void RecoveryCompleted(ReplicaId replica, IncarnationStage stage, View view, SequenceNumber sequence)
    {
        _learning.Remove(replica);
        var isNew = stage == IncarnationStage.Original;
        if (_said.TryGetValue(replica, out var said) && (isNew || sequence < said))
        {
            throw new SimulationFailedException(
                $"Incarnation: {replica} takes part{(isNew ? " as if it were new" : $" beyond {sequence}")}, and spoke at {said}."
            );
        }

        if (view < _leftFor.GetValueOrDefault(replica))
        {
            throw new SimulationFailedException(
                $"Incarnation: {replica} takes part in {view}, and sent a VIEW-CHANGE for {_leftFor[replica]}."
            );
        }

        report.Count(isNew ? Occurrence.IncarnationsOriginal : Occurrence.IncarnationsReturned);
    }

    /// <summary>Checks a replica that wants to answer a client.</summary>
    public void Answers(ReplicaId replica)
    {
        if (_learning.Contains(replica))
            throw new SimulationFailedException($"Incarnation: {replica} does not take part, and answers a client.");
    }

    /// <summary>Checks a message that a replica wants to send to its peers.</summary>
    public void Says(ReplicaId replica, in Input message)
    {
        if (
            !_learning.Contains(replica)
            || message.Kind is InputKind.Status or InputKind.FetchBatch or InputKind.FetchChunks
        )
            return;
        if (message.Kind == InputKind.Chunks && message.Chunks.Items.IsEmpty)
            return; // an answer that it has none
        // A lease, which binds it to nothing.
        if (message is { Kind: InputKind.Suspect, Suspect.IsFinal: false })
            return;
        throw new SimulationFailedException($"Incarnation: {replica} does not take part, and says {message}.");
    }

    /// <summary>Notes a message that the replica really sent.</summary>
    public void Sent(ReplicaId replica, in Input message)
    {
        SequenceNumber? said = message.Kind switch
        {
            InputKind.Vote => message.Vote.Sequence,
            InputKind.PrePrepare when message.PrePrepare.Sender == replica => message.PrePrepare.Sequence,
            _ => null,
        };
        if (said > _said.GetValueOrDefault(replica))
            _said[replica] = said.Value;
        if (message.Kind == InputKind.ViewChange && message.ViewChange.View > _leftFor.GetValueOrDefault(replica))
            _leftFor[replica] = message.ViewChange.View;
    }
}
