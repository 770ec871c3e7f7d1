using System.Globalization;
using OrleansPbft.Core;
using OrleansPbft.Services;
using OrleansPbft.Storage;

namespace OrleansPbft.Simulator.Epochs;

/// <summary>
/// Carries out the configuration changes of a plan. Each change begins as soon as the previous change has taken effect.
/// </summary>
internal sealed class Administrators(EpochRun run, EpochClient client)
{
    private int _begun;
    private Func<bool> _hasTakenEffect = static () => true;
    private (string Proposer, ConfigurationChanges Changes, Dictionary<string, byte[]> Proofs)? _wanted;
    private (SimulatedSilo Member, PublicKey Key)? _replaced;
    private SimulatedSilo? _restored;
    private int _confirmations; // how many silos have confirmed that they are ready for the wanted changes

    public bool IsDone => _begun == run.Plan.Changes.Count && _hasTakenEffect();

    /// <summary>The changes for which the administrators currently seek approval; null for none.</summary>
    public ConfigurationChanges? Wanted => _wanted?.Changes;

    /// <summary>The replica that has got furthest in the current epoch; null if none works, or the epoch has ended.</summary>
    public ReplicaProbe? Furthest =>
        Members
            .Select(static member => member.Replica)
            .Where(replica => replica?.Epoch == Current.Epoch && replica.Machine.Condition == ReplicaCondition.Normal)
            .MaxBy(static replica => replica!.Machine.LastExecuted)
            is { Machine.HasEnded: false } furthest
            ? furthest
            : null;

    private ClusterConfiguration Current => run.Checker.History.Current;

    private SimulatedSilo[] Members => [.. Current.Members.Select(member => run.MemberNamed(member.Name))];

    public void Poll()
    {
        if (_restored is { IsOutdated: true } outdated)
            DeclareLost(outdated, OperatorMistake.OldDirectoryNoticed);
        else if (_hasTakenEffect())
            _begun += !IsDone && TryBegin(run.Plan.Changes[_begun]) ? 1 : 0;
        else if (_restored is { Standing: MemberStanding.Superseded } restored)
            DeclareLost(restored, OperatorMistake.OldDirectoryWithRetiredKey);
        else if (_replaced is var (member, key))
            Renew(member, key);
        else
            AdvanceProposal();
    }

    /// <summary>
    /// Counts a silo's confirmation of readiness. Returns true once a quorum has confirmed the open proposal.
    /// </summary>
    public bool IsLastConfirmation() =>
        _wanted is var (_, changes, _)
        && !_hasTakenEffect()
        && ++_confirmations >= Current.Next(changes).Membership.Cluster.Quorum;

    private bool TryBegin(EpochChange change)
    {
        (_wanted, _replaced, _restored, _confirmations) = (null, null, null, 0);
        if (run.Plan.Changes.Skip(_begun + 1).Take(2).Contains(EpochChange.RestoreOldCopy))
            Array.ForEach(Members, static member => member.KeepCopy());
        switch (change)
        {
            case EpochChange.RaiseOption:
                var raised = Current.Options.MaxSessions + 1;
                Want(
                    [
                        new(
                            Setting.Option + nameof(ProtocolOptions.MaxSessions),
                            raised.ToString(CultureInfo.InvariantCulture)
                        ),
                    ],
                    []
                );
                _hasTakenEffect = () => Current.Options.MaxSessions >= raised;
                return true;
            case EpochChange.Upgrade:
                Want([new(SimulatedProgram.VersionSetting, $"{SimulatedProgram.VersionOf(Current) + 1}")], []);
                return true;
            case EpochChange.AddMember or EpochChange.RemoveMember or EpochChange.ReplaceMember:
                ChangeMembers(adds: change != EpochChange.RemoveMember, removes: change != EpochChange.AddMember);
                return true;
            default:
                return TryReplaceKey(change);
        }
    }

    private void ChangeMembers(bool adds, bool removes)
    {
        var members = Current.Members.ToList();
        Dictionary<string, string?> settings = [];
        Dictionary<string, byte[]> proofs = [];
        if (removes)
        {
            var leaving = members[run.Random.Between(0, members.Count - 1)];
            members.Remove(leaving);
            foreach (var (name, _) in leaving.Settings)
                settings[name] = null;
            run.Report.Count(EpochWitness.MembersRemoved);
        }

        if (adds)
        {
            var joining = run.AddMember();
            joining.Install(run.Checker.History.UpTo(run.Random.Between(0, (int)Current.Epoch)));
            members.Add(joining.Entry);
            foreach (var (name, value) in joining.Entry.Settings)
                settings[name] = value;
            foreach (var key in joining.Entry.Keys)
                proofs[key.Fingerprint] = SigningInput.Possession(joining.Name).Sign(run.Keys[key]);
            run.Report.Count(EpochWitness.MembersAdded);
        }

        settings[Setting.Members] = string.Join(',', members.Select(static member => member.Name));
        Want(settings, proofs);
    }

    private bool TryReplaceKey(EpochChange change)
    {
        // Only a member that runs in the current epoch may lose its journal, and only while no other member is
        // recovering.
        var candidates = Array.FindAll(Members, silo =>
            silo.Renewals < RenewVotingKey.MaxPerDay
            && silo.Replica?.Epoch == Current.Epoch
            && !silo.IsCutOff
            && (change == EpochChange.RenewKey || run.Faulty.MayLoseJournal(silo))
        );
        if (candidates.Length == 0 || (change != EpochChange.RenewKey && Members.Any(static silo => silo.IsRecovering)))
            return false;
        var member = run.Random.Pick(candidates);
        if (change == EpochChange.RestoreOldCopy)
        {
            // Prefer a member that has renewed its voting key, because its old copy may contain a retired key.
            _restored = Array.Find(candidates, silo => silo.Renewals > 0 && run.Random.Chance(700)) ?? member;
            _restored.RestoreCopy();
            _hasTakenEffect = () => !_restored.IsRecovering;
            return true;
        }

        if (change == EpochChange.RenewKey)
            member.Rotate();
        else
            member.Lose(keepsKey: change == EpochChange.LoseJournal);
        AwaitNewKey(member);
        return true;
    }

    /// <summary>
    /// Declares a member's directory lost, as its silo advises when the directory is an older copy.
    /// </summary>
    private void DeclareLost(SimulatedSilo member, OperatorMistake cause)
    {
        run.Report.Count(cause);
        member.Lose(keepsKey: false);
        _restored = null;
        AwaitNewKey(member);
    }

    private void AwaitNewKey(SimulatedSilo member)
    {
        var old = Current.Find(member.Name)!.VotingKey;
        _replaced = (member, old);
        _hasTakenEffect = () => Current.Find(member.Name)!.VotingKey != old;
        run.Report.Count(EpochWitness.KeysRenewed);
    }

    private void Want(IEnumerable<KeyValuePair<string, string?>> settings, Dictionary<string, byte[]> proofs)
    {
        var changes = new ConfigurationChanges(settings);
        _wanted = (run.Random.Pick(Members).Name, changes, proofs);
        _hasTakenEffect = () =>
            changes.Values.All(change => Current.Settings.GetValueOrDefault(change.Key) == change.Value);
    }

    private void Renew(SimulatedSilo member, PublicKey replaced)
    {
        if (!client.IsBusy && member.GetNextKey(replaced) is { } next)
            client.Submit(RenewVotingKey.Of(Current, member.Name, next, run.Time.Now, member.Admin), endsEpoch: true);
    }

    /// <summary>Sends the next command for the proposal.</summary>
    private void AdvanceProposal()
    {
        var current = Current;
        if (_wanted is not var (proposer, changes, proofs) || client.IsBusy || Furthest is not { } furthest)
            return;
        var record = furthest.Configuration.RecordOf(proposer);
        if (record.Open is not { } open)
        {
            client.Submit(
                Propose.Of(current, record, changes, proofs, run.MemberNamed(proposer).Admin),
                endsEpoch: false
            );
            return;
        }

        if (open.Round is not null || open.Changes.Digest != changes.Digest)
            return;
        var approver = run.Random.Pick(Array.FindAll(Members, member => !open.Approvals.Contains(member.Name)));
        client.Submit(
            Respond.Of(current, approver.Name, open, ProposalResponse.Approve, approver.Admin),
            endsEpoch: false
        );
    }
}
