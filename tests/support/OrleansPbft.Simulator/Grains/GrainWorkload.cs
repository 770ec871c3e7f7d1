using Microsoft.Extensions.DependencyInjection;
using OrleansPbft.ReplicatedGrains;
using OrleansPbft.Simulator.Endorsements;
using OrleansPbft.Simulator.Epochs;

namespace OrleansPbft.Simulator.Grains;

/// <summary>The part of a run that uses replicated grains: their callers, the silos' workers, and the model.</summary>
internal sealed class GrainWorkload : IMachine
{
    /// <summary>Scheduled work can cause further work, and each item may wait for several retries.</summary>
    private static readonly TimeSpan DrainLimit = TimeSpan.FromSeconds(120);

    private readonly EpochRun _run;
    private readonly GrainCaller[] _callers;
    private readonly GrainClasses[] _versions;

    public GrainWorkload(EpochRun run)
    {
        _run = run;
        var services = new ServiceCollection().AddSingleton<IMachine>(this).BuildServiceProvider();
        _versions =
        [
            new([typeof(Account), typeof(EvenAsset)], services),
            new([typeof(Account), typeof(OddAsset)], services),
        ];
        Scripts = new(run.Random.Fork());
        Outcomes = new(run.Checker, run.Report);
        Model = new(run.Checker, Outcomes, run.Report);
        Queries = new(run, Model.Assets, Scripts);
        Log = new(run.Checker, Model.Apply);
        _callers = [.. "abcd".Select(name => new GrainCaller(run, this, $"{name}"))];
    }

    public ScriptGenerator Scripts { get; }

    public OutcomeChecker Outcomes { get; }

    public GrainModel Model { get; }

    public AssetQueries Queries { get; }

    public TransactionLog Log { get; }

    /// <summary>The replica whose job is running; null between jobs.</summary>
    public GrainHost? Running { get; set; }

    public IEnumerable<EpochClient> Clients => _callers.Select(static caller => caller.Client);

    public GrainClasses ClassesOf(int version) => _versions[version % 2];

    public void CreateAssets() => _callers[0].Run(ScriptGenerator.PaintingAllAssets());

    /// <summary>Starts what a silo does for the grains, whenever it has a replica and a network.</summary>
    public void StartWorkers(SimulatedSilo silo)
    {
        Repeat(TimeSpan.FromMilliseconds(20), new SimulatedPoller(_run, silo, Connect("poller")).Tick);
        Repeat(
            TimeSpan.FromMilliseconds(150),
            new SimulatedOutboxWorker(_run, silo, Connect("outbox"), Model.Outbox).Tick
        );

        EpochClient Connect(string role)
        {
            var client = new EpochClient(_run, $"the {role} of {silo.Name}");
            client.Connect(silo.File.Current);
            _run.Every(TimeSpan.FromMilliseconds(60), () =>
            {
                if (silo.Entered?.Current is { } entered && entered.Epoch > client.Configuration.Epoch)
                    client.Enter(entered);
            });
            return client;
        }

        void Repeat(TimeSpan interval, Action<ReplicaProbe> tick) => _run.Every(interval, () =>
            {
                if (silo is { Replica: { } replica, IsCutOff: false })
                    tick(replica);
            });
    }

    /// <summary>Has all idle clients call at the same moment, so that their calls share drafts.</summary>
    public void CallAtRandom()
    {
        foreach (var caller in _callers.Where(static caller => !caller.Client.IsBusy))
            caller.CallAtRandom();
    }

    /// <summary>Waits until all work that the model expects has run, and the runtime keeps no row for it.</summary>
    public void RequireDrained()
    {
        _run.Checker.Require(
            _run.RunUntil(() => !Model.Work.Owed.Any(), DrainLimit),
            $"Liveness: this work does not run: {string.Join(", ", Model.Work.Owed)}."
        );
        _run.Checker.Require(
            _run.RunUntil(() => !Model.Work.Owed.Any() && FindLeftovers() is [], DrainLimit),
            $"Leak: all work has run, but these rows stay: {string.Join(", ", FindLeftovers() ?? [])}."
        );
        var (kept, failing) = (_run.Administrators.Furthest!.Grains!.FailedWork, Model.Work.FailingCalls);
        _run.Checker.Require(
            kept == new FailedWorkCount(failing, Gaps: 0),
            $"Kept: {failing} calls have failed, but the state has {kept}."
        );

        string[]? FindLeftovers() =>
            _run.Administrators.Furthest?.Grains is { IsUpToDate: true } host ? host.ListRowsOfWork() : null;
    }

    /// <summary>
    /// Checks progress: a call of each kind ends and scheduled work runs, while another client keeps making calls on
    /// which the replicas differ. The network must be timely, but members may lie.
    /// </summary>
    public void RequireProgress()
    {
        var (caller, disturber) = (_callers[0], _callers[1]);
        var disturbs = true;
        _run.Every(TimeSpan.FromMilliseconds(100), () =>
        {
            if (disturbs && !disturber.Client.IsBusy)
                disturber.Run(new([]) { Kind = CallKind.Random });
        });
        foreach (var kind in Enum.GetValues<CallKind>())
        {
            caller.Run(
                kind == CallKind.Deterministic ? ScriptGenerator.WithAllScheduledWork() : new([]) { Kind = kind }
            );
            Await(caller, $"a call of kind {kind}");
        }

        _run.Checker.Require(
            _run.RunUntil(() => Model.Work.Owed.All(static work => work.Trigger == Trigger.Client)),
            $"Liveness: liars hold up this work: {string.Join(", ", Model.Work.Owed)}."
        );
        disturbs = false;
        _run.Administrators.Furthest?.Grains!.CompareAllAssets();
    }

    /// <summary>Reads all accounts as a client. No work may be waiting, and all members must have caught up.</summary>
    public void RequireFinalState()
    {
        Dictionary<int, AccountState> states = [];
        foreach (var account in Model.Accounts.ToArray())
        {
            _callers[0].Read(account, state => states[account] = state);
            Await(_callers[0], "a read");
        }

        foreach (var member in _run.Checker.History.Current.Members)
            _run.MemberNamed(member.Name).Replica!.Grains!.CompareAllAssets();

        var total = states.Values.Sum(static state => state.Balance);
        _run.Checker.Require(total == 0, $"Conservation: the balances add up to {total}.");
        foreach (var (account, state) in states)
            _run.Checker.Require(
                state == Model.StateOf(account),
                $"State: account {account} ends with {state}, and not {Model.StateOf(account)}."
            );
    }

    int IMachine.Begin(Attempt attempt)
    {
        _run.Checker.Require(Running is not null, $"One state: {attempt.Name} runs outside of a trial.");
        return GrainMeter.Paused(() => Running.Begin(attempt)); // comparing attempts runs woven code
    }

    private void Await(GrainCaller caller, string what) =>
        _run.Checker.Require(_run.RunUntil(() => !caller.Client.IsBusy), $"Liveness: {what} does not end.");
}
