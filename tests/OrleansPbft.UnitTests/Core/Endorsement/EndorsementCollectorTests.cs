namespace OrleansPbft.Core.Tests;

/// <summary>How a primary and its leader get from a draft to a proposal.</summary>
public sealed class EndorsementCollectorTests : DraftTestBase
{
    private readonly ReplicaUnderTest _primary = NewReplica(self: 0);
    private readonly Draft _draft = DraftOf(1, Call());

    public EndorsementCollectorTests()
    {
        Assert.True(_primary.Replica.TryAcceptProposals([Effect.Broadcast(_draft)]));
        _primary.Step(_draft);
        _primary.Step(LastTrialOf(_primary).Endorsement);
    }

    private LeaderUpdate? Update =>
        _primary
            .Effects.Where(static effect => effect.Kind == EffectKind.InformLeader)
            .Select(static effect => effect.LeaderUpdate)
            .LastOrDefault();

    private BatchOutcome? Outcome => Update?.Draft?.Batch.Outcome;

    [Fact]
    public void Only_a_replicas_first_endorsement_of_this_draft_and_slot_counts()
    {
        var agreeing = Try(_draft, self: 1).Endorsement;

        _primary.StepAll(
            agreeing with
            {
                Draft = Make.Digest("another draft"),
            },
            agreeing with
            {
                Sequence = new(2),
            },
            agreeing with
            {
                Chain = [],
            },
            agreeing
        );
        Assert.Null(Outcome);

        _primary.Step(Try(_draft, self: 2).Endorsement);
        Assert.Equal(agreeing.After(1), Outcome?.Chain);
    }

    [Fact]
    public void An_outvoted_primary_fetches_the_outcomes_and_checks_them()
    {
        var agreed = Try(_draft, self: 1, noise: 1);
        _primary.StepAll(agreed.Endorsement, agreed.Endorsement with { Sender = new(2) });
        Assert.Single(_primary.Sent<FetchOutcomes>(to: 1));
        Assert.Single(_primary.Sent<FetchOutcomes>(to: 2));

        _primary.StepAll(
            new FetchedOutcomes(new(1), [Make.Bytes("forged")], new(2)),
            new FetchedOutcomes(new(1), [], new(2))
        );
        Assert.Null(Outcome);

        _primary.Step(new FetchedOutcomes(new(1), agreed.Outcomes, new(1)));
        Assert.Equal(agreed.Endorsement.After(1), Outcome?.Chain);
    }

    [Fact]
    public void A_primary_without_a_state_fetches_the_outcomes_at_once()
    {
        var lagging = NewReplica(self: 0);
        LeaveBehind(lagging);
        var endorsement = Try(_draft, self: 1).Endorsement with { Sequence = new(41) };

        lagging.StepAll(_draft with { Sequence = new(41) }, endorsement, endorsement with { Sender = new(2) });

        Assert.Single(lagging.Sent<FetchOutcomes>(to: 1));
    }

    [Fact]
    public void A_draft_is_repeated_to_the_replicas_that_have_not_answered()
    {
        _primary.Step(Try(_draft, self: 1, noise: 1).Endorsement);

        _primary.Tick(_primary.Options.StatusInterval);

        Assert.Empty(_primary.Sent<Draft>(to: 1));
        Assert.Equal([_draft], _primary.Sent<Draft>(to: 2));
    }

    [Fact]
    public void Only_a_replicas_first_endorsement_after_the_verdict_is_dropped_unverified()
    {
        var late = Try(_draft, self: 2).Endorsement;
        Assert.False(_primary.Replica.TryDropLate(late));

        _primary.Step(Try(_draft, self: 1).Endorsement);

        Assert.False(_primary.Replica.TryDropLate(late with { Sequence = new(2) }));
        Assert.True(_primary.Replica.TryDropLate(late));
        Assert.False(_primary.Replica.TryDropLate(late));
    }

    [Fact]
    public void A_leader_cannot_replace_an_open_draft() =>
        Assert.False(_primary.Replica.TryAcceptProposals([Effect.Broadcast(DraftOf(1, Call(2)))]));

    [Fact]
    public void A_new_leader_takes_over_the_open_draft()
    {
        var (leader, output) = (new Leader(new(0), _primary.Options), new EffectBuffer());
        _primary.Step(Input.LeaderReplaced);
        leader.Step(Make.Noon, LeaderInput.Of(Update!), output);
        leader.Step(Make.Noon, LeaderInput.Of(Call()), output);
        Assert.Equal((0, 1), (leader.Queued, leader.Outstanding));

        _primary.Step(Try(_draft, self: 1).Endorsement);
        leader.Step(Make.Noon, LeaderInput.Of(Update!), output);
        Assert.True(_primary.Replica.TryAcceptProposals(output.Effects));
        _primary.Execute(Assert.IsType<PrePrepare>(output.Effects[^1].Message));
        leader.Step(Make.Noon, LeaderInput.Of(Update!), output);

        Assert.Equal(Call().Id, Assert.Single(_primary.Replies).Request);
        Assert.Equal((0, 0), (leader.Queued, leader.Outstanding));
    }
}
