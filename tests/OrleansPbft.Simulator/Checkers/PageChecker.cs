using OrleansPbft.Core;
using OrleansPbft.Simulator.Cluster;

namespace OrleansPbft.Simulator.Checkers;

/// <summary>
/// A correct replica has every page of its saved state and of its stable one, except those that the plan has spoiled and
/// that it has not reported as repaired. So neither a crash nor the garbage collector costs a page that is needed, and
/// what is reported as fetched or repaired is on disk.
/// </summary>
internal sealed class PageChecker(SimulationReport report)
{
    private readonly List<(ReplicaId Replica, StateSnapshot State)> _stable = [];
    private readonly List<(ReplicaId Replica, Instant Began)> _repairing = [];
    private readonly Dictionary<ReplicaId, (Instant Began, SequenceNumber Sequence)> _repaired = [];
    private readonly Dictionary<ReplicaId, SequenceNumber> _reported = [];

    public void FoundDamage(SimulatedReplica replica, Instant now)
    {
        if (replica.SpoiledPages.Count == 0)
            throw new SimulationFailedException($"Pages: {replica.Id} misses a page, although none was spoiled.");
        _repairing.Add((replica.Id, now));
    }

    public void Restarted(ReplicaId replica) => _repairing.RemoveAll(one => one.Replica == replica);

    /// <summary>Takes the report of a transfer or a repair as a promise, and checks what a crash would leave now.</summary>
    public void Reported(SimulatedReplica replica, in ProtocolEvent what)
    {
        _reported[replica.Id] = what.Sequence;
        if (what.Kind == ProtocolEventKind.StateRepaired)
        {
            var oldest = _repairing.FindIndex(one => one.Replica == replica.Id);
            _repaired[replica.Id] = (_repairing[oldest].Began, what.Sequence);
            _repairing.RemoveAt(oldest);
        }

        CheckSaved(replica, replica.Disk.ReadRecords());
    }

    public void BecameStable(ReplicaId replica, StateSnapshot state) => _stable.Add((replica, state));

    /// <summary>Checks the state with which a start from these records begins. False if it has a spoiled page.</summary>
    public bool CheckSaved(SimulatedReplica replica, IEnumerable<JournalRecord> records)
    {
        var saved = records
            .Select(static one => one.Subject)
            .OfType<StateSnapshot>()
            .OrderBy(static one => one.Sequence)
            .LastOrDefault();
        var reported = _reported.GetValueOrDefault(replica.Id);
        return (saved?.Sequence ?? SequenceNumber.Zero) >= reported
            ? Check(replica, saved)
            : throw new SimulationFailedException(
                $"Pages: {replica.Id} has reported the state at {reported}, which is not on its disk."
            );
    }

    /// <summary>Checks both states at the end of a run, and counts the earlier ones whose garbage is gone.</summary>
    public void CheckAtEnd(SimulatedReplica replica)
    {
        Check(replica, replica.Machine.StableState);
        CheckSaved(replica, replica.Disk.ReadRecords());
        var storage = replica.State.Pages.Storage;
        report.Count(
            Occurrence.StatesCollected,
            _stable.Count(one =>
                one.Replica == replica.Id
                && one.State.Storage == storage
                && one.State.Roots.Any(root =>
                    storage.Read(root.Id) is null && !replica.SpoiledPages.ContainsKey(root.Id)
                )
            )
        );
    }

    /// <summary>A repair covers the pages of its state that were spoiled before it began.</summary>
    private bool MayLack(SimulatedReplica replica, PageId page) =>
        replica.SpoiledPages.TryGetValue(page, out var spoiled)
        && !(
            _repaired.TryGetValue(replica.Id, out var repair)
            && spoiled < repair.Began
            && page.Sequence <= repair.Sequence
        );

    private bool Check(SimulatedReplica replica, StateSnapshot? state)
    {
        if (state is null)
            return true;

        var (pages, isWhole) = (new PageStore(state.Storage), true);
        for (Stack<PageReference> rest = new(state.Roots); rest.TryPop(out var next); )
        {
            var page = pages.Find(next.Id);
            if (page is null && !MayLack(replica, next.Id))
                throw new SimulationFailedException($"Pages: {replica.Id} lacks page {next.Id} of {state}.");

            isWhole &= page is not null;
            report.Count(page?.Level > 1 ? Occurrence.HighPagesVerified : Occurrence.PagesVerified);
            foreach (var child in page?.References ?? [])
                rest.Push(child);
        }

        return isWhole;
    }
}
