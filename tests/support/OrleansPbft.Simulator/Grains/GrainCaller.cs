using OrleansPbft.Client;
using OrleansPbft.Simulator.Epochs;

namespace OrleansPbft.Simulator.Grains;

/// <summary>A client of the accounts, with one request at a time. It compares each result with the model.</summary>
internal sealed class GrainCaller(EpochRun run, GrainWorkload grains, string name)
{
    private readonly List<Call> _withIds = []; // all callers use the same ids, which must not matter
    private readonly Dictionary<string, string> _failures = []; // by id
    private int _calls;

    public EpochClient Client { get; } = new(run, $"caller {name}") { UsesMacs = true };

    private ExpectedWork Work => grains.Model.Work;

    public void CallAtRandom()
    {
        if (run.Random.Chance(150))
            Read(grains.Scripts.DrawAccount());
        else if (run.Random.Chance(100))
            grains.Queries.ReadAs(Client);
        else
            Send([.. Enumerable.Range(0, run.Random.Pick(1, 1, 2, 4)).Select(_ => Draw())]);
    }

    public void Run(Script script) => Send([NewCall(script)]);

    public void Read(int account, Action<AccountState>? done = null)
    {
        var seen = grains.Model.NewestSeen(account);
        Client.Read(GrainCall.Service, AccountCalls.Read(account), result =>
        {
            var state = AccountCalls.StateIn(result);
            run.Checker.Require(state is not null, $"Results: a read of account {account} returned {result}.");
            grains.Model.Seen(account, state, notBefore: seen);
            run.Report.Count(GrainWitness.ReadsOfAccounts);
            done?.Invoke(state);
        });
    }

    private Call NewCall(Script script) =>
        new(grains.Scripts.DrawAccount(), script with { Name = $"{name}{++_calls}" });

    private Call Draw()
    {
        if (_withIds.Count > 0 && run.Random.Chance(250))
        {
            var earlier = run.Random.Pick([.. _withIds]);
            return Work.FindDone(earlier.Name) is not null && run.Random.Chance(300)
                ? NewCall(new([])) with
                {
                    Id = earlier.Id,
                    MisusesId = true,
                }
                : earlier with
                {
                    IsRepeated = true,
                };
        }

        var call = NewCall(grains.Scripts.DrawCall());
        if (run.Random.Chance(500))
            _withIds.Add(call = call with { Id = $"id {_withIds.Count}" });
        return call;
    }

    private void Send(Call[] calls)
    {
        var unexecuted = calls
            .Where(call => !call.MisusesId && Work.FindDone(call.Name) is null)
            .DistinctBy(static call => call.Name)
            .ToList();
        unexecuted.ForEach(call => Work.Add(new(Trigger.Client, call.Account, call.Script, Client.Id)));
        Client.Call(
            GrainCall.Service,
            calls.Select(static call => AccountCalls.Run(call.Account, call.Script, call.Id)),
            (results, sequence) =>
            {
                Call[] Having(Func<OperationResult, bool> status) =>
                    [.. calls.Where((_, index) => status(results[index]))];

                var succeeded = Having(static result => result.Status == ExecutionStatus.Done);
                foreach (
                    var call in unexecuted.ExceptBy(succeeded.Select(static call => call.Name), static call =>
                        call.Name
                    )
                )
                {
                    run.Checker.Require(
                        Work.FindDone(call.Name) is null,
                        $"Rollback: {call.Name} has committed, but its client got a failure."
                    );
                    Work.Cancel(call.Name);
                }

                foreach (var (call, result) in calls.Zip(results))
                    Check(call, result, sequence);
                foreach (var failed in Having(AccountCalls.LacksEndorsements))
                    grains.Outcomes.Failed(failed.Name, sequence);
                if (Having(AccountCalls.MustResend) is [_, ..] left)
                {
                    run.Report.Count(GrainWitness.CallsSentAgain);
                    Send(left);
                }
            }
        );
    }

    private void Check(Call call, OperationResult result, SequenceNumber sequence)
    {
        if (AccountCalls.MustResend(result) || AccountCalls.LacksEndorsements(result))
            return;
        if (call.MisusesId)
        {
            RequireError("exists, but differs", GrainWitness.CallIdsMisused);
        }
        else if (call.Id is not null && _failures.TryGetValue(call.Id, out var settled))
        {
            RequireError(settled, GrainWitness.CallIdFailuresRepeated);
        }
        else if (call.Script.Ending == Ending.Loops)
        {
            RequireError("so it was stopped", GrainWitness.EndlessLoopsStopped);
        }
        else if (call.Script.Ending == Ending.Throws)
        {
            RequireError(call.Name, GrainWitness.CallsRolledBack);
            grains.Outcomes.Threw(call.Name, sequence, AccountCalls.ErrorIn(result));
        }
        else
        {
            CheckSuccess(call, result, sequence);
        }

        if (call is { Id: not null, MisusesId: false } && result.Status == ExecutionStatus.Rejected)
            _failures[call.Id] = AccountCalls.ErrorIn(result);

        void RequireError(string part, GrainWitness witness)
        {
            run.Checker.Require(
                AccountCalls.ErrorIn(result).Contains(part, StringComparison.Ordinal),
                $"Results: {call.Name} returned {result}, and no error with '{part}'."
            );
            run.Report.Count(witness);
        }
    }

    private void CheckSuccess(Call call, OperationResult result, SequenceNumber sequence)
    {
        var done = Work.FindDone(call.Name);
        run.Checker.Require(
            done is not null && AccountCalls.StateIn(result) == done.Record.After,
            $"Results: {call.Name} returned {result}, which no replica has executed."
        );
        grains.Model.Seen(call.Account, done.Record.After);
        grains.Queries.OnAcknowledged(done.Sequence);
        if (call.IsRepeated)
            run.Report.Count(
                done.Sequence == sequence ? GrainWitness.CallIdsRetriedAfterDispute
                : done.Epoch.Epoch < Client.Configuration.Epoch ? GrainWitness.CallIdsRepeatedInLaterEpoch
                : GrainWitness.CallIdsRepeated
            );
        else if (run.Plan.HasLedger)
            run.Checker.Require(result.LedgerIndex is not null, $"Ledger: {call.Name} has no entry.");
    }

    private sealed record Call(int Account, Script Script)
    {
        public string? Id { get; init; }

        public bool IsRepeated { get; init; }

        /// <summary>True if the id belongs to another call, which has executed.</summary>
        public bool MisusesId { get; init; }

        public string Name => Script.Name;
    }
}
