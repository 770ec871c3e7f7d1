using FsCheck.Fluent;
using OrleansPbft.Tests;

namespace OrleansPbft.Core.Tests;

/// <summary>VC-4 as a whole: a committed batch is chosen whatever f liars say and whichever replicas are heard. The correct replicas can always decide.</summary>
public sealed class ViewChangeDecisionProperties
{
    [Fact]
    public void A_committed_batch_is_chosen_in_every_later_view()
    {
        var (carried, bases, waits, shown) = (0, 0, 0, 0);
        PropertyCheck.Holds(Gen.Choose(0, int.MaxValue), seed =>
        {
            var history = new ViewHistory(seed).Run(views: 7);
            carried += history.Carried;
            bases += history.Bases;
            waits += history.Waits;
            shown += history.Shown;
        });

        if (!PropertyCheck.IsThorough()) return;
        Assert.True(carried > 0 && bases > 0 && waits > 0 && shown > 0, $"vacuous: {carried} carried, {bases} bases, {waits} waits, {shown} shown");
    }
}
