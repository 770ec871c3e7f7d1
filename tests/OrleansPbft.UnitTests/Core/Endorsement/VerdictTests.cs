using OrleansPbft.Node;
using OrleansPbft.Security.Tests;
using OrleansPbft.Simulator;
using OrleansPbft.Simulator.Network;

namespace OrleansPbft.Core.Tests;

/// <summary>
/// What endorsements decide about a draft of two calls. Each word stands for one replica's endorsement, with a
/// letter for each outcome, and "-" for a replica that has finished no call.
/// </summary>
public sealed class VerdictTests
{
    private static readonly Batch Draft = Make.Batch(Make.Noon, Make.Request(1), Make.Request(2));

    [Theory]
    [InlineData(1, "ab", 2, false, 1)]
    [InlineData(1, "-", 0, true, 1)]
    [InlineData(4, "ab ab", 2, false, 2)]
    [InlineData(4, "- ab ab", 2, false, 2)]
    [InlineData(4, "ab ac ad", 1, true, 3)]
    [InlineData(4, "ab ac xy", 1, false, 2)]
    [InlineData(4, "ab xb -", 0, true, 3)]
    [InlineData(4, "- - - ab", 0, true, 3)]
    [InlineData(6, "ab cd ef", 0, true, 3)]
    [InlineData(7, "xy xy ab ab ab", 2, false, 3)]
    [InlineData(7, "xy xy ab ab -", 0, true, 5)]
    public void Enough_endorsements_settle_a_prefix(int replicas, string words, int accepted, bool fails, int proof)
    {
        var verdict = Verdict.Decide(new(replicas), Endorse(words.Split(' ')), calls: 2);

        Assert.NotNull(verdict);
        Assert.Equal((accepted, fails, proof), (verdict.Accepted, verdict.FailsNext, verdict.Proof.Length));
    }

    [Theory]
    [InlineData(4, "ab")]
    [InlineData(4, "ab -")]
    [InlineData(4, "ab a")]
    [InlineData(7, "ab ab xy xy")]
    public void Too_few_endorsements_decide_nothing(int replicas, string words) =>
        Assert.Null(Verdict.Decide(new(replicas), Endorse(words.Split(' ')), calls: 2));

    [Theory]
    [InlineData(4)]
    [InlineData(5)]
    [InlineData(6)]
    [InlineData(7)]
    public void Byzantine_endorsements_never_prevent_a_verdict_that_backups_accept(int replicas)
    {
        var (cluster, random) = (new ClusterSize(replicas), new Prng((ulong)replicas));
        using var wire = new PlainWire(new() { Cluster = cluster });
        string[] choices = ["-", "a", "ab", "ac", "x", "xy"];
        for (var round = 0; round < 500; round++)
        {
            var correct = replicas - cluster.MaxFaulty;
            string[] words =
            [
                .. Enumerable.Range(0, random.Between(correct, replicas)).Select(_ => random.Pick(choices)),
            ];
            var endorsements = Endorse(words);
            for (var liar = 0; liar < words.Length - correct; liar++)
            {
                endorsements[liar] = endorsements[liar] with
                {
                    Base = random.Pick(Digest.Zero, Make.Digest("another state")),
                    Chain =
                    [
                        random.Pick(endorsements).After(1) ?? default,
                        random.Pick(endorsements).After(2) ?? default,
                    ],
                };
            }

            var (accepted, failsNext, proof) = Verdict.Decide(cluster, endorsements, calls: 2)!;

            var ofCorrect = PeerMessages.Outcomes(words[proof[^1].Sender.Index])[..accepted];
            var outcome = new BatchOutcome(
                Digest.Zero,
                ofCorrect,
                failsNext,
                [.. proof.Select(signed => wire.Sign(signed))]
            );
            Assert.True(accepted > 0 || failsNext);
            Assert.True(
                BatchOutcome.IsProven(BatchEncoding.Encode(Draft, outcome), new(5), wire.Limits, static (in _) => true)
            );
        }
    }

    [Theory]
    [InlineData(0, true)]
    [InlineData(1, false)]
    public void A_call_that_a_replica_has_skipped_fails_only_at_the_head_of_a_draft(int index, bool fails)
    {
        var endorsements = Endorse(index == 0 ? ["a", "x", "-"] : ["ab", "ax", "a"]);
        var skipping = endorsements[2];
        var skipped = Endorsement.Extend(skipping.After(index)!.Value, []);
        endorsements[2] = skipping with { Chain = skipping.Chain.Add(skipped) };

        var verdict = Verdict.Decide(new(4), endorsements, calls: 2)!;

        Assert.Equal((index, fails), (verdict.Accepted, verdict.FailsNext));
    }

    [Theory]
    [InlineData(4, "- - ab", true)]
    [InlineData(4, "a a ab", true)]
    [InlineData(4, "- xy ab", true)]
    [InlineData(4, "- - -", false)]
    [InlineData(4, "- - - ab", false)]
    [InlineData(4, "ab cd ef", false)]
    [InlineData(4, "- a ab", false)]
    [InlineData(5, "- - -", true)]
    [InlineData(7, "- - - - ab", true)]
    [InlineData(7, "- - - - ab xy", false)]
    public void A_failure_is_avoidable_while_f_plus_1_replicas_may_still_finish_a_correct_call(
        int replicas,
        string words,
        bool isAvoidable
    )
    {
        var endorsements = Endorse(words.Split(' '));

        var verdict = Verdict.Decide(new(replicas), endorsements, calls: 2)!;

        Assert.Equal(
            isAvoidable,
            verdict.IsFailureAvoidable(new(replicas), endorsements, replicas - endorsements.Length)
        );
    }

    private static Endorsement[] Endorse(string[] words) =>
        [.. words.Select((word, sender) => PeerMessages.Endorsement(Draft, word, sender))];
}
