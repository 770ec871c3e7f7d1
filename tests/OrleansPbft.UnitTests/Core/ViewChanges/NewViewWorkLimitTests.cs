using static OrleansPbft.Core.Tests.Claims;
using static OrleansPbft.Core.Tests.NewViewTests;
using static OrleansPbft.Core.Tests.ViewChangeTests;

namespace OrleansPbft.Core.Tests;

/// <summary>One peer can cause only limited work for a primary that has not begun its view yet.</summary>
public sealed class NewViewWorkLimitTests
{
    /// <summary>
    /// VIEW-CHANGEs for later views do not help this view to begin, and one Byzantine replica can send any number of
    /// them.
    /// </summary>
    [Fact]
    public void View_changes_of_one_Byzantine_replica_do_not_repeat_the_requests_for_missing_batches()
    {
        var primary = new ReplicaUnderTest(self: 1);
        Leave(primary);
        primary.StepAll(Naming(2, Known, prepared: true), Naming(3, Known));
        Assert.False(primary.Replica.IsActive);
        Assert.Equal(1, Fetches());

        primary.StepAll(Enumerable.Range(2, 1000).Select(static view => Of(sender: 0, view: view)));

        Assert.False(primary.Replica.IsActive);
        Assert.Equal(0, Fetches());

        int Fetches() => primary.Sent<FetchBatch>(2).Count() + primary.Sent<FetchBatch>(3).Count();
    }
}
