namespace OrleansPbft.Node;

/// <summary>The timeline of the change to one view at one replica.</summary>
/// <param name="replicas">The number of replicas; 0 if no messages are recorded.</param>
internal sealed class ViewTimeline(int replicas) : Timeline
{
    /// <summary>Which view this replica asked to end by sending a SUSPECT message, why it asked, and when.</summary>
    public (long View, SuspicionCause Cause, long At) Suspicion { get; set; }

    /// <summary>When the replica left its previous view.</summary>
    public long StartedAt { get; set; }

    /// <summary>When the new view became active here.</summary>
    public long EnteredAt { get; set; }

    /// <summary>The SUSPECT messages with which replicas asked to end the previous view.</summary>
    public MessageExchange Suspects { get; private set; } = new(replicas);

    public MessageExchange ViewChanges { get; private set; } = new(replicas);

    /// <summary>The NEW-VIEW messages that this replica has received or sent.</summary>
    public MessageExchange NewViews { get; private set; } = new(replicas);

    /// <summary>
    /// Why the replica changed views, for metrics and spans: the cause of its own suspicion, "Joined" if it followed f
    /// + 1 peers, or "Shown" if it missed the view change and only received the NEW-VIEW.
    /// </summary>
    public string Cause =>
        StartedAt == 0 ? "Shown"
        : Suspicion.At == 0 ? "Joined"
        : Suspicion.Cause.ToString();

    public static string[] Causes => ["Shown", "Joined", .. Enum.GetNames<SuspicionCause>()];

    public override Timeline Copy()
    {
        var copy = (ViewTimeline)base.Copy();
        copy.Suspects = Suspects.Copy();
        copy.ViewChanges = ViewChanges.Copy();
        copy.NewViews = NewViews.Copy();
        return copy;
    }

    protected override void Clear()
    {
        Suspicion = default;
        StartedAt = 0;
        EnteredAt = 0;
        Suspects.Clear();
        ViewChanges.Clear();
        NewViews.Clear();
    }
}
