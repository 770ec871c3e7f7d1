using System.Diagnostics;

namespace OrleansPbft.Core.Tests;

public sealed class InvariantTests
{
    [Fact]
    public void A_violation_names_the_invariant_with_the_expected_and_the_actual_value()
    {
        View low = new(3),
            high = new(4);

        Assert.Equal("Invariant violated: x.", MessageOf(static () => Invariant.Require(false, "x")));
        Assert.Equal(
            "Invariant violated: x (expected v4, found v3).",
            MessageOf(() => Invariant.RequireEqual(low, high, "x"))
        );
        Assert.Equal(
            "Invariant violated: x (expected more than v3, found v3).",
            MessageOf(() => Invariant.RequireAbove(low, low, "x"))
        );
        Assert.Equal(
            "Invariant violated: x (expected at least v4, found v3).",
            MessageOf(() => Invariant.RequireAtLeast(low, high, "x"))
        );
        Assert.Equal(
            "Invariant violated: x (expected at most v3, found v4).",
            MessageOf(() => Invariant.RequireAtMost(high, low, "x"))
        );
    }

    [Fact]
    public void A_check_that_holds_allocates_nothing()
    {
        Check();
        var before = GC.GetAllocatedBytesForCurrentThread();

        Check();

        Assert.Equal(before, GC.GetAllocatedBytesForCurrentThread());

        static void Check()
        {
            Invariant.RequireEqual(Digest.Zero, Digest.Zero, "x");
            Invariant.RequireAbove(View.Initial.Next, View.Initial, "x");
            Invariant.RequireAtLeast(SequenceNumber.Zero, SequenceNumber.Zero, "x");
            Invariant.RequireAtMost(1L, 1L, "x");
        }
    }

    [Fact]
    public void The_value_of_an_event_can_be_read_only_as_the_type_of_its_kind()
    {
        var ignored = Effect.Report(ProtocolEventKind.Ignored, default, default, amount: 4).Event;

        Assert.Equal(IgnoreReason.Duplicate, ignored.IgnoreReason);
        Assert.Equal(
            "An event of kind Ignored has no Requests.",
            Assert.Throws<InvalidOperationException>(() => ignored.Requests).Message
        );
        Assert.StartsWith("Ignored", ignored.ToString(), StringComparison.Ordinal);
    }

    private static string MessageOf(Action check) => Assert.Throws<UnreachableException>(check).Message;
}
