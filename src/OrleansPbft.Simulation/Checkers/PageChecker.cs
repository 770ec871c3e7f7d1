using OrleansPbft.Core;
using OrleansPbft.Simulation.Cluster;

namespace OrleansPbft.Simulation.Checkers;

/// <summary>
/// A correct replica has every page of its saved state and of its stable one, except those that the plan has spoiled. So
/// neither a crash nor the garbage collector costs a page that is needed.
/// </summary>
internal sealed class PageChecker(SimulationReport report)
{
    private readonly List<(ReplicaId Replica, StateSnapshot State)> _stable = [];

    public static void FoundDamage(SimulatedReplica replica)
    {
        if (replica.SpoiledPages.Count == 0)
            throw new SimulationFailedException($"Pages: {replica.Id} misses a page, although none was spoiled.");
    }

    public void BecameStable(ReplicaId replica, StateSnapshot state) => _stable.Add((replica, state));

    /// <summary>Checks the state with which a start from these records begins. False if it has a spoiled page.</summary>
    public bool CheckSaved(SimulatedReplica replica, IEnumerable<JournalRecord> records) =>
        Check(
            replica,
            records.Select(static one => one.Subject).OfType<StateSnapshot>().MaxBy(static one => one.Sequence)
        );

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
                && one.State.Roots.Any(root => storage.Read(root.Id) is null && !replica.SpoiledPages.Contains(root.Id))
            )
        );
    }

    private bool Check(SimulatedReplica replica, StateSnapshot? state)
    {
        if (state is null)
            return true;

        var (pages, isWhole) = (new PageStore(state.Storage), true);
        for (Stack<PageReference> rest = new(state.Roots); rest.TryPop(out var next); )
        {
            var page = pages.Find(next.Id);
            if (page is null && !replica.SpoiledPages.Contains(next.Id))
                throw new SimulationFailedException($"Pages: {replica.Id} lacks page {next.Id} of {state}.");

            isWhole &= page is not null;
            report.Count(page?.Level > 1 ? Occurrence.HighPagesVerified : Occurrence.PagesVerified);
            foreach (var child in page?.References ?? [])
                rest.Push(child);
        }

        return isWhole;
    }
}
