using OrleansPbft.Core;
using OrleansPbft.Security;
using OrleansPbft.Services;
using OrleansPbft.Tests;
using static OrleansPbft.Tests.TestMembers;

namespace OrleansPbft.Storage.Tests;

// A recovery applies endorsed outcomes. The service of these tests stores a new random value whenever it runs.
public sealed partial class StateRecoveryTests
{
    [Fact]
    public void Each_recovery_gives_the_state_of_the_cluster_although_its_code_is_not_deterministic()
    {
        ExecuteEndorsed(batches: 6);
        string[] journals = [Journal("a", [.. Committed(1, 6), Stable(4)]), Journal("b", Committed(1, 6))];

        for (var run = 0; run < 2; run++)
            Assert.Equal(_states[6].Digest, Run(journals, services: RandomRowServicesOf).Digest);
        AssertReported("No acknowledged call is lost");
        Assert.Null(_leftOut);
    }

    [Theory]
    [InlineData(3, "d")] // too few endorsements
    [InlineData(3, "d", "d")] // one signature in the name of another replica
    [InlineData(9, "a", "b")] // for another slot
    public void An_outcome_that_its_endorsements_do_not_prove_is_left_out(int endorsedFor, params string[] signers)
    {
        ExecuteEndorsed(batches: 2);
        var liar = Journal("d", RecordsOf(Endorse(signers, endorsedFor)));

        Assert.Equal(
            _states[2].Digest,
            Run([Journal("a", Committed(1, 2)), liar], services: RandomRowServicesOf).Digest
        );
        AssertReported($"Not executed: batches of {liar} with outcomes");
        Assert.Empty(_leftOut!);
    }

    [Fact]
    public void Outcomes_that_rely_on_a_skipped_batch_are_reported_as_lost()
    {
        ExecuteEndorsed(batches: 6);

        var state = Run([Journal("a", Committed(1, 6))], skipped: [3], services: RandomRowServicesOf);

        Assert.Equal(_states[2].OpenTables()[1].Root, state.OpenTables()[1].Root);
        AssertReported("Lost: the requests for grains from n4 on (3 in all)");
        Assert.Equal([3L, 4, 5, 6], _leftOut!);
    }

    [Fact]
    public void The_outcomes_after_a_gap_or_after_the_chosen_end_are_found()
    {
        ExecuteEndorsed(batches: 6);

        Run([Journal("a", [.. Committed(1, 3), .. Committed(5, 6)])], until: 2, services: RandomRowServicesOf);

        Assert.Equal([3L, 5, 6], _leftOut!);
    }

    [Fact]
    public void A_split_is_reported()
    {
        var journal = Journal(
            "a",
            [.. Committed(1, 6), new(JournalRecordKind.StatesDiffer, View.Initial, new(4), default, null)]
        );

        Assert.Equal(_states[6].Digest, Run([journal]).Digest);
        AssertReported($"Split: {journal}");
    }

    private static IReplicatedService[] RandomRowServicesOf(ClusterConfiguration epoch) =>
        [
            new RandomRowService(static () => Guid.NewGuid().ToByteArray()),
            new ConfigurationService(epoch, clients: null),
        ];

    /// <summary>Replaces the cluster's history by batches with endorsed outcomes.</summary>
    private void ExecuteEndorsed(int batches)
    {
        _state = new(Founded.Current.Options, Founded.Id, RandomRowServicesOf(Founded.Current));
        for (var n = 1; n <= batches; n++)
            Execute(Endorse(["a", "b"], endorsedFor: n));
    }

    /// <summary>
    /// Tries the next batch. A member that signs twice does so first in the name of the replica before it.
    /// </summary>
    private PrePrepare Endorse(string[] signers, int endorsedFor)
    {
        var sequence = _state.LastExecuted.Next;
        var draft = Propose(sequence.Value, Put((int)sequence.Value)).Batch;
        var trial = _state.Trials.TryCreate(draft)!;
        trial.Run(monitor: null);
        var tried = Assert.Single(trial.Endorse(default).Calls.ToArray());
        var firstSender = Founded.Current.ReplicaOf(signers[^1])!.Value.Index - signers.Length + 1;
        var outcome = new BatchOutcome(trial.Base, [tried.Outcome], FailsNext: false, [.. signers.Select(Sign)]);
        return new(View.Initial, sequence, BatchEncoding.Encode(draft, outcome), new(0));

        ReadOnlyMemory<byte> Sign(string member, int index)
        {
            var sender = new ReplicaId(firstSender + index);
            return new ReplicaSigner(Founded.Id, sender, Key($"{member}/voting")).Sign(
                new Endorsement(
                    new(endorsedFor),
                    draft.Digest,
                    trial.Base,
                    trial.Endorse(default).Endorsement.Chain,
                    sender
                )
            );
        }
    }
}
