using FsCheck.Fluent;
using OrleansPbft.Tests;

namespace OrleansPbft.Core.Tests;

/// <summary>
/// The decision as a whole: a committed batch is chosen whatever f Byzantine replicas say and whichever replicas are
/// heard. The correct replicas can always decide.
/// </summary>
[Trait("Category", "Long")]
public sealed class ViewChangeDecisionProperties
{
    [Fact]
    public void A_committed_batch_is_chosen_in_every_later_view()
    {
        var (carried, starts, waits) = (0, 0, 0);
        PropertyCheck.Holds(Gen.Choose(0, int.MaxValue), seed =>
        {
            var history = new ViewHistory(seed).Run(views: 7);
            carried += history.Carried;
            starts += history.Bases;
            waits += history.Waits;
        });

        if (!PropertyCheck.IsThorough())
            return;
        Assert.True(
            carried > 0 && starts > 0 && waits > 0,
            $"vacuous: {carried} carried, {starts} starts, {waits} waits"
        );
    }
}
