using static OrleansPbft.Core.Tests.Claims;

namespace OrleansPbft.Core.Tests;

/// <summary>
/// Tests the view-change decision clause by clause (Castro and Liskov, TOCS 2002, section 4.5 and figure 4), and known
/// mistakes of other implementations. Each example is decided with its VIEW-CHANGEs in several orders.
/// </summary>
/// <remarks>
/// A prepared digest is re-proposed if it meets two conditions. A1: a quorum has prepared nothing that conflicts with
/// it in the same or a later view. A2: f + 1 replicas have pre-prepared it in the same or a later view.
/// </remarks>
public sealed class ViewChangeDecisionTests
{
    private const int Window = 8;

    [Theory]
    [InlineData(4)]
    [InlineData(5)]
    [InlineData(6)]
    [InlineData(7)]
    [InlineData(10)]
    public void Fewer_than_q_view_changes_decide_nothing(int replicas)
    {
        var cluster = new ClusterSize(replicas);

        Assert.Null(ViewChangeDecision.Decide(cluster, [.. WithEmptyLogs(cluster.Quorum - 1, from: 0)]));
        Assert.Equal(Chosen(), Decide(cluster, [.. WithEmptyLogs(cluster.Quorum, from: 0)]));
    }

    /// <summary>
    /// The view starts at the highest proven checkpoint, not at the lowest. If nothing was prepared above that
    /// checkpoint, there is nothing to re-propose.
    /// </summary>
    [Fact]
    public void A_view_starts_at_the_highest_checkpoint_that_any_member_proves()
    {
        Assert.Equal(StartsAt(4), Decide(4, Of(0), Of(1), Of(2, stable: 4)));
        Assert.Equal(StartsAt(4), Decide(4, Of(0), Of(1), Of(2, stable: 4), Of(3)));
        Assert.Equal(StartsAt(8), Decide(4, Of(0), Of(1, stable: 4), Of(2, stable: 8)));
        Assert.Equal(
            StartsAt(8),
            Decide(7, Of(0, stable: 4), Of(1, stable: 4), Of(2, stable: 4), Of(3, stable: 8), Of(4, stable: 8))
        );
        Assert.Equal(StartsAt(4), Decide(4, Of(0, "3:A@0", "3:A@0"), Of(1, "4:B@0", "4:B@0"), Of(2, stable: 4)));
    }

    [Fact]
    public void A_prepared_batch_that_was_proposed_to_f_plus_1_replicas_is_chosen()
    {
        Assert.Equal(Chosen("A"), Decide(4, Of(0, "1:A@0", "1:A@0"), Of(1, "", "1:A@0"), Of(2)));
        Assert.Equal(Chosen("A"), Decide(4, Of(0, "1:A@0", "1:A@0"), Of(1, "1:A@0", "1:A@0"), Of(2, "1:A@0", "1:A@0")));
    }

    /// <summary>
    /// One replica prepared A in view 0, another B in view 1. The later one is chosen, in whatever order the set is.
    /// </summary>
    [Fact]
    public void The_certificate_of_the_highest_view_is_chosen()
    {
        Assert.Equal(
            Chosen("B"),
            Decide(4, Of(0, "1:A@0", "1:A@0"), Of(1, "1:B@1", "1:B@1"), Of(2, "", "1:A@0 1:B@1"))
        );
        Assert.Equal(
            Chosen("B"),
            Decide(4, Of(0, "1:A@0", "1:A@0"), Of(1, "1:B@1", "1:B@1"), Of(2, "", "1:A@0"), Of(3, "", "1:B@1"))
        );
        Assert.Equal(
            Chosen("A"),
            Decide(
                4,
                Of(0, "1:A@2", "1:A@2"),
                Of(1, "1:B@1", "1:B@1"),
                Of(2, "", "1:A@2 1:B@1"),
                Of(3, "", "1:B@1 1:A@2")
            )
        );
    }

    /// <summary>A1: if another digest was prepared in a later view, the earlier one cannot have committed.</summary>
    [Fact]
    public void A_later_certificate_counts_against_an_earlier_certificate()
    {
        // B fails A2, A fails A1.
        Assert.Null(Decide(4, Of(0, "1:A@0", "1:A@0"), Of(1, "1:B@1", "1:B@1"), Of(2, "", "1:A@0")));
        // The replica with B is the only Byzantine replica.
        Assert.Equal(
            Chosen("A"),
            Decide(4, Of(0, "1:A@0", "1:A@0"), Of(1, "1:B@1", "1:B@1"), Of(2, "", "1:A@0"), Of(3))
        );
    }

    /// <summary>
    /// A1: another digest that was prepared in the same view also counts against it. If all correct replicas are in the
    /// set, they outvote the Byzantine replica.
    /// </summary>
    [Fact]
    public void A_certificate_of_the_same_view_for_another_batch_counts_against_it()
    {
        Assert.Null(Decide(4, Of(0, "1:A@1", "1:A@1"), Of(1, "1:B@1", "1:B@1"), Of(2, "", "1:A@1")));
        Assert.Equal(
            Chosen("A"),
            Decide(4, Of(0, "1:A@1", "1:A@1"), Of(1, "1:B@1", "1:B@1"), Of(2, "", "1:A@1"), Of(3))
        );
    }

    /// <summary>A2: a prepared entry that fewer than f + 1 replicas have pre-prepared may be invented.</summary>
    [Fact]
    public void A_fabricated_certificate_is_not_chosen()
    {
        Assert.Null(Decide(4, Of(0, "1:A@5", "1:A@5"), Of(1), Of(2)));
        Assert.Equal(Chosen("null"), Decide(4, Of(0, "1:A@5", "1:A@5"), Of(1), Of(2), Of(3)));
    }

    /// <summary>
    /// A2: a proposal in an earlier view does not confirm a certificate of a later view. One in a later view does.
    /// </summary>
    [Fact]
    public void Proposals_confirm_their_view_and_earlier_ones()
    {
        Assert.Null(Decide(4, Of(0, "1:A@1", "1:A@1"), Of(1, "", "1:A@0"), Of(2)));
        Assert.Equal(Chosen("A"), Decide(4, Of(0, "1:A@1", "1:A@1"), Of(1, "", "1:A@1"), Of(2)));
        Assert.Equal(Chosen("A"), Decide(4, Of(0, "1:A@1", "1:A@1"), Of(1, "", "1:A@2 1:B@3"), Of(2)));
    }

    /// <summary>A2: proposals with another digest or sequence number do not confirm a prepared entry.</summary>
    [Fact]
    public void Proposals_confirm_their_own_digest_only()
    {
        Assert.Null(Decide(4, Of(0, "1:A@1", "1:A@1"), Of(1, "", "1:B@1"), Of(2)));
        Assert.Null(Decide(4, Of(0, "2:A@1", "2:A@1"), Of(1, "", "1:A@1 3:A@1"), Of(2)));
    }

    /// <summary>A2: each replica confirms a digest once, however often it names it.</summary>
    [Fact]
    public void A_replica_confirms_a_digest_only_once() =>
        Assert.Null(Decide(4, Of(0, "1:A@1", "1:A@1 1:A@2"), Of(1), Of(2)));

    [Theory]
    [InlineData(4)]
    [InlineData(5)]
    [InlineData(6)]
    [InlineData(7)]
    [InlineData(10)]
    public void A1_needs_q_and_A2_needs_f_plus_1(int replicas)
    {
        var cluster = new ClusterSize(replicas);
        var (q, f) = (cluster.Quorum, cluster.MaxFaulty);
        ViewChange[] Set(int agreeing, int naming) =>
            [
                Of(0, "1:A@2", "1:A@2"),
                .. Enumerable.Range(1, naming - 1).Select(static i => Of(i, "", "1:A@2")),
                .. WithEmptyLogs(agreeing - naming, from: naming),
                .. Enumerable.Range(agreeing, q - agreeing).Select(static i => Of(i, "1:B@3", "1:C@3")),
            ];

        Assert.Equal(Chosen("A"), Decide(cluster, Set(agreeing: q, naming: f + 1)));
        Assert.Null(Decide(cluster, Set(agreeing: q - 1, naming: f + 1)));
        Assert.Null(Decide(cluster, Set(agreeing: q, naming: f)));
    }

    /// <summary>
    /// A replica has dropped its votes up to its stable checkpoint. So nothing may be decided at those sequence
    /// numbers, not even a null batch.
    /// </summary>
    [Fact]
    public void Nothing_is_reproposed_at_or_below_the_highest_stable_checkpoint()
    {
        Assert.Equal(
            StartsAt(4),
            Decide(4, Of(0, "2:A@0", "2:A@0"), Of(1, "2:B@5", "2:B@5"), Of(2, "", "2:A@0"), Of(3, stable: 4))
        );
        Assert.Equal(StartsAt(4), Decide(4, Of(0, "4:A@0", "4:A@0"), Of(1), Of(2), Of(3, stable: 4)));
        Assert.Equal(
            StartsAt(4, "B"),
            Decide(4, Of(0, "4:A@0 5:B@0", "4:A@0 5:B@0"), Of(1, "", "5:B@0"), Of(3, stable: 4))
        );
    }

    /// <summary>A null batch is chosen only if a full quorum prepared nothing at that sequence number.</summary>
    [Fact]
    public void A_null_batch_is_chosen_if_q_replicas_prepared_nothing()
    {
        Assert.Equal(Chosen("null", "A"), Decide(4, Of(0, "2:A@0", "2:A@0"), Of(1, "", "2:A@0"), Of(2)));
        Assert.Equal(
            Chosen("A", "null", "null", "B"),
            Decide(4, Of(0, "1:A@0 4:B@0", "1:A@0 4:B@0"), Of(1, "", "1:A@0 4:B@0"), Of(2))
        );
        Assert.Null(Decide(4, Of(0, "1:A@0 2:A@0", "2:A@0"), Of(1, "", "2:A@0"), Of(2)));
    }

    /// <summary>Proposals alone prove nothing. If nobody prepared a batch, it has not committed.</summary>
    [Fact]
    public void A_batch_that_no_replica_prepared_is_not_chosen() =>
        Assert.Equal(Chosen(), Decide(4, Of(0, "", "1:A@0"), Of(1, "", "1:A@0"), Of(2, "", "1:A@0")));

    /// <summary>
    /// A null batch is a batch too. If it was prepared, it is carried over like any other, and wins against batches
    /// that were prepared earlier.
    /// </summary>
    [Fact]
    public void A_prepared_null_batch_is_carried_over()
    {
        Assert.Equal(
            Chosen("null"),
            Decide(4, Of(0, "1:null@1", "1:null@1"), Of(1, "1:A@0", "1:A@0 1:null@1"), Of(2, "", "1:A@0"))
        );
        Assert.Equal(
            Chosen("null"),
            Decide(4, Of(0, "1:null@1", "1:null@1"), Of(1, "1:null@1", "1:null@1"), Of(2, "1:null@1", "1:null@1"))
        );
    }

    /// <summary>
    /// There are two certificates of one view, and f Byzantine replicas support both. Every replica chooses the same
    /// one.
    /// </summary>
    [Fact]
    public void Every_replica_breaks_a_tie_in_the_same_way()
    {
        var first = D("A").CompareTo(D("B")) < 0 ? "A" : "B";

        Assert.Equal(
            Chosen(first),
            Decide(4, Of(0, "1:A@1", "1:A@1"), Of(1, "1:B@1", "1:B@1"), Of(2, "", "1:A@1"), Of(3, "", "1:B@1"))
        );
    }

    /// <summary>
    /// No valid VIEW-CHANGE names anything beyond its own window, so re-proposals end within the window of the starting
    /// checkpoint.
    /// </summary>
    [Fact]
    public void Reproposals_may_fill_the_whole_window() =>
        Assert.Equal(
            Chosen([.. Enumerable.Repeat("null", Window - 1), "A"]),
            Decide(4, Of(0, "8:A@0", "8:A@0"), Of(1, "", "8:A@0"), Of(2))
        );

    [Fact]
    public void A_batch_that_was_prepared_beyond_the_window_of_some_members_is_chosen()
    {
        var (prepared, proposed) = (Of(2, "10:A@0", "10:A@0", stable: 8), Of(3, "", "10:A@0", stable: 4));

        Assert.Null(Decide(4, Of(0), Of(1), prepared));
        Assert.Equal(StartsAt(8, "null", "A"), Decide(4, Of(0), prepared, proposed));
    }

    [Fact]
    public void Decisions_are_equal_when_start_and_reproposals_are()
    {
        ViewChangeDecision Of(long at, params string[] reproposals) => new(Held(at), [.. reproposals.Select(D)]);

        Assert.Equal(Of(4, "A", "B"), Of(4, "A", "B"));
        Assert.Equal(Of(4, "A", "B").GetHashCode(), Of(4, "A", "B").GetHashCode());
        Assert.NotEqual(Of(4, "A", "B"), Of(4, "A", "C"));
        Assert.NotEqual(Of(4, "A"), Of(4, "A", "B"));
        Assert.NotEqual(Of(4, "A"), Of(8, "A"));
        Assert.NotEqual(Of(4, "A"), new(new(new(4), D("other")), [D("A")]));
        Assert.Equal(new(6), Of(4, "A", "B").Last);
        Assert.Equal([D("A"), D("B")], [Of(4, "A", "B").ReproposalAt(new(5)), Of(4, "A", "B").ReproposalAt(new(6))]);
    }

    private static string Chosen(params string[] reproposals) => StartsAt(0, reproposals);

    private static string StartsAt(long start, params string[] reproposals) =>
        new ViewChangeDecision(Held(start), [.. reproposals.Select(D)]).ToString();

    private static string? Decide(int replicas, params ViewChange[] set) => Decide(new ClusterSize(replicas), set);

    /// <summary>Decides with the set in several orders. The result must be the same.</summary>
    private static string? Decide(ClusterSize cluster, ViewChange[] set)
    {
        var decision = ViewChangeDecision.Decide(cluster, set);
        for (var i = 1; i < set.Length; i++)
        {
            ViewChange[] turned = [.. set[i..], .. set[..i]];
            Assert.Equal(decision, ViewChangeDecision.Decide(cluster, turned));
            Assert.Equal(decision, ViewChangeDecision.Decide(cluster, [.. turned.Reverse()]));
        }

        return decision?.ToString();
    }
}
