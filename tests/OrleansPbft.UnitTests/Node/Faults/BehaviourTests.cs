using OrleansPbft.Core;
using OrleansPbft.Node.Tests.Faults.Support;

namespace OrleansPbft.Node.Tests.Faults;

/// <summary>
/// Tests how each fault mode changes the outgoing messages of an otherwise correct replica. Replica 1 is a backup in a
/// cluster of four.
/// </summary>
public sealed class BehaviourTests
{
    private static readonly int[] Peers = [0, 2, 3];

    [Fact]
    public void A_replica_without_a_fault_sends_everything_unchanged()
    {
        using var replica = new FaultyReplica(1, 1, static context => new Correct(context));
        replica.WithFirstBatch();
        var proposal = replica.Execute(2, replica.Put(1, "a"));

        Assert.All(Peers, peer =>
            Assert.Equal([1L, 2L], replica.VotesTo(peer, VotePhase.Commit).Select(static vote => vote.Sequence.Value))
        );
        Assert.All(Peers, peer => Assert.Equal(proposal.Digest, replica.VotesTo(peer, VotePhase.Prepare)[1].Digest));
        Assert.Equal(
            replica.Meant.Select(static reply => reply.Results.ToArray()),
            replica.Replies().Select(static reply => reply.Results.ToArray())
        );
        Assert.Equal(0, replica.Behaviour.Acts);
        Assert.Equal(0, replica.CountRefused());
    }

    [Theory]
    [InlineData(FaultMode.Silent)]
    [InlineData(FaultMode.Crash)]
    internal void A_silent_or_crashed_replica_sends_nothing(FaultMode mode)
    {
        using var replica = new FaultyReplica(Fault.Of(mode)).WithFirstBatch();
        replica.Step(Input.Of(replica.Put(1, "a"))); // a correct backup would forward it

        Assert.Empty(replica.Sent);
        Assert.Empty(replica.Answered);
        Assert.NotEmpty(replica.Meant);
        Assert.Equal(mode == FaultMode.Crash, replica.Behaviour.IsPaused);
        Assert.Equal(replica.ActsSeen, replica.Behaviour.Acts);
        Assert.True(replica.Behaviour.Acts > 0);
    }

    [Fact]
    public void A_stuck_replica_repeats_its_first_vote_and_its_first_result_forever()
    {
        using var replica = new FaultyReplica(Fault.Of(FaultMode.Stuck)).WithFirstBatch();
        for (var number = 1; number <= 3; number++)
            replica.Execute(1 + number, replica.Put(number, $"{number}"));

        foreach (var peer in Peers)
        {
            Assert.Equal(
                [1L, 1L, 1L, 1L],
                replica.VotesTo(peer, VotePhase.Prepare).Select(static vote => vote.Sequence.Value)
            );
            Assert.Equal(
                [1L, 1L, 1L, 1L],
                replica.VotesTo(peer, VotePhase.Commit).Select(static vote => vote.Sequence.Value)
            );
            Assert.Equal(
                [1L, 1L, 1L, 1L],
                replica.CheckpointsTo(peer).Select(static checkpoint => checkpoint.Sequence.Value)
            );
        }

        var replies = replica.Replies()[1..];
        Assert.Equal([1L, 2L, 3L], replies.Select(static reply => reply.Request.Number));
        // The stuck replica answers each request, but always with its first result.
        Assert.All(replies, reply => Assert.Equal(replica.Meant[0].Results.ToArray(), reply.Results.ToArray()));
        Assert.NotEqual(replica.Meant[0].Results.ToArray(), replica.Meant[1].Results.ToArray());
    }

    [Fact]
    public void A_wrong_replica_votes_correctly_but_sends_wrong_results_and_digests()
    {
        using var replica = new FaultyReplica(Fault.Of(FaultMode.Wrong)).WithFirstBatch();
        using var correct = new FaultyReplica(1, 1, static context => new Correct(context));
        correct.WithFirstBatch();
        var proposals = new List<Digest>();
        for (var number = 1; number <= 7; number++)
        {
            proposals.Add(replica.Execute(1 + number, replica.Put(number, "a")).Digest);
            correct.Execute(1 + number, correct.Put(number, "a"));
        }

        foreach (var peer in Peers)
        {
            Assert.Equal(proposals, replica.VotesTo(peer, VotePhase.Commit)[1..].Select(static vote => vote.Digest));
            Assert.Equal(correct.CheckpointsTo(peer).Length, replica.CheckpointsTo(peer).Length);
            Assert.All(replica.CheckpointsTo(peer).Zip(correct.CheckpointsTo(peer)), static pair =>
                Assert.NotEqual(pair.Second.Digest, pair.First.Digest)
            );
        }

        Assert.Equal(replica.Meant.Count, replica.Answered.Count);
        Assert.All(replica.Meant.Zip(replica.Replies()), static pair => Assert.False(IsSame(pair.First, pair.Second)));
        Assert.Equal(0, replica.CountRefused()); // the replies are wrong, but authentic
    }

    [Fact]
    public void A_lying_replica_tells_peers_different_lies_and_also_tells_some_the_truth()
    {
        using var replica = new FaultyReplica(Fault.Of(FaultMode.Lie)).WithFirstBatch();
        var truths = new List<Digest>();
        for (var number = 1; number <= 6; number++)
            truths.Add(replica.Execute(1 + number, replica.Put(number, "a")).Digest);

        var told = Peers
            .Select(peer =>
                replica
                    .VotesTo(peer, VotePhase.Commit)
                    .Where(static vote => vote.Sequence.Value > 1)
                    .GroupBy(static vote => vote.Sequence)
                    .Select(votes => votes.Select(static vote => vote.Digest).ToHashSet())
                    .ToArray()
            )
            .ToArray();
        for (var i = 0; i < truths.Count; i++)
        {
            var lies = told.SelectMany(peer => peer[i]).Where(digest => digest != truths[i]).ToArray();
            // It lies to two of the three peers, with a different lie for each.
            Assert.Equal(2, lies.Distinct().Count());
            Assert.Equal(2, told.Count(peer => peer[i].Contains(truths[i])));
            Assert.Single(told, peer => peer[i].Count == 2); // one of them gets both the lie and the truth
        }

        Assert.All(replica.Meant.Zip(replica.Replies()), static pair => Assert.False(IsSame(pair.First, pair.Second)));
        Assert.Contains(Peers, peer =>
            replica.CheckpointsTo(peer).GroupBy(static c => c.Sequence).Any(static group => group.Count() > 1)
        );
    }

    [Fact]
    public void A_lying_replica_tells_different_peers_different_histories_when_a_view_changes()
    {
        using var replica = new FaultyReplica(Fault.Of(FaultMode.Lie), self: 3).WithFirstBatch();
        var digest = replica.Execute(2, replica.Put(1, "a")).Digest;
        foreach (var sender in (int[])[1, 2])
            replica.Step(Input.Of(new Suspect(new(0), new(sender)) { IsFinal = true }));

        // Each false VIEW-CHANGE is well formed, so it passes verification.
        var told = new[] { 0, 1, 2 }.Select(peer => replica.ViewChangesTo(peer)).ToArray();
        var truths = told.SelectMany(static all => all)
            .Where(viewChange => viewChange.PreparedAt(new(2))?.Digest == digest)
            .ToArray();
        Assert.Equal(2, truths.Length);
        Assert.Single(told, static all => all.Length == 2);
        var lies = told.SelectMany(static all => all).Except(truths).ToArray();
        Assert.Equal(2, lies.Length);
        Assert.Equal(
            3,
            told.SelectMany(static all => all)
                .Select(static v => string.Join(',', v.Prepared.Concat(v.PrePrepared)))
                .Distinct()
                .Count()
        );
    }

    [Fact]
    public void A_lying_replica_tells_different_clients_different_results()
    {
        using var replica = new FaultyReplica(Fault.Of(FaultMode.Lie));
        replica.Execute(
            1,
            [
                .. new[] { replica.Client, replica.OtherClient }.Select(static client =>
                    client.SignRequest(FaultyReplica.Session(1), 1, [new byte[] { 200 }])
                ),
            ]
        );

        var (meant, told) = (replica.Meant, replica.Replies());
        Assert.Equal(meant[0].Results.ToArray(), meant[1].Results.ToArray());
        Assert.NotEqual(told[0].Results.ToArray(), told[1].Results.ToArray());
    }

    [Theory]
    [InlineData(FaultMode.Wrong)]
    [InlineData(FaultMode.Lie)]
    internal void Wrong_and_lying_replicas_also_give_wrong_answers_to_reads(FaultMode mode)
    {
        using var replica = new FaultyReplica(Fault.Of(mode)).WithFirstBatch();
        replica.Execute(2, replica.Put(1, "a"));
        for (var number = 1; number <= 8; number++)
            replica.Read(number);

        var told = replica.AnsweredToReaders.Select(answer => replica.Open(answer.Bytes)!.Value.ReadReply).ToArray();
        Assert.Equal(8, told.Length);
        Assert.All(replica.MeantToReaders.Zip(told), static pair =>
            Assert.False(
                pair.First.Executed == pair.Second.Executed
                    && pair.First.Prepared == pair.Second.Prepared
                    && pair.First.Status == pair.Second.Status
                    && pair.First.Results.Span.SequenceEqual(pair.Second.Results.Span)
            )
        );
    }

    [Fact]
    public void Silent_and_censoring_replicas_do_not_answer_a_read_and_a_stuck_one_repeats_itself()
    {
        using var silent = new FaultyReplica(Fault.Of(FaultMode.Silent)).WithFirstBatch();
        using var censor = new FaultyReplica(Fault.Censor(silent.Client.Client));
        using var stuck = new FaultyReplica(Fault.Of(FaultMode.Stuck)).WithFirstBatch();
        silent.Read(1);
        censor.Read(1);
        stuck.Execute(2, stuck.Put(1, "a"));
        stuck.Read(1);
        stuck.Execute(3, stuck.Put(2, "b"));
        stuck.Read(2);

        Assert.Empty(silent.AnsweredToReaders);
        Assert.Empty(censor.MeantToReaders);
        var told = stuck.AnsweredToReaders.Select(answer => stuck.Open(answer.Bytes)!.Value.ReadReply).ToArray();
        Assert.Equal([1L, 2L], told.Select(static reply => reply.Number));
        Assert.Equal(told[0].Results.ToArray(), told[1].Results.ToArray());
        Assert.NotEqual(stuck.MeantToReaders[0].Results.ToArray(), stuck.MeantToReaders[1].Results.ToArray());
    }

    [Fact]
    public void An_equivocating_leader_proposes_different_valid_batches_to_different_peers()
    {
        using var replica = new FaultyReplica(Fault.Of(FaultMode.Equivocate), self: 0);
        replica.Propose(replica.Put(1, "a"));
        replica.Propose(replica.Put(2, "b"));

        var own = Assert.Single(replica.ProposalsTo(0));
        Assert.Equal(own.Digest, Assert.Single(replica.ProposalsTo(2)).Digest);
        foreach (var peer in (int[])[1, 3])
        {
            // The conflicting proposal passes verification, because its requests are authentic.
            var other = Assert.Single(replica.ProposalsTo(peer));
            Assert.Equal((own.View, own.Sequence), (other.View, other.Sequence));
            Assert.NotEqual(own.Digest, other.Digest);
            Assert.Equal(
                own.Batch.Requests.Select(static request => request.Id),
                other.Batch.Requests.Select(static request => request.Id)
            );
        }

        Assert.Equal(replica.ProposalsTo(1)[0].Digest, replica.ProposalsTo(3)[0].Digest);
        Assert.Equal(2, replica.Behaviour.Acts);
    }

    [Fact]
    public void An_equivocating_leader_sometimes_votes_for_its_conflicting_proposals()
    {
        var followed = new HashSet<bool>();
        for (ulong seed = 1; seed <= 16; seed++)
        {
            using var replica = new FaultyReplica(Fault.Of(FaultMode.Equivocate), self: 0, seed);
            replica.Propose(FaultyReplica.Ping(replica.Client));
            var own = replica.ProposalsTo(0)[0];
            replica.Step(Input.Of(own));
            for (var i = 1; i < 4; i++)
                replica.Step(Input.Of(new Vote(VotePhase.Prepare, own.View, own.Sequence, own.Digest, new(i))));

            Assert.Equal(own.Digest, Assert.Single(replica.VotesTo(2, VotePhase.Commit)).Digest);
            var told = Assert.Single(replica.VotesTo(1, VotePhase.Commit)).Digest;
            Assert.Contains(told, new[] { own.Digest, replica.ProposalsTo(1)[0].Digest });
            followed.Add(told != own.Digest);
        }

        Assert.Equal(2, followed.Count);
    }

    [Fact]
    public void A_slow_replica_sends_correct_messages_just_before_the_timeout()
    {
        using var replica = new FaultyReplica(Fault.Of(FaultMode.Slow)).WithFirstBatch();

        Assert.True(replica.Behaviour.Delay < FaultyReplica.Options.RequestTimeout);
        Assert.True(replica.Behaviour.Delay > FaultyReplica.Options.RequestTimeout * 0.8);
        Assert.All(Peers, peer => Assert.Single(replica.VotesTo(peer, VotePhase.Commit)));
        Assert.Single(replica.Replies());
    }

    [Fact]
    public void A_censoring_replica_drops_the_requests_of_one_client_only()
    {
        using var censored = new FaultyReplica(Fault.Of(FaultMode.Silent)).WithFirstBatch();
        using var backup = new FaultyReplica(Fault.Censor(censored.Client.Client));
        backup.Step(Input.Of(FaultyReplica.Ping(backup.Client)));
        backup.Step(Input.Of(FaultyReplica.Ping(backup.OtherClient)));
        var relayed = Assert.Single(backup.Sent); // the other client's request
        Assert.Equal(
            (0, backup.OtherClient.Client),
            (relayed.To.Index, backup.Open(relayed.Bytes)!.Value.Request.Id.Client)
        );

        using var primary = new FaultyReplica(Fault.Censor(censored.Client.Client), self: 0);
        primary.Propose(FaultyReplica.Ping(primary.Client), FaultyReplica.Ping(primary.OtherClient));
        var proposal = Assert.Single(primary.ProposalsTo(1));
        Assert.Equal(primary.OtherClient.Client, Assert.Single(proposal.Batch.Requests).Id.Client);
        Assert.Equal((1, 1), (backup.Behaviour.Acts, primary.Behaviour.Acts));
    }

    [Fact]
    public void Messages_forged_in_the_name_of_others_are_always_refused()
    {
        using var replica = new FaultyReplica(Fault.Of(FaultMode.Forge)).WithFirstBatch();
        for (var number = 1; number <= 6; number++)
            replica.Execute(1 + number, replica.Put(number, "a"));

        Assert.True(replica.Behaviour.Acts > 0);
        Assert.Equal(replica.Behaviour.Acts, replica.CountRefused());
        Assert.All(replica.Replies(), static reply => Assert.Equal(1, reply.Sender.Index));
        Assert.All(Peers, peer =>
            Assert.All(replica.VotesTo(peer, VotePhase.Commit), static vote => Assert.Equal(1, vote.Sender.Index))
        );
        // For each genuine reply, the replica forges one in another replica's name.
        Assert.Equal(2 * replica.Meant.Count, replica.Answered.Count);
    }

    [Fact]
    public void A_replaying_replica_resends_old_messages_of_itself_and_of_others()
    {
        using var replica = new FaultyReplica(Fault.Of(FaultMode.Replay)).WithFirstBatch();
        var foreign = replica.Put(99, "of a client").Envelope;
        replica.Behaviour.OnReceived(foreign);
        for (var number = 1; number <= 8; number++)
            replica.Execute(1 + number, replica.Put(number, "a"));

        var old = replica
            .Sent.GroupBy(static envelope => (envelope.To, Convert.ToHexString(envelope.Bytes.Span)))
            .Where(static group => group.Count() > 1);
        Assert.NotEmpty(old);
        Assert.Contains(replica.Sent, envelope => envelope.Bytes.Span.SequenceEqual(foreign.Span));
        Assert.True(replica.Answered.Count > replica.Meant.Count);
        Assert.Equal(0, replica.CountRefused()); // everything that it repeats is still authentic
    }

    [Fact]
    public void A_replaying_replica_does_not_remember_large_messages()
    {
        using var replica = new FaultyReplica(Fault.Of(FaultMode.Replay));
        var large = new byte[1 << 20];
        for (var i = 0; i < 10_000; i++)
            replica.Behaviour.OnReceived(large);
        replica.WithFirstBatch();

        Assert.DoesNotContain(replica.Sent, envelope => envelope.Bytes.Length == large.Length);
    }

    [Fact]
    public void A_corrupting_replica_damages_some_envelopes_but_only_its_own_copies()
    {
        using var replica = new FaultyReplica(Fault.Of(FaultMode.Corrupt)).WithFirstBatch();
        var request = replica.Put(1, "a");
        var before = request.Envelope.ToArray();
        for (var i = 0; i < 20; i++)
            replica.Behaviour.Relay(new(0), request.Envelope, replica.Sent);

        Assert.Equal(before, request.Envelope.ToArray());
        var damaged = replica.Sent.Count(envelope => replica.Open(envelope.Bytes) is null);
        Assert.InRange(damaged, 1, replica.Sent.Count - 1);
        Assert.Equal(replica.Behaviour.Acts, replica.CountRefused());
    }

    [Theory]
    [InlineData(0, 0, 0)]
    [InlineData(0.5, 300, 700)]
    [InlineData(1, 1000, 1000)]
    public void A_lossy_replica_drops_messages_at_the_configured_rate(double rate, int min, int max)
    {
        using var replica = new FaultyReplica(Fault.Drop(rate));
        for (var i = 0; i < 1000; i++)
            replica.Behaviour.Relay(new(0), new byte[1], replica.Sent);

        Assert.InRange(1000 - replica.Sent.Count, min, max);
        Assert.Equal(1000 - replica.Sent.Count, replica.Behaviour.Acts);
    }

    [Theory]
    [InlineData(FaultMode.Silent)]
    [InlineData(FaultMode.Stuck)]
    [InlineData(FaultMode.Lie)]
    [InlineData(FaultMode.Corrupt)]
    [InlineData(FaultMode.Crash)]
    internal void A_faulty_replica_still_sends_itself_the_truth(FaultMode mode)
    {
        using var replica = new FaultyReplica(Fault.Of(mode), self: 0);
        for (var number = 1; number <= 3; number++)
            replica.Propose(replica.Put(number, "a"));

        Assert.Equal([1L], replica.ProposalsTo(0).Select(static proposal => proposal.Sequence.Value));
    }

    [Theory]
    [InlineData(FaultMode.Wrong, 0, 3)]
    [InlineData(FaultMode.Lie, 2, 2)]
    internal void Wrong_and_lying_replicas_sign_false_outcomes_for_the_true_draft(FaultMode mode, int truths, int lies)
    {
        using var replica = new FaultyReplica(Fault.Of(mode));
        var (draft, outcome) = (Endorsement.Extend(default, [1]), Endorsement.Extend(default, [2]));
        for (var sequence = 1; sequence <= 3; sequence++)
        {
            var endorsement = new Endorsement(new(sequence), draft, default, [outcome], new(1));
            replica.Behaviour.Send(ReplicaSet.Empty.With(new(0)), Effect.Send(new(0), endorsement), replica.Sent);
        }

        var told = OpenAll(replica, InputKind.Endorsement).Select(static input => input.Endorsement).ToArray();
        Assert.All(told, endorsement => Assert.Equal((draft, default), (endorsement.Draft, endorsement.Base)));
        Assert.Equal(truths, told.Count(endorsement => endorsement.After(1) == outcome));
        Assert.Equal(truths + lies, told.Length);
    }

    [Fact]
    public void An_equivocating_leader_sends_different_drafts_to_different_peers()
    {
        using var replica = new FaultyReplica(Fault.Of(FaultMode.Equivocate), self: 0);
        var draft = new Draft(
            View.Initial,
            new(1),
            BatchEncoding.Encode(new Instant(1), [replica.Put(1, "a")]),
            new(0)
        );

        replica.Behaviour.Send(new ClusterSize(4).All.Without(new ReplicaId(0)), Effect.Broadcast(draft), replica.Sent);

        Assert.Equal(
            [false, true, false],
            OpenAll(replica, InputKind.Draft).Select(input => input.Draft.Batch.Digest == draft.Batch.Digest)
        );
    }

    [Fact]
    public void The_same_seed_causes_the_same_faults()
    {
        Assert.Equal(Told(1), Told(1));
        Assert.NotEqual(Told(1), Told(2));

        static string[] Told(ulong seed)
        {
            using var replica = new FaultyReplica(Fault.Drop(0.5), seed: seed).WithFirstBatch();
            for (var number = 1; number <= 5; number++)
                replica.Execute(1 + number, replica.Put(number, "a"));
            // Signatures differ from run to run.
            return [.. replica.Sent.Select(envelope => $"{envelope.To} {replica.Open(envelope.Bytes)!.Value.Kind}")];
        }
    }

    private static IEnumerable<Input> OpenAll(FaultyReplica replica, InputKind kind) =>
        replica.Sent.Select(envelope => replica.Open(envelope.Bytes)!.Value).Where(input => input.Kind == kind);

    private static bool IsSame(Reply meant, Reply told) =>
        meant.View == told.View
        && meant.Sequence == told.Sequence
        && meant.Status == told.Status
        && meant.Results.Span.SequenceEqual(told.Results.Span);

    private sealed class Correct(BehaviourContext context) : Behaviour(context);
}
