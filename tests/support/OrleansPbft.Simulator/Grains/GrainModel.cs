using OrleansPbft.Simulator.Endorsements;
using OrleansPbft.Simulator.Epochs;

namespace OrleansPbft.Simulator.Grains;

/// <summary>What the guides promise for the scripts of an <see cref="Account"/>, without any code of the runtime.</summary>
/// <remarks>
/// The cluster chooses the order of the transactions, their time and their noise. The model computes all the rest. It
/// never begins a script that fails, so it needs no rollback, and anything that such a script leaves is a difference.
/// </remarks>
internal sealed class GrainModel(EpochChecker checker, OutcomeChecker outcomes, EpochReport report)
{
    private readonly SortedDictionary<int, AccountModel> _accounts = [];

    public ExpectedWork Work { get; } = new(checker, outcomes, report);

    public OutboxModel Outbox { get; } = new(checker, report);

    public AssetModel Assets { get; } = new(report);

    public IEnumerable<int> Accounts => _accounts.Keys;

    public AccountState StateOf(int account) => AccountOf(account).State;

    public void Apply(CommittedTransaction entry)
    {
        var work = Work.Take(entry);
        outcomes.Committed(entry.Record, entry.Sequence);
        work.OnRun?.Invoke(entry);
        var expected = Run(work with { Cause = entry }, entry.Record.Noise);
        checker.Require(
            entry.Record.After == expected,
            $"State: {work} has left {entry.Record.After}, and not {expected}."
        );
        foreach (var account in _accounts.Values.Where(static account => account.Versions[^1] != account.State))
            account.Versions.Add(account.State);
        Assets.Commit(entry.Sequence);
    }

    /// <summary>The number of the newest state of an account that any client has seen.</summary>
    public int NewestSeen(int account) => AccountOf(account).NewestSeen;

    /// <summary>Checks a state that a client has got.</summary>
    /// <param name="notBefore">For a read, what <see cref="NewestSeen"/> was when it began.</param>
    public void Seen(int number, AccountState state, int notBefore = 0)
    {
        var account = AccountOf(number);
        var version = account.Versions.LastIndexOf(state);
        checker.Require(version >= 0, $"Results: account {number} never had {state} between two transactions.");
        checker.Require(
            version >= notBefore,
            $"Stale read: it returned state {version} of account {number}, after a client had seen {notBefore}."
        );
        account.NewestSeen = Math.Max(account.NewestSeen, version);
    }

    private static string ChannelOf(int stream, int subscriber) => $"stream {stream} to {subscriber}";

    private AccountModel AccountOf(int number) =>
        _accounts.TryGetValue(number, out var account) ? account : _accounts[number] = new();

    private AccountState Run(WorkItem call, int noise)
    {
        var account = AccountOf(call.Account);
        account.Note($"{call.Name} {noise}");
        account.Balance += call.Script.Amount;
        foreach (var (index, step) in call.Script.Steps.Index())
        {
            if (call.Script.Spawn(index, call.Cause!.Time) is { } script)
                Call(
                    account,
                    step,
                    new(call.Trigger, call.Account, script, call.Origin)
                    {
                        Cause = call.Cause,
                        HasCaller = call.HasCaller,
                    }
                );
            else
                Change(call, step);
        }

        return account.State;
    }

    /// <summary>Applies a step that has a script.</summary>
    /// <param name="work">That script, as yet addressed to the calling account.</param>
    private void Call(AccountModel caller, ScriptStep step, WorkItem work)
    {
        switch (step.Kind)
        {
            case StepKind.NestedCall when work.Script.Ending == Ending.Throws:
                caller.Note(Account.ErrorOf(work.Name, noise: 0));
                report.Count(GrainWitness.NestedCallsRolledBack);
                if (work.Script.Steps.Any(static undone => undone.Kind == StepKind.PaintAsset))
                    report.Count(GrainWitness.AssetsRolledBack);
                break;
            case StepKind.NestedCall:
                caller.Note($"{Run(work with { Account = work.Account + step.Target }, noise: 0).Hash}");
                caller.Balance -= work.Script.Amount;
                report.Count(GrainWitness.NestedCalls);
                break;
            case StepKind.OneWayCall:
                caller.Balance -= work.Script.Amount;
                Work.Add(
                    work with
                    {
                        Trigger = Trigger.OneWayCall,
                        Account = step.Target,
                        Channel = $"calls of {work.Account}",
                    }
                );
                if (work.Script.Ending != Ending.Returns)
                    report.Count(GrainWitness.OneWayCallsRolledBack);
                break;
            case StepKind.Publish:
                Publish(step.Target, work);
                break;
            case StepKind.SetReminder:
                CancelReminder(caller, step.Target);
                SetReminder(
                    step.Target,
                    work with
                    {
                        Trigger = Trigger.Reminder,
                        NotBefore = work.Cause!.Time + step.Time!.Value,
                    }
                );
                break;
            case StepKind.AskMember or StepKind.AskAllMembers:
                Outbox.Sent(work.Name, step, work.Cause!);
                Work.Add(work with { Trigger = Trigger.OutboxCallback, OnRun = Outbox.Ended });
                break;
        }
    }

    /// <summary>Applies a step without a script.</summary>
    private void Change(WorkItem call, ScriptStep step)
    {
        var number = call.Account;
        var account = AccountOf(number);
        switch (step.Kind)
        {
            case StepKind.Subscribe when step.Target != number:
                AccountOf(step.Target).Subscribers.Add(number);
                break;
            case StepKind.Unsubscribe when AccountOf(step.Target).Subscribers.Remove(number):
                // A waiting item may still arrive if the account subscribes again before the item's turn.
                if (Work.MakeOptional(ChannelOf(step.Target, number)))
                    report.Count(GrainWitness.UnsubscribedWithItemsWaiting);
                break;
            case StepKind.CancelReminder:
                CancelReminder(account, step.Target);
                break;
            case StepKind.Enqueue:
                for (var entry = 0; entry < step.Target; entry++)
                    account.Queue.Enqueue($"{account.Hash} {entry}");
                break;
            case StepKind.Dequeue when account.Queue.TryDequeue(out var oldest):
                account.Note(oldest);
                report.Count(GrainWitness.EntriesDequeued);
                break;
            case StepKind.ClearQueue when account.Queue.Count > 0:
                account.Queue.Clear();
                report.Count(GrainWitness.QueuesCleared);
                break;
            case StepKind.PaintAsset:
                Assets.Paint(call, step.Target, Look.Of(account.Hash ^ step.Target));
                break;
            case StepKind.DeleteAsset:
                Assets.Delete(call, step.Target);
                break;
            case StepKind.EraseAssetHistory:
                Assets.Erase(call, step.Target);
                break;
            case StepKind.FindAssets:
                var found = Enumerable
                    .Range(0, Asset.Count)
                    .Where(asset => Assets.Current[asset].Look?.Colour == Look.Colours[step.Target]);
                account.Note(string.Join(' ', found.Select(Asset.KeyOf)));
                report.Count(GrainWitness.QueriesInTransactions);
                break;
        }
    }

    private void Publish(int stream, WorkItem item)
    {
        var subscribers = AccountOf(stream).Subscribers;
        if (subscribers.Count > 1)
            report.Count(GrainWitness.ItemsForSeveralSubscribers);
        foreach (var subscriber in subscribers.Append(stream))
        {
            var script = item.Script.ForSubscriber(subscriber);
            var fails = script.Ending == Ending.Throws;
            Work.Add(
                item with
                {
                    Trigger = fails ? Trigger.StreamError : Trigger.StreamItem,
                    Account = subscriber,
                    Script = fails ? new([]) { Name = script.Name } : script,
                    Channel = ChannelOf(stream, subscriber),
                    OnRun = _ =>
                        checker.Require(
                            subscriber == stream || subscribers.Contains(subscriber),
                            $"Validity: {script.Name} was delivered after its account had unsubscribed."
                        ),
                }
            );
        }
    }

    private void SetReminder(int slot, WorkItem reminder)
    {
        var tick = reminder with
        {
            Script = reminder.Script.ForNextTick(),
            OnRun = reminder.Script.Ticks > 1 ? Repeat : null,
        };
        AccountOf(reminder.Account).NextTicks[slot] = tick.Name;
        Work.Add(tick);

        void Repeat(CommittedTransaction ran)
        {
            var due = reminder.NotBefore;
            while (due <= ran.Time) // missed ticks are skipped
                due += Account.ReminderPeriod;
            var script = reminder.Script with { Ticks = reminder.Script.Ticks - 1 };
            SetReminder(slot, reminder with { Script = script, NotBefore = due });
            report.Count(GrainWitness.RemindersRepeated);
        }
    }

    private void CancelReminder(AccountModel account, int slot)
    {
        if (account.NextTicks.Remove(slot, out var tick) && Work.Cancel(tick))
            report.Count(GrainWitness.RemindersCancelled);
    }

    private sealed class AccountModel
    {
        public long Balance { get; set; }

        public long Hash { get; private set; }

        public Queue<string> Queue { get; } = [];

        /// <summary>The explicit subscribers of the stream with this account's number.</summary>
        public SortedSet<int> Subscribers { get; } = [];

        /// <summary>For each reminder, the name of its next transaction.</summary>
        public Dictionary<int, string> NextTicks { get; } = [];

        /// <summary>The states that the account has had between transactions.</summary>
        public List<AccountState> Versions { get; } = [new(0, 0, 0)];

        public int NewestSeen { get; set; }

        public AccountState State => new(Balance, Hash, Queue.Count);

        public void Note(string text) => Hash = AccountState.Mix(Hash, text);
    }
}
