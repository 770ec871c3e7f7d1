using OrleansPbft.Core;

namespace OrleansPbft.Node;

/// <summary>The timeline of the change to one view at one replica.</summary>
/// <param name="replicas">n; 0 if no messages are recorded.</param>
internal sealed class ViewTimeline(int replicas) : Timeline
{
    /// <summary>The replica's suspicion of the view that it left: which view, why and when.</summary>
    public (long View, SuspicionCause Cause, long At) Suspicion { get; set; }

    /// <summary>When the replica left its previous view.</summary>
    public long StartedAt { get; set; }

    /// <summary>When the new view became active here.</summary>
    public long EnteredAt { get; set; }

    /// <summary>The SUSPECTs of the previous view.</summary>
    public MessageExchange Suspects { get; private set; } = new(replicas);

    public MessageExchange ViewChanges { get; private set; } = new(replicas);

    /// <summary>The NEW-VIEW, under its sender, and when this replica sent it to peers.</summary>
    public MessageExchange NewViews { get; private set; } = new(replicas);

    /// <summary>
    /// Why the replica changed views, for metrics and spans. This is its own suspicion, or Joined if it followed f + 1
    /// others. It is Shown if the replica missed the change and was shown the new view.
    /// </summary>
    public string Cause =>
        StartedAt == 0 ? "Shown"
        : Suspicion.At == 0 ? "Joined"
        : Suspicion.Cause.ToString();

    public override Timeline Copy()
    {
        var copy = (ViewTimeline)base.Copy();
        (copy.Suspects, copy.ViewChanges, copy.NewViews) = (Suspects.Copy(), ViewChanges.Copy(), NewViews.Copy());
        return copy;
    }

    protected override void Clear()
    {
        (Suspicion, StartedAt, EnteredAt) = (default, 0, 0);
        Suspects.Clear();
        ViewChanges.Clear();
        NewViews.Clear();
    }
}
