using OrleansPbft.Core;
using OrleansPbft.Simulator.Cluster;

namespace OrleansPbft.Simulator.Checkers;

/// <summary>
/// Checks that, after any crash, the storage of a correct replica holds a complete checkpoint that its journal proves.
/// The checkpoint must not be older than any state that the replica has saved or reported.
/// </summary>
/// <remarks>
/// The only exceptions are a running state transfer and injected damage. Even then, rows that are marked as verified
/// must be correct. No replica may find damage that the simulation did not inject.
/// </remarks>
internal sealed class StorageChecker(ProtocolOptions options, SimulationReport report)
{
    /// <summary>
    /// How many snapshots a replica may keep for its own work, in addition to one lease for each peer and the
    /// checkpoints of one log window.
    /// </summary>
    private const int SpareSnapshots = 12;

    private readonly Dictionary<ReplicaId, SequenceNumber> _reported = [];
    private readonly Dictionary<ReplicaId, int> _transfers = []; // transfers begun, but not yet reported as done

    public void BeganTransfer(SimulatedReplica replica, bool isRepair)
    {
        if (isRepair && !replica.WasSpoiled)
            throw new SimulationFailedException($"Storage: {replica.Id} finds damage, although nothing was spoiled.");
        _transfers[replica.Id] = _transfers.GetValueOrDefault(replica.Id) + 1;
    }

    public void Restarted(ReplicaId replica) => _transfers[replica] = 0;

    /// <summary>
    /// Checks that a state transfer or repair that the replica has just reported as done would survive a crash.
    /// </summary>
    public void Reported(SimulatedReplica replica, in ProtocolEvent what)
    {
        _reported[replica.Id] = what.Sequence;
        _transfers[replica.Id] = Math.Max(0, _transfers.GetValueOrDefault(replica.Id) - 1);
        CheckSaved(replica, replica.Disk.ReadAfterCrash(), isReported: true);
    }

    /// <summary>
    /// Checks the state from which the replica would restart. Returns false if the replica could not recover without
    /// its peers.
    /// </summary>
    public bool CheckSaved(SimulatedReplica replica, DiskContents disk, bool isReported = false)
    {
        var checkpoints = RecoveredCheckpoints.Read(disk.Records, default);
        var store = new StateStore(disk.Storage);
        var (id, state) =
            replica.Disk is JournalDisk ? (store.Id, store.State) : (checkpoints.Saved?.Id, checkpoints.Saved);
        var isSpoiled = !IsWhole(replica, state) || (replica.WasSpoiled && state is null);
        var promised = disk
            .Records.Where(
                static (record, i) =>
                    record.Subject is StateSnapshot || (i == 0 && record.Kind == JournalRecordKind.StableState)
            )
            .Select(static record => record.Sequence)
            .Append(_reported.GetValueOrDefault(replica.Id))
            .Max();
        if (!isSpoiled && (id?.Sequence ?? SequenceNumber.Zero) < promised)
            throw new SimulationFailedException(
                $"Storage: {replica.Id} has saved or reported the state at {promised}, but its disk has that at {id?.Sequence}."
            );
        if (id?.Sequence > checkpoints.Stable.Sequence)
            throw new SimulationFailedException(
                $"Storage: {replica.Id} has stored the state at {id.Value.Sequence} before its certificate."
            );
        var isFetching = replica.Machine.TransferProgress is not null || _transfers.GetValueOrDefault(replica.Id) > 0;
        if (
            isReported
            && !isFetching
            && state is null
            && promised > SequenceNumber.Zero
            && !replica.State.IsLost
            && disk.Storage.Damage == 0
        )
            throw new SimulationFailedException(
                $"Storage: {replica.Id} has reported the state at {promised}, but its rows are unverified."
            );
        return !isSpoiled
            && (id is null || (state is not null && (checkpoints.Proves(state) || state.Id == checkpoints.Saved?.Id)));
    }

    /// <summary>Checks the stable state and the saved state at the end of a run.</summary>
    public void CheckAtEnd(SimulatedReplica replica)
    {
        IsWhole(replica, replica.Machine.StableState);
        CheckSaved(replica, replica.Disk.ReadAfterCrash());
    }

    /// <summary>Checks that the storage engine keeps no more snapshots than are needed.</summary>
    /// <param name="wait">
    /// Lets the cluster run. A replica frees unused snapshots within a second, at its next heartbeat.
    /// </param>
    public void CheckSnapshots(SimulatedReplica replica, Action<TimeSpan> wait)
    {
        var limit = SpareSnapshots + options.Cluster.Replicas + (options.LogWindow / options.CheckpointInterval);
        if (Kept() > limit)
            wait(TimeSpan.FromSeconds(1) + (2 * options.HeartbeatInterval));
        if (Kept() > limit && replica.Machine.TransferProgress is null)
            throw new SimulationFailedException($"Storage: the engine of {replica.Id} keeps {Kept()} snapshots.");

        int Kept() => (replica.Disk as JournalDisk)?.Storage.Engine?.Snapshots ?? 0;
    }

    /// <summary>
    /// Verifies every range of a state against its digest. Returns false if a read fails because of injected damage.
    /// Any other damage fails the run.
    /// </summary>
    private bool IsWhole(SimulatedReplica replica, StateSnapshot? state)
    {
        try
        {
            foreach (var range in state?.Ranges ?? [])
            {
                if (
                    range.Verify([.. state!.Rows.Scan(range.Table, range.Keys)]) is null
                    && !(replica.State.IsLost && state.Storage == replica.State.Store.Storage)
                )
                    throw new SimulationFailedException(
                        $"Storage: {replica.Id} has wrong rows in the {range} of {state}."
                    );
                report.Count(range.Keys.From.Length > 0 ? Occurrence.SplitRangesVerified : Occurrence.RangesVerified);
            }

            return true;
        }
        catch (DamagedStateException) when (replica.WasSpoiled)
        {
            return false;
        }
    }
}
