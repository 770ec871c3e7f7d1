namespace OrleansPbft.Core;

/// <content>From suspecting a view to leaving it, in the two steps of Bracha's broadcast (rule VC-14, ADR 0034).</content>
/// <remarks>A replica gives a view up when f + 1 suspect it. It goes on working there until q have given it up. So where one correct replica
/// leaves, f + 1 correct ones will bring all others along, and nobody ever has to believe a single replica.</remarks>
internal sealed partial class Replica
{
    private readonly View[] _viewsWanted; // for each replica: it has left, or given up, all views before this one

    /// <summary>The first view that this replica has not given up.</summary>
    private View WantedView => HasGivenUp ? _viewsWanted[_self.Index] : _view;

    private bool HasGivenUp => _viewsWanted[_self.Index] > _view;

    /// <summary>True when f + 1 others want a later view than ours. Either it is about to end, or we missed its end.</summary>
    private bool IsViewOver
    {
        get
        {
            var later = 0;
            for (var i = 0; i < _viewsWanted.Length; i++)
            {
                if (_viewsWanted[i] > _view && i != _self.Index) later++;
            }

            return later >= _cluster.WeakQuorum;
        }
    }

    private void NoteView(ReplicaId sender, View wanted)
    {
        if (wanted > _viewsWanted[sender.Index]) _viewsWanted[sender.Index] = wanted;
    }

    /// <summary>Gives up the view if f + 1 replicas suspect it, and later ones that f + 1 have given up. Leaves those that q have given up.</summary>
    /// <remarks>A learner does neither. It goes only where others are.</remarks>
    private void GiveUpOrLeave(Outbox outbox)
    {
        if (IsLearner || !IsSuspected) return;
        var wanted = IsViewOver ? ViewWantedBy(_cluster.WeakQuorum) : _view.Next;
        if (wanted > WantedView)
        {
            GiveUpBefore(wanted, outbox);
            SaySuspicion(outbox);
        }

        var next = ViewWantedBy(_cluster.Quorum);
        if (next > _view) ChangeView(next, outbox);
    }

    /// <summary>Gives up all views before <paramref name="wanted"/>. That is durable, because others may leave for it.</summary>
    private void GiveUpBefore(View wanted, Outbox outbox)
    {
        NoteView(_self, wanted);
        outbox.Add(Effect.Persist(JournalRecordKind.ViewsGivenUp, wanted, SequenceNumber.Zero, Digest.Zero));
        outbox.Add(Effect.Report(ProtocolEventKind.ViewGivenUp, new(wanted.Number - 1), LastExecuted));
    }

    /// <summary>The latest view such that this many replicas have given up all before it.</summary>
    private View ViewWantedBy(int replicas)
    {
        Span<View> wanted = stackalloc View[_viewsWanted.Length];
        _viewsWanted.CopyTo(wanted);
        wanted.Sort();
        return wanted[^replicas];
    }
}
