using static OrleansPbft.Core.Tests.Claims;
using static OrleansPbft.Core.Tests.NewViewTests;
using static OrleansPbft.Core.Tests.ViewChangeTests;

namespace OrleansPbft.Core.Tests;

/// <summary>How long a replica waits until a view begins and makes progress.</summary>
public sealed class NewViewTimerTests
{
    private static readonly TimeSpan Moment = TimeSpan.FromMilliseconds(1);

    /// <summary>
    /// The view-change timer starts with a quorum of VIEW-CHANGEs, not before. If it expires before the NEW-VIEW
    /// arrives, the view is suspected.
    /// </summary>
    [Fact]
    public void The_wait_for_a_new_view_starts_at_q_view_changes()
    {
        var backup = new ReplicaUnderTest(self: 3);
        Leave(backup, 0, 2);
        backup.Tick(TimeSpan.FromMinutes(10));
        Assert.Empty(backup.Broadcast<Suspect>());
        backup.Step(Of(0, view: 1));
        backup.Tick(TimeSpan.FromMinutes(10));
        Assert.Empty(backup.Broadcast<Suspect>());

        backup.Step(Of(2, view: 1));
        backup.Tick(backup.Options.ViewChangeTimeout - Moment);
        Assert.Empty(backup.Broadcast<Suspect>());
        backup.Tick(Moment);

        Assert.Equal(new Suspect(new(1), new(3)) { At = backup.Now }, backup.Broadcast<Suspect>().First());
        Assert.Equal(
            SuspicionCause.NewViewOverdue,
            Assert.Single(backup.Events(ProtocolEventKind.Suspected)).SuspicionCause
        );
        Assert.Equal(new View(1), backup.Replica.View);
        backup.StepAll(GivesUp(0, view: 1), GivesUp(2, view: 1));
        Assert.Equal(new View(2), backup.Replica.View);
    }

    /// <summary>
    /// The view-change time-out doubles with each view without progress, up to a limit. Progress resets it.
    /// </summary>
    [Fact]
    public void The_wait_doubles_to_its_cap_and_progress_resets_it()
    {
        var backup = new ReplicaUnderTest(self: 9, replicas: 10, configure: static o =>
            o with
            {
                MaxViewChangeTimeout = TimeSpan.FromSeconds(10),
            }
        );
        List<double> waits = [];
        foreach (var view in new[] { 1, 2, 3, 4, 5, 6 })
            waits.Add(Wait(backup, view));
        Assert.Equal([2, 4, 8, 10, 10, 10], waits);

        backup.Step(NewView(backup, 6, [.. All(backup, 6)]));
        backup.Execute(Make.PrePrepare(1, Make.Batch(backup.Now, Make.Ping()), sender: 6, view: 6));

        Assert.Equal(2, Wait(backup, 7));
    }

    /// <summary>
    /// The view-change time-out also limits the time until a view's first progress. A view that begins with work and
    /// executes none is suspected.
    /// </summary>
    [Fact]
    public void A_view_without_progress_is_suspected()
    {
        var backup = new ReplicaUnderTest(self: 3);
        backup.Step(Known);
        Leave(backup, 0, 2);
        backup.Step(Choosing(backup, Known.Digest));

        backup.Tick(backup.Options.ViewChangeTimeout - Moment);
        Assert.Empty(backup.Broadcast<Suspect>());
        backup.Tick(Moment);

        Assert.NotEmpty(backup.Broadcast<Suspect>());
        Assert.Equal(
            SuspicionCause.NewViewOverdue,
            Assert.Single(backup.Events(ProtocolEventKind.Suspected)).SuspicionCause
        );
    }

    /// <summary>
    /// If there are several re-proposals, executing the first is not progress yet. Executing all of them is, and then
    /// requests have their usual time.
    /// </summary>
    [Theory]
    [InlineData(0, true)]
    [InlineData(1, true)]
    [InlineData(2, false)]
    public void A_view_has_made_progress_only_when_all_reproposals_are_executed(int executed, bool isSuspected)
    {
        // The request time-out does not expire here.
        var backup = new ReplicaUnderTest(self: 3, configure: static o =>
            o with
            {
                RequestTimeout = 2 * o.ViewChangeTimeout,
            }
        );
        PrePrepare[] proposals = [Known, Make.PrePrepare(2, Make.Ping(client: 2))];
        backup.StepAll(proposals);
        Leave(backup, 0, 2);
        LogEntry[] entries = [.. proposals.Select(static p => new LogEntry(p.Sequence, p.Digest, p.View))];
        backup.Step(
            NewView(
                backup,
                1,
                [
                    .. Enumerable
                        .Range(0, 3)
                        .Select(i => new ViewChange(
                            new(1),
                            CheckpointCertificate.Genesis,
                            i == 0 ? [] : [.. entries],
                            i == 0 ? [] : [.. entries],
                            new(i),
                            Make.Bytes($"naming {i}")
                        )),
                ]
            )
        );

        for (var n = 0; n < executed; n++)
        {
            foreach (var i in new[] { 0, 1, 2 })
                backup.Step(new Vote(VotePhase.Commit, new(1), new(n + 1), proposals[n].Digest, new(i)));
        }

        Assert.Equal(executed, backup.Replica.LastExecuted.Value);
        backup.Step(Make.Ping(client: 7));
        backup.Tick(backup.Options.ViewChangeTimeout - Moment);
        Assert.Empty(backup.Broadcast<Suspect>());
        backup.Tick(Moment);
        Assert.Equal(
            isSuspected,
            backup
                .Events(ProtocolEventKind.Suspected)
                .Any(static e => e.SuspicionCause == SuspicionCause.NewViewOverdue)
        );
    }

    /// <summary>A view without work is not suspected.</summary>
    [Fact]
    public void A_view_without_work_is_not_suspected()
    {
        var backup = new ReplicaUnderTest(self: 3);
        Leave(backup, 0, 2);
        backup.StepAll(Of(0, view: 1), Of(1, view: 1), Of(2, view: 1));
        backup.Step(NewView(backup, 1, Of(0, view: 1), Of(1, view: 1), Of(2, view: 1)));

        backup.Tick(TimeSpan.FromHours(2));

        Assert.Empty(backup.Broadcast<Suspect>());
    }

    /// <summary>
    /// After views without progress, a request may wait as long as the increased view-change time-out.
    /// </summary>
    [Fact]
    public void The_wait_for_progress_is_as_long_as_the_wait_for_a_view()
    {
        var backup = new ReplicaUnderTest(self: 9, replicas: 10);
        foreach (var view in new[] { 1, 2, 3 })
            Wait(backup, view);
        backup.Step(Make.Ping());
        backup.Step(NewView(backup, 4, [.. All(backup, 4)]));

        backup.Tick(TimeSpan.FromSeconds(16) - Moment);
        Assert.Empty(backup.Broadcast<Suspect>());
        backup.Tick(Moment);
        Assert.NotEmpty(backup.Broadcast<Suspect>());
        Assert.Equal(
            SuspicionCause.NewViewOverdue,
            Assert.Single(backup.Events(ProtocolEventKind.Suspected)).SuspicionCause
        );
    }

    /// <summary>
    /// Goes to <paramref name="view"/> with all others, and counts the seconds until this replica suspects it.
    /// </summary>
    private static double Wait(ReplicaUnderTest backup, long view)
    {
        backup.StepAll(All(backup, view));
        Assert.Equal((new View(view), false), (backup.Replica.View, backup.Replica.IsActive));
        for (var waited = 0.0; waited < 100; waited += 0.25)
        {
            if (backup.Broadcast<Suspect>().Any(suspect => suspect.View.Number == view))
                return waited;
            backup.Tick(TimeSpan.FromSeconds(0.25));
        }

        return double.NaN;
    }

    /// <summary>The VIEW-CHANGEs of a quorum of other replicas for <paramref name="view"/>.</summary>
    private static IEnumerable<ViewChange> All(ReplicaUnderTest backup, long view) =>
        Enumerable.Range(0, backup.Options.Cluster.Quorum).Select(i => Of(i, view: view));

    /// <summary>
    /// Only executing all re-proposals counts as progress, even if the COMMITs for the first arrive before the
    /// NEW-VIEW.
    /// </summary>
    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void Executing_the_first_reproposal_is_not_progress_even_if_its_commits_came_early(bool isEarly)
    {
        var backup = new ReplicaUnderTest(self: 3, configure: static o =>
            o with
            {
                RequestTimeout = 2 * o.ViewChangeTimeout,
            }
        );
        PrePrepare[] proposals = [Known, Make.PrePrepare(2, Make.Ping(client: 2))];
        backup.StepAll(proposals);
        Leave(backup, 0, 2);
        LogEntry[] entries = [.. proposals.Select(static p => new LogEntry(p.Sequence, p.Digest, p.View))];
        var newView = NewView(
            backup,
            1,
            [
                .. Enumerable
                    .Range(0, 3)
                    .Select(i => new ViewChange(
                        new(1),
                        CheckpointCertificate.Genesis,
                        i == 0 ? [] : [.. entries],
                        i == 0 ? [] : [.. entries],
                        new(i),
                        Make.Bytes($"naming {i}")
                    )),
            ]
        );

        if (!isEarly)
            backup.Step(newView);
        foreach (var i in new[] { 0, 1, 2 })
            backup.Step(new Vote(VotePhase.Commit, new(1), new(1), proposals[0].Digest, new(i)));
        if (isEarly)
            backup.Step(newView);

        Assert.Equal((1L, true), (backup.Replica.LastExecuted.Value, backup.Replica.IsActive));
        backup.Step(Make.Ping(client: 7));
        backup.Tick(backup.Options.ViewChangeTimeout);
        Assert.Contains(backup.Events(ProtocolEventKind.Suspected), static e =>
            e.SuspicionCause == SuspicionCause.NewViewOverdue
        );
    }
}
