using System.Buffers;
using OrleansPbft.Core;
using OrleansPbft.Simulator.Cluster;

namespace OrleansPbft.Simulator.Checkers;

/// <summary>
/// At the end, a correct replica's store must hold exactly what the agreed order gives when every request is executed
/// once.
/// </summary>
/// <remarks>Everything that was acknowledged is in that order (<see cref="ReplyChecker"/>). So
/// no crash loses or repeats an acknowledged write.</remarks>
internal sealed class FinalStateChecker
{
    private readonly SimulationReport _report;
    private readonly HistoryModel _model;

    public FinalStateChecker(IReadOnlyList<Batch> history, ProtocolOptions options, SimulationReport report)
    {
        _report = report;
        _model = new(options);
        for (var i = 0; i < history.Count; i++)
            _model.Execute(i + 1, history[i]);
    }

    public void Check(SimulatedReplica replica)
    {
        foreach (var key in Workload.Keys)
        {
            var result = new ArrayBufferWriter<byte>();
            try
            {
                replica.Service.Query(KeyValueOperation.Get(key), result);
            }
            catch (DamagedStateException) when (replica.WasSpoiled)
            {
                return; // the replica has not yet noticed the injected damage; its digest was already compared
            }

            Check(replica.Id, key, result.WrittenMemory);
        }

        _report.Count(Occurrence.FinalStatesCompared);
    }

    /// <summary>Checks a replica's answer to a read of <paramref name="key"/>.</summary>
    public void Check(ReplicaId replica, string key, ReadOnlyMemory<byte> answer)
    {
        var expected = _model.Read(key);
        if (expected.Differs(new(OrleansPbft.ExecutionStatus.Done, answer)) is { } difference)
        {
            throw new SimulationFailedException($"Final state: {replica} holds at {key} {difference}.");
        }
    }
}
