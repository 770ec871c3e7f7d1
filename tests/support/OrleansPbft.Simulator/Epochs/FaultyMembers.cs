using OrleansPbft.Core;
using OrleansPbft.Node;
using OrleansPbft.Services;

namespace OrleansPbft.Simulator.Epochs;

/// <summary>Chooses the Byzantine members of each epoch, and gives their replicas the faults of the plan.</summary>
/// <remarks>
/// Byzantine members and members that have lost a journal are together at most f in each epoch. If the run has a
/// <see cref="KeyThief"/>, only members with stolen keys are Byzantine.
/// </remarks>
/// <param name="censored">The client whose requests a censor drops.</param>
internal sealed class FaultyMembers(EpochRun run, ClientId censored)
{
    private const double DropRate = 0.3;

    private readonly List<SimulatedSilo[]> _byEpoch = [];

    private ClusterConfiguration Current => run.Checker.History.Current;

    /// <summary>
    /// Chooses the Byzantine members of a new epoch, preferring those of the previous epoch and the first primary.
    /// </summary>
    public void OnEpoch()
    {
        var before = _byEpoch.LastOrDefault([]);
        SimulatedSilo[] members = [.. Current.Members.Select(member => run.MemberNamed(member.Name))];
        var room = Current.Membership.Cluster.MaxFaulty - members.Count(static member => member.IsRecovering);
        var candidates = members
            .Where(member => run.Thief?.Has(Current.Find(member.Name)!.VotingKey) != false)
            .Where(static member => !member.IsRecovering && member.Renewals < RenewVotingKey.MaxPerDay) // see MayLoseJournal
            .OrderByDescending(member =>
                run.Random.Between(0, before.Contains(member) || member == members[0] ? 3000 : 1000)
            );
        _byEpoch.Add([.. candidates.Take(run.Plan.Byzantine.Count == 0 ? 0 : room)]);
    }

    /// <summary>Counts a member that has forgotten its votes as faulty, in all epochs so far.</summary>
    public void Add(SimulatedSilo member)
    {
        for (var epoch = 0; epoch < _byEpoch.Count; epoch++)
            _byEpoch[epoch] = [.. _byEpoch[epoch].Union([member])];
    }

    public bool Contains(long epoch, SimulatedSilo member) => _byEpoch[(int)epoch].Contains(member);

    /// <summary>
    /// Returns true if at most f members are faulty after this member loses its journal, assuming that no other member
    /// has lost a journal.
    /// </summary>
    public bool MayLoseJournal(SimulatedSilo member) =>
        _byEpoch[^1].Length < Current.Membership.Cluster.MaxFaulty || _byEpoch[^1].Contains(member);

    /// <summary>Gives a Byzantine member's replica another fault, or none for a while.</summary>
    public void Redraw(SimulatedSilo member)
    {
        if (!run.IsHealed)
            Set(member, isFaulty: run.Random.Chance(750));
    }

    /// <summary>Gives a member's replica a fault, or clears it. It does nothing unless the member is Byzantine.</summary>
    public void Set(SimulatedSilo member, bool isFaulty)
    {
        if (member.Replica is not { } replica || run.Plan.Byzantine.Count == 0 || !Contains(replica.Epoch, member))
            return;
        if (isFaulty && run.Plan.HasGrains && run.Random.Chance(750))
            replica.LieAboutOutcomes();
        else
            replica.Fault = isFaulty ? Draw() : null;
    }

    public void OnAccused(ClusterConfiguration epoch, Evidence evidence)
    {
        var accused = run.MemberOf(epoch, evidence.Accused);
        run.Checker.Require(
            Contains(epoch.Epoch, accused),
            $"Accusation: the correct {accused.Name} is accused in epoch {epoch.Epoch}: {evidence}."
        );
        run.Report.Count(EpochWitness.EvidenceFound);
    }

    private Fault Draw() =>
        run.Plan.Byzantine[run.Random.Between(0, run.Plan.Byzantine.Count - 1)] switch
        {
            FaultMode.Censor => Fault.Censor(censored),
            FaultMode.Drop => Fault.Drop(DropRate),
            var mode => Fault.Of(mode),
        };
}
