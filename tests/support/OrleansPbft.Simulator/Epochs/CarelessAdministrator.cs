using System.Globalization;
using OrleansPbft.Services;

namespace OrleansPbft.Simulator.Epochs;

/// <summary>An honest mistake of an operator, or a mishap right after one of its steps.</summary>
internal enum OperatorMistake
{
    /// <summary>A command is sent again in its epoch, out of order.</summary>
    Repeated,

    /// <summary>A command of an earlier epoch is sent again.</summary>
    RepeatedLate,

    /// <summary>
    /// An approval is held back after signing, so its proposal may be decided, withdrawn or replaced before it is sent.
    /// </summary>
    Late,

    /// <summary>An approval is sent for a proposal that is not made yet.</summary>
    Early,
    Withdrawn,
    ValueRefused,

    /// <summary>A quorum approves a value, and a silo says that it is not ready for it.</summary>
    ValueNotReady,
    ValueTaken,
    MissingDirectory,
    OthersDirectory,
    OldDirectory,

    /// <summary>The old directory has a voting key that was replaced since, so it is declared lost.</summary>
    OldDirectoryWithRetiredKey,

    /// <summary>A peer shows the replica that its directory is old, so it is declared lost.</summary>
    OldDirectoryNoticed,
    CrashOfAll,
}

/// <summary>Makes mistakes beside the <see cref="Administrators"/>, with their keys, until the faults stop.</summary>
internal sealed class CarelessAdministrator(EpochRun run)
{
    private static readonly TimeSpan Patience = TimeSpan.FromSeconds(2);

    private readonly EpochClient _client = new(run, "the careless administrator");
    private readonly List<(long Epoch, ConfigurationCommand Command)> _sent = [];
    private readonly Queue<(Respond Approval, Instant Due)> _heldBack = [];
    private (string Proposer, ConfigurationChanges Changes, Instant Until)? _mistake;

    public EpochClient Client => _client;

    /// <summary>True if no mistaken proposal is left open.</summary>
    public bool IsDone => _mistake is null;

    private ClusterConfiguration Current => run.Checker.History.Current;

    /// <summary>
    /// Called for the result of every configuration command. Remembers successful commands to repeat them later, and
    /// sometimes crashes all members.
    /// </summary>
    public void OnAnswered(ConfigurationCommand command, OperationResult result)
    {
        if (result.Status != ExecutionStatus.Done || run.IsHealed)
            return;
        _sent.Add((Current.Epoch, command));
        if (!run.Random.Chance(run.Plan.CrashOfAllPerMille))
            return;
        run.Report.Count(OperatorMistake.CrashOfAll);
        run.Time.After(TimeSpan.Zero, run.CrashAll);
    }

    public void Poll()
    {
        if (_client.IsBusy || run.Administrators.Furthest is not { } furthest)
            return;
        var (member, other) = (run.Random.Pick([.. Current.Members]).Name, run.Random.Pick([.. Current.Members]).Name);
        var record = furthest.Configuration.RecordOf(member);
        if (record.Open is { } seen && _heldBack.Count < 10)
            _heldBack.Enqueue(
                (Sign(other, seen, ProposalResponse.Approve), run.Time.Now.Plus(Patience * run.Random.Between(0, 3)))
            );
        if (!run.IsHealed && _heldBack.TryPeek(out var held) && held.Due <= run.Time.Now)
            Send(OperatorMistake.Late, _heldBack.Dequeue().Approval);
        else if (_mistake is var (proposer, changes, until) && (run.IsHealed || run.Random.Chance(700)))
            AdvanceProposal(furthest.Configuration.RecordOf(proposer), changes, until);
        else if (run.IsHealed)
            return;
        else if (_mistake is null && record.Open is null && run.Random.Chance(500))
            ProposeMistake(record);
        else if (record.Open is { } open && run.Random.Chance(100))
            Send(OperatorMistake.Withdrawn, Sign(member, open, ProposalResponse.Withdraw));
        else if (record.Open is null && run.Administrators.Wanted is { } wanted && run.Random.Chance(300))
            Send(
                OperatorMistake.Early,
                Sign(other, new(record.NextProposal, wanted, [], [], null), ProposalResponse.Approve)
            );
        else if (_sent.Count > 0 && _sent[run.Random.Between(0, _sent.Count - 1)] is var (epoch, command))
            Send(epoch < Current.Epoch ? OperatorMistake.RepeatedLate : OperatorMistake.Repeated, command);
    }

    private void Send(OperatorMistake mistake, ConfigurationCommand command)
    {
        run.Report.Count(mistake);
        _client.Submit(command, endsEpoch: false);
    }

    private Respond Sign(string member, ConfigurationProposal proposal, ProposalResponse response) =>
        Respond.Of(Current, member, proposal, response, run.MemberNamed(member).Admin);

    private void ProposeMistake(MemberRecord record)
    {
        var changes = new ConfigurationChanges([run.Plan.WrongSetting ?? DrawMistake()]);
        _mistake = (record.Name, changes, run.Time.Now.Plus(Patience));
        _client.Submit(
            Propose.Of(Current, record, changes, [], run.MemberNamed(record.Name).Admin),
            endsEpoch: false,
            result =>
            {
                if (result.Status == ExecutionStatus.Done)
                    return;
                run.Report.Count(OperatorMistake.ValueRefused);
                _mistake = null;
            }
        );
    }

    /// <summary>
    /// Collects a quorum of approvals for the mistaken proposal, and withdraws the proposal if the silos do not become
    /// ready in time.
    /// </summary>
    private void AdvanceProposal(MemberRecord record, ConfigurationChanges changes, Instant until)
    {
        if (record.Open is not { } open || open.Changes.Digest != changes.Digest || Current.Find(record.Name) is null)
        {
            if (run.Time.Now < until && Current.FindRedundant(changes) is null)
                return; // the replica that supplied the record may be behind
            if (Current.FindRedundant(changes) is not null)
                run.Report.Count(OperatorMistake.ValueTaken);
            _mistake = null;
        }
        else if (open.Round is null)
        {
            var approver = Current.Members.First(member => !open.Approvals.Contains(member.Name)).Name;
            _client.Submit(Sign(approver, open, ProposalResponse.Approve), endsEpoch: false);
            _mistake = (record.Name, changes, run.Time.Now.Plus(Patience));
        }
        else if (run.Time.Now >= until)
        {
            Send(OperatorMistake.Withdrawn, Sign(record.Name, open, ProposalResponse.Withdraw));
        }
    }

    /// <summary>
    /// Draws a wrong setting: usually an option with a value near or beyond a limit, otherwise a setting with the value
    /// of a different setting.
    /// </summary>
    private KeyValuePair<string, string?> DrawMistake()
    {
        if (run.Random.Chance(200))
        {
            string[] names = [.. Current.Settings.Keys, "option:LogWindwo", Setting.RoleAuthority];
            string?[] values = [.. Current.Settings.Values, null, "", Current.Members[0].Name];
            return new(run.Random.Pick(names), run.Random.Pick(values));
        }

        var name = Setting.Option + run.Random.Pick([.. AgreedParameters.Names]);
        var now = long.Parse(
            ClusterConfiguration.SettingsOf(Current.Options).ToDictionary()[name],
            CultureInfo.InvariantCulture
        );
        var value = run.Random.Pick(
            -1,
            0,
            1,
            2,
            now / 2,
            now - 1,
            now + 1,
            2 * now,
            2 * Current.Options.CheckpointInterval,
            1024,
            16_384,
            65_535,
            1 << 20,
            64 << 20,
            int.MaxValue,
            long.MaxValue
        );
        return new(name, value.ToString(CultureInfo.InvariantCulture));
    }
}
