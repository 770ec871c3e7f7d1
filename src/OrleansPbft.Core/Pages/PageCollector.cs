using System.Collections;

namespace OrleansPbft.Core;

/// <summary>Deletes the pages that no needed state has, by mark and sweep (ADR 0053).</summary>
/// <remarks>
/// <para>The promise: no page is deleted that the saved state, a later one or a leased one has. A cycle marks the
/// oldest state that is needed, and sweeps only pages that are not newer than it. A later state has no other old
/// pages.</para>
/// <para>It looks at two pages for each one that is written, so there is about as much garbage as state.</para>
/// </remarks>
internal sealed class PageCollector(ReplicaContext context, PageStore pages) : ReplicaComponent(context)
{
    private const int PagesPerWrite = 2;
    private const int MaxPagesPerStep = 1024;

    /// <summary>A cycle goes on without writes too, but never wakes an idle replica.</summary>
    private const int PagesPerHeartbeat = 1024;

    private static readonly TimeSpan BetweenSteps = TimeSpan.FromMilliseconds(5);

    private Cycle? _cycle;
    private SequenceNumber _collected;
    private long _credit;
    private long _writes;
    private Instant _stepAt;
    private Instant _creditAt;

    public override void Poll()
    {
        // The state that is fetched need not follow from this replica's own.
        if (Replica.NeedsState)
            _cycle = null;
        if (Now < _stepAt || Replica.NeedsState)
            return;
        _stepAt = Now.Plus(BetweenSteps);
        if (_cycle is null && Replica.OldestNeededState is { } oldest && oldest.Sequence > _collected)
        {
            _cycle = new(
                pages,
                oldest.Sequence,
                [oldest, .. Replica.LeasedStates.Where(one => one.Sequence < oldest.Sequence)],
                Options.LeafBytes
            );
            _collected = oldest.Sequence;
        }

        (_credit, _writes) = (_credit + (PagesPerWrite * (pages.Writes - _writes)), pages.Writes);
        if (Now >= _creditAt)
            (_credit, _creditAt) = (_credit + PagesPerHeartbeat, Now.Plus(Options.HeartbeatInterval));
        var budget = (int)Math.Min(_credit, MaxPagesPerStep);
        _credit -= budget;
        if (budget > 0 && _cycle?.Step(budget) == false)
            _cycle = null;
    }

    private sealed class Cycle
    {
        private const int Probes = 4;
        private const int BitsPerLeaf = 32; // of the largest size. Most have two thirds of that

        private readonly PageStore _pages;
        private readonly SequenceNumber _horizon;
        private readonly Stack<(PageId Id, bool IsLeased)> _unread = [];
        private readonly BitArray _marked; // a Bloom filter. It differs in each cycle, so a later one deletes what it spares
        private PageId _swept;

        public Cycle(PageStore pages, SequenceNumber horizon, StateSnapshot[] states, int leafBytes)
        {
            (_pages, _horizon) = (pages, horizon);
            var roots = states.SelectMany(static state => state.Roots).ToArray();
            _marked = new(
                (int)Math.Clamp(roots.Sum(root => (root.Size / leafBytes) + 64) * BitsPerLeaf, 1, int.MaxValue)
            );
            foreach (var state in states)
            {
                foreach (var root in state.Roots)
                    Mark(root.Id, hasChildren: true, isLeased: state.Sequence < horizon);
            }
        }

        /// <summary>Looks at about so many pages. Returns false when the cycle is over.</summary>
        public bool Step(int budget)
        {
            while (budget > 0 && _unread.TryPop(out var next))
            {
                // Nobody repairs a state that is only leased, so its damage must not stop the collection.
                var page = next.IsLeased ? _pages.Find(next.Id) : _pages.Verify(next.Id);
                if (page is null && !next.IsLeased)
                    return false; // what is below it is not known
                foreach (var child in page?.References ?? [])
                    Mark(child.Id, hasChildren: page!.Level > 1, next.IsLeased);
                budget--;
            }

            return budget <= 0 || Sweep(_pages.Storage.List(_swept, budget));
        }

        private bool Sweep(IReadOnlyList<PageId> ids)
        {
            foreach (var id in ids)
            {
                if (id.Sequence > _horizon)
                    return false;
                if (!IsMarked(id))
                    _pages.Storage.Delete(id);
                _swept = id;
            }

            return ids.Count > 0;
        }

        private void Mark(PageId id, bool hasChildren, bool isLeased)
        {
            for (var probe = 0; probe < Probes; probe++)
                _marked[BitOf(id, probe)] = true;
            if (hasChildren)
                _unread.Push((id, isLeased));
        }

        private bool IsMarked(PageId id)
        {
            for (var probe = 0; probe < Probes; probe++)
            {
                if (!_marked[BitOf(id, probe)])
                    return false;
            }

            return true;
        }

        // The same bytes may have been written by several batches, so the sequence number counts too.
        private int BitOf(PageId id, int probe)
        {
            var salt = (ulong)(id.Sequence.Value + _horizon.Value) * 0xBF58476D1CE4E5B9;
            return (int)Math.BigMul((id.Digest.Word(probe) ^ salt) * 0x9E3779B97F4A7C15, (ulong)_marked.Length, out _);
        }
    }
}
