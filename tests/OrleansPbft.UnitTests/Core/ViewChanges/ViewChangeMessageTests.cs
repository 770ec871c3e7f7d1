namespace OrleansPbft.Core.Tests;

/// <summary>When two VIEW-CHANGEs are equal, and what no VIEW-CHANGE may contain.</summary>
public sealed class ViewChangeMessageTests
{
    private static readonly LogEntry Entry = new(new(5), Make.Digest("a"), new(1));

    [Fact]
    public void Two_view_changes_have_the_same_content_only_if_all_their_fields_are_equal()
    {
        var original = Of();

        Assert.True(original.HasSameContent(Of()));
        Assert.All(
            [
                Of(view: 4),
                Of(stable: 8),
                Of(sender: 2),
                Of(state: "other"),
                Of(prepared: [Entry with { Digest = Make.Digest("b") }]),
                Of(prepared: []),
                Of(prePrepared: [Entry with { View = new(2) }]),
                Of(prePrepared: []),
            ],
            other => Assert.False(original.HasSameContent(other) || other.HasSameContent(original))
        );
    }

    /// <summary>
    /// A NEW-VIEW disproves a batch that was prepared in an earlier view if it did not choose it. It never disproves
    /// one of its own view.
    /// </summary>
    [Theory]
    [InlineData(5, "a", 1, false)] // it was chosen
    [InlineData(5, "b", 1, true)]
    [InlineData(5, "b", 2, true)]
    [InlineData(5, "b", 3, false)] // prepared in this view
    [InlineData(6, "a", 2, true)] // a null batch was chosen
    [InlineData(7, "a", 2, true)] // nothing was chosen
    [InlineData(7, "a", 3, false)]
    [InlineData(4, "b", 1, false)] // below the starting checkpoint, so it has committed
    public void A_new_view_disproves_earlier_batches_that_it_did_not_choose(
        long sequence,
        string digest,
        long view,
        bool expected
    )
    {
        var decision = new ViewChangeDecision(
            new(new(4), Make.Digest("state")),
            [Make.Digest("a"), BatchEncoding.Null.Digest]
        );
        var newView = new NewView(new(3), [], decision, new(3));

        Assert.Equal(expected, newView.Disproves(new(new(sequence), Make.Digest(digest), new(view))));
    }

    private static ViewChange Of(
        long view = 3,
        long stable = 4,
        int sender = 1,
        string state = "state",
        LogEntry[]? prepared = null,
        LogEntry[]? prePrepared = null
    ) =>
        new(
            new(view),
            Claims.Certificate(new(new(stable), Make.Digest(state))),
            [.. prepared ?? [Entry]],
            [.. prePrepared ?? [Entry]],
            new(sender)
        );
}
