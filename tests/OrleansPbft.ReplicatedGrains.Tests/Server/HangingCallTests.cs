using System.Text.Json;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging.Testing;
using Orleans.Concurrency;
using OrleansPbft.Client;
using OrleansPbft.Core;
using OrleansPbft.Core.Tests;
using OrleansPbft.Node;
using OrleansPbft.Server;
using OrleansPbft.Tests;

namespace OrleansPbft.ReplicatedGrains.Tests;

public interface IHangingGrain : IReplicatedGrain, IGrainWithStringKey
{
    [ReadOnly]
    Task MayHang(bool hangs);

    [ReadOnly]
    Task HangAndCall(string other);

    [OneWay]
    Task HangOneWay();

    Task HangLater();
}

public sealed class HangingGrain : ReplicatedGrain, IHangingGrain
{
    private int _scheduled;

    public Task MayHang(bool hangs) => hangs ? HangingCallTests.Hang() : Task.CompletedTask;

    public async Task HangAndCall(string other)
    {
        await HangingCallTests.Hang();
        await GrainFactory.GetGrain<IHangingGrain>(other).MayHang(hangs: false);
    }

    public Task HangOneWay() => HangingCallTests.Hang();

    public Task HangLater()
    {
        _scheduled++;
        return GrainFactory.GetGrain<IHangingGrain>($"scheduled{_scheduled}").HangOneWay();
    }
}

/// <summary>The watchdog and the quarantine, with real threads and files, and a manual clock.</summary>
/// <remarks>To simulate a crash, a test copies the files while a call is running, and starts from the copy.</remarks>
public sealed class HangingCallTests : IDisposable
{
    private const string Refused = "is in quarantine";

    private static readonly TimeSpan Second = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan Tick = TimeLimits.WatchdogTick;
    private static readonly ClientId Authority = new(1);
    private static volatile CallGate _trap = new();

    private readonly DirectoryInfo _root = Directory.CreateTempSubdirectory("orleanspbft-quarantine-");
    private readonly ManualTime _time = new();
    private readonly FakeLogger<CallQuarantine> _log = new();
    private readonly List<CallGate> _traps = [];
    private readonly ReplicatedGrainService _service = new(
        new([typeof(HangingGrain)], new ServiceCollection().BuildServiceProvider())
    )
    {
        Options = new() { Cluster = new(4) },
        RoleAuthority = [Authority],
    };
    private readonly TestStorage _disk = new();
    private readonly ReplicatedState _state;
    private DirectoryInfo _directory;
    private CallQuarantine _quarantine;
    private ServiceThread _thread;

    public HangingCallTests()
    {
        _state = new(new() { Cluster = new(4) }, default, _disk, cacheBytes: 0, _service);
        _directory = _root;
        _quarantine = new(_time, _log);
        _quarantine.Open(_directory.FullName, static () => "faulty");
        _thread = new(new(2), _quarantine, _time) { IsDebugged = static () => false };
    }

    public enum Way
    {
        Call,
        Read,
        Poll,
    }

    /// <summary>What becomes of the slot in whose trial the process has ended.</summary>
    public enum SlotFate
    {
        CallFinished,
        CallFailed,
        StateFetched,
        OtherDraftWhileDown,
        OtherDraftAfterRestart,
        OtherDraftFailed,
    }

    public void Dispose()
    {
        _traps.ForEach(static trap => trap.Released.TrySetResult());
        _quarantine.Dispose();
        _root.Delete(recursive: true);
    }

    [Theory]
    [InlineData(Way.Call)]
    [InlineData(Way.Read)]
    [InlineData(Way.Poll)]
    public async Task A_call_that_hangs_is_abandoned_and_refused_until_it_returns(Way way)
    {
        var hanging = await HangAsync(JobOf(way));
        _time.Advance(TimeLimits.Call + TimeLimits.HangGrace);
        Assert.False(hanging.Ended.IsCompleted);
        _time.Advance(Tick);
        Assert.Contains("still running", await hanging.Ended.InTime(), StringComparison.Ordinal);

        _time.Advance(TimeSpan.FromHours(1));
        Assert.Contains(Refused, await RunAsync(JobOf(way)), StringComparison.Ordinal);
        Assert.Null(await RunAsync(TrialOf(MayHang("other", hangs: false))));

        hanging.Released.SetResult();
        Assert.True((await hanging.Entered.Task).Join(SafetyNet.Limit));
        Assert.Null(await RunAsync(JobOf(way)));
        Assert.False(_state.IsLost);
    }

    [Fact]
    public async Task One_user_cannot_lock_out_another_user_the_client_or_another_client()
    {
        var context = default(OperationContext) with { FormatVersion = FormatVersions.Newest, Client = Authority };
        _state.RunAlone(GrainCall.SetRoles($"{Authority}", "web", []).Encode(), context, isRead: false);
        _state.RunAlone(GrainCall.AllowUsers($"{Authority}", new("bank", [])).Encode(), context, isRead: false);
        var (eve, sound) = (new GrainUser("eve@bank", []), MayHang("a", hangs: false));

        await TimeOutAsync(TrialOf(MayHang("a") with { User = eve }));
        await TimeOutAsync(TrialOf(MayHang("b") with { User = eve }));

        Assert.Contains(Refused, await RunAsync(TrialOf(MayHang("c") with { User = eve })), StringComparison.Ordinal);
        Assert.Null(await RunAsync(TrialOf(sound with { User = new("ada@bank", []) })));
        Assert.Null(await RunAsync(TrialOf(sound)));
        Assert.Null(await RunAsync(TrialOf(sound, client: 2)));
        Assert.Equal(
            $"HangingGrain.MayHang of any grain for the user eve@bank of the client {Authority}",
            Assert.Single(_quarantine.Describe()).Calls
        );
    }

    [Fact]
    public void Hanging_calls_are_bounded_in_any_order_and_only_several_callers_lock_out_others()
    {
        CallName[] calls =
        [
            .. from key in "abcd"
            from client in (uint[])[1, 2, 3]
            from user in "uvwx"
            select new CallName("A.Hang", $"{key}", new(client), $"{user}"),
        ];
        var most = 0;
        for (var seed = 0; seed < 200; seed++)
        {
            using var quarantine = new CallQuarantine(_time, _log);
            List<CallName> hanging = [];
            new Random(seed).Shuffle(calls);
            // The sorted order is the worst case.
            foreach (var call in calls.OrderBy(call => seed % 2 == 0 ? (call.Client, call.User) : default))
            {
                if (quarantine.FindRefusal(call, isRead: false) is null)
                {
                    quarantine.OnHung(call);
                    hanging.Add(call);
                    continue;
                }

                var callers = hanging.Select(static hung => (hung.Client, hung.User)).ToHashSet();
                var clients = hanging.Select(static hung => hung.Client).ToHashSet();
                Assert.True(callers.Contains((call.Client, call.User)) || callers.Count >= 3, $"seed {seed}");
                Assert.True(clients.Contains(call.Client) || clients.Count >= 2, $"seed {seed}");
            }

            Assert.Null(quarantine.FindRefusal(hanging[0] with { Method = "A.Other" }, isRead: false));
            most = Math.Max(most, hanging.Count);
        }

        Assert.Equal(Quarantine.MaxHangingCalls, most);
    }

    [Fact]
    public async Task The_operator_permanently_ends_the_quarantine_of_one_method()
    {
        await CrashAsync(Way.Call);
        await CrashAsync(Way.Call);
        await TimeOutAsync(TrialOf(MayHang("b")));
        await TimeOutAsync(JobOf(Way.Poll));

        Assert.True(_quarantine.End("HangingGrain.MayHang"));

        Assert.False(_quarantine.End("HangingGrain.MayHang"));
        Assert.Equal("HangingGrain.HangOneWay", Assert.Single(_quarantine.Describe()).Method);
        Assert.Null(await RunAsync(TrialOf(MayHang("b", hangs: false))));
        Restart();
        Assert.Empty(_quarantine.Describe());
    }

    [Theory]
    [InlineData(Way.Call)]
    [InlineData(Way.Read)]
    public async Task A_call_that_waits_for_the_disk_fails_without_an_incident(Way way)
    {
        var stored = _state.TakeSnapshot();
        Assert.True(_state.Store.Save(stored) && _state.Restore(stored));
        var call = ExecutedGrains.CallOf<HangingGrain>(nameof(IHangingGrain.HangAndCall), "0");
        ServiceJob job = way == Way.Read ? ReadOf(call) : TrialOf(call);
        var running = await HangAsync(job);
        var disk = SetTrap();
        _disk.OnRead = static () => Hang();
        running.Released.SetResult();
        await disk.Entered.Task.InTime();

        // The tick that abandons the job waits for the disk too.
        var abandoning = Task.Run(() => _time.Advance(TimeLimits.Call + Tick), TestContext.Current.CancellationToken);
        await Poll.UntilAsync(() => job.Problem is not null);
        _time.Advance(TimeSpan.FromMinutes(1));
        disk.Released.SetResult();
        await abandoning.InTime();

        Assert.Contains("still running", await running.Ended.InTime(), StringComparison.Ordinal);
        Assert.Equal(0, _log.Collector.Count);
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task A_slow_read_yields_only_to_a_waiting_batch_and_is_not_blamed(bool delaysBatch)
    {
        var read = ReadOf(MayHang("a"));
        var slow = await HangAsync(read);
        read.DelaysBatch = delaysBatch;

        _time.Advance(TimeLimits.BatchBehindRead);
        Assert.Null(read.Problem);
        _time.Advance(Tick);
        Assert.Equal(delaysBatch, read.Problem is not null);
        _time.Advance(2 * TimeLimits.HangGrace);
        slow.Released.SetResult();

        await slow.Ended.InTime();
        Assert.Equal(0, _log.Collector.Count);
    }

    [Fact]
    public async Task An_abandoned_read_that_goes_on_holds_up_no_trial_and_its_method_is_not_read_meanwhile()
    {
        var read = ReadOf(MayHang("a"));
        var slow = await HangAsync(read);
        read.DelaysBatch = true;

        _time.Advance(TimeLimits.BatchBehindRead + (2 * Tick));

        Assert.NotNull(await slow.Ended.InTime());
        Assert.Null(await RunAsync(TrialOf(MayHang("b", hangs: false))));
        Assert.Contains(
            "An abandoned read",
            await RunAsync(ReadOf(MayHang("b", hangs: false))),
            StringComparison.Ordinal
        );
        slow.Released.SetResult();
        (await slow.Entered.Task).Join();
        Assert.Null(await RunAsync(ReadOf(MayHang("b", hangs: false))));
    }

    [Fact]
    public async Task A_second_slow_read_yields_to_a_batch_while_the_first_still_runs()
    {
        var other = ExecutedGrains.CallOf<HangingGrain>(nameof(IHangingGrain.HangAndCall), "0");
        foreach (var call in (GrainCall[])[MayHang("a"), other])
        {
            var read = ReadOf(call);
            var slow = await HangAsync(read);
            read.DelaysBatch = true;

            _time.Advance(TimeLimits.BatchBehindRead + Tick);

            Assert.NotNull(await slow.Ended.InTime());
        }

        Assert.Null(await RunAsync(TrialOf(MayHang("b", hangs: false))));
        Restart();
        Assert.Equal(2, _log.Collector.Count); // each read has its own crash mark
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task A_crash_is_blamed_on_an_abandoned_read_until_that_has_returned(bool hasReturned)
    {
        var read = ReadOf(MayHang("a"));
        var slow = await HangAsync(read);
        read.DelaysBatch = true;
        _time.Advance(TimeLimits.BatchBehindRead + (2 * Tick));
        await RunAsync(TrialOf(MayHang("b", hangs: false)));
        if (hasReturned)
        {
            slow.Released.SetResult();
            (await slow.Entered.Task).Join();
        }

        Restart();

        Assert.Equal(hasReturned ? 0 : 1, _log.Collector.Count);
    }

    [Theory]
    [InlineData(999, false)]
    [InlineData(1000, true)]
    public async Task After_a_second_a_trial_skips_its_further_requests(int milliseconds, bool skips)
    {
        var trial = TrialOfAll(RequestOf(1, MayHang("a")), RequestOf(2, MayHang("b", hangs: false)));
        var slow = await HangAsync(trial);

        _time.Advance(TimeSpan.FromMilliseconds(milliseconds));
        slow.Released.SetResult();

        Assert.Null(await slow.Ended.InTime());
        Assert.Equal(
            [false, skips],
            trial.Endorse(default).Calls.ToArray().Select(static request => request.Outcome.IsEmpty)
        );
    }

    [Fact]
    public async Task Calls_of_a_read_that_are_too_slow_only_together_cause_no_incident()
    {
        var first = await HangAsync(ReadOf(MayHang("a"), MayHang("b"), MayHang("c")));
        var second = SetTrap();

        _time.Advance(TimeLimits.Call);
        first.Released.SetResult();
        await second.Entered.Task.InTime();
        _time.Advance(TimeLimits.Call);
        second.Released.SetResult();

        Assert.Contains("still running", await first.Ended.InTime(), StringComparison.Ordinal);
        Assert.Equal(0, _log.Collector.Count);
    }

    [Fact]
    public async Task Under_a_debugger_neither_a_breakpoint_nor_the_stop_button_is_an_incident()
    {
        _thread = new(default, _quarantine, _time) { IsDebugged = static () => true };
        var waiting = await HangAsync(JobOf(Way.Call));

        _time.Advance(TimeSpan.FromHours(1));
        Restart();
        waiting.Released.SetResult();

        Assert.Null(await waiting.Ended.InTime());
        Assert.Equal(0, _log.Collector.Count);
    }

    [Fact]
    public async Task A_pause_of_the_process_counts_as_one_tick_even_if_the_timer_makes_up_for_it()
    {
        var timers = new ManualTime();
        _thread = new(default, _quarantine, new LateTimers(_time, timers)) { IsDebugged = static () => false };
        var paused = await HangAsync(JobOf(Way.Call));

        _time.Advance(TimeSpan.FromHours(1));
        timers.Advance(TimeSpan.FromHours(1));
        paused.Released.SetResult();

        Assert.Null(await paused.Ended.InTime());
    }

    [Theory]
    [InlineData(Way.Call)]
    [InlineData(Way.Read)]
    [InlineData(Way.Poll)]
    public async Task A_call_that_keeps_ending_the_process_is_refused_ever_longer_until_the_program_changes(Way way)
    {
        await CrashAsync(way);
        if (way == Way.Read)
            await CrashAsync(way);
        foreach (var minutes in (int[])[1, 8, 64, 512, 1440, 1440])
        {
            _time.SetWallClock(Second);
            await CrashAsync(way);
            _time.SetWallClock(TimeSpan.FromMinutes(minutes) - Second);
            Restart();
            Assert.Contains(Refused, await RunAsync(JobOf(way)), StringComparison.Ordinal);
        }

        Restart(program: "repaired");
        Assert.Null(await RunAsync(JobOf(way)));
    }

    [Fact]
    public async Task Kills_that_are_far_apart_cause_no_quarantine()
    {
        await CrashAsync(Way.Call);
        _time.SetWallClock(TimeSpan.FromMinutes(11));
        await CrashAsync(Way.Call);

        Assert.Null(await RunAsync(JobOf(Way.Call)));
    }

    [Fact]
    public async Task Neither_a_kill_between_calls_nor_a_graceful_stop_during_a_call_is_an_incident()
    {
        await RunAsync(TrialOf(MayHang("a", hangs: false)));
        Restart();
        await HangAsync(JobOf(Way.Call));
        _quarantine.Dispose();
        Restart();

        Assert.Equal(0, _log.Collector.Count);
    }

    [Fact]
    public void The_replicas_of_one_process_have_one_incident_together()
    {
        var (crashing, hanging) = (
            new CallName("A.Crash", "a", new(1), "ada@bank"),
            new CallName("A.Hang", "a", new(1))
        );
        _quarantine.Mark(0, JobOf(Way.Call), (0, crashing));
        _quarantine.Mark(1, JobOf(Way.Call), (0, crashing));
        _quarantine.OnHung(hanging);
        _quarantine.OnHung(hanging);
        Restart();

        Assert.NotNull(_quarantine.FindRefusal(crashing, isRead: false));
        Assert.Equal(_time.GetUtcNow().AddMinutes(1), Assert.Single(_quarantine.Describe()).Until);
    }

    [Fact]
    public async Task Calls_are_marked_only_after_a_crash_and_then_only_the_crashing_grain_is_refused()
    {
        await CrashAsync(SecondCallHangs());
        Assert.DoesNotContain(nameof(HangingGrain), _log.LatestRecord.Message, StringComparison.Ordinal);
        await CrashAsync(SecondCallHangs());

        Assert.Null(await RunAsync(TrialOf(MayHang("a"))));
        Assert.Contains(Refused, await RunAsync(TrialOf(MayHang("b"), client: 2)), StringComparison.Ordinal);
        Assert.Null(await RunAsync(TrialOf(MayHang("c"), client: 2)));
        _time.SetWallClock(TimeSpan.FromHours(1));
        Assert.False(_quarantine.MarksCalls);
    }

    [Theory]
    [InlineData(SlotFate.CallFinished, true)]
    [InlineData(SlotFate.StateFetched, true)]
    [InlineData(SlotFate.OtherDraftWhileDown, true)]
    [InlineData(SlotFate.CallFailed, false)]
    [InlineData(SlotFate.OtherDraftAfterRestart, false)]
    [InlineData(SlotFate.OtherDraftFailed, false)]
    public async Task A_crash_is_pardoned_only_if_the_peers_have_survived_its_trial(SlotFate fate, bool isPardoned)
    {
        await KillAsync(fate);
        await KillAsync(fate);
        Restart();
        _quarantine.OnExecuted(new(100), batch: null); // later slots change nothing

        Assert.Equal(isPardoned, await RunAsync(JobOf(Way.Call)) is null);
        Assert.Equal(isPardoned, !_quarantine.MarksCalls);
    }

    [Theory]
    [InlineData(new[] { true, true }, true)]
    [InlineData(new[] { true, false }, false)]
    [InlineData(new[] { true }, false)]
    public async Task A_marked_call_is_pardoned_only_if_the_peers_have_finished_that_call(
        bool[] finished,
        bool isPardoned
    )
    {
        await CrashAsync(Way.Read);
        var trial = SecondCallHangs();
        await CrashAsync(trial);
        Restart();
        _quarantine.OnExecuted(trial.Sequence.Plus(-1), batch: null);
        Assert.Single(_quarantine.Describe());

        _quarantine.OnExecuted(trial.Sequence, Decide(trial.Draft, finished, failsNext: false));

        Assert.Equal(isPardoned, _quarantine.Describe() is []);
    }

    [Fact]
    public async Task A_call_that_ends_only_this_process_uses_up_the_pardons_and_is_then_refused()
    {
        for (var period = 0; period < 2; period++)
        {
            for (var crashes = 0; crashes < CallQuarantine.MaxPardons + 2; crashes++)
                await KillAsync(SlotFate.CallFinished);

            Assert.Contains(Refused, await RunAsync(JobOf(Way.Call)), StringComparison.Ordinal);
            _time.SetWallClock(CallQuarantine.PardonPeriod);
        }
    }

    [Fact]
    public async Task Kills_during_reads_that_otherwise_succeed_cause_no_quarantine()
    {
        for (var kills = 0; kills < CallQuarantine.MaxPardons; kills++)
        {
            await CrashAsync(Way.Read);
            Assert.Empty(_quarantine.Describe());
            Assert.Null(await RunAsync(ReadOf(MayHang($"{kills}"))));
        }
    }

    [Fact]
    public async Task Crashes_during_reads_never_quarantine_an_ordered_call()
    {
        for (var crashes = 0; crashes < 3; crashes++)
            await CrashAsync(Way.Read);

        Assert.True(Assert.Single(_quarantine.Describe()).IsOnlyForReads);
        Assert.Null(await RunAsync(JobOf(Way.Call)));
    }

    [Fact]
    public async Task A_damaged_file_is_reported_and_replaced()
    {
        await File.WriteAllTextAsync(
            Path.Combine(_root.FullName, CallQuarantine.FileName),
            "{",
            TestContext.Current.CancellationToken
        );
        Restart();
        Assert.Contains("cannot read", _log.LatestRecord.Message, StringComparison.Ordinal);

        await CrashAsync(Way.Call);
        await CrashAsync(Way.Call);
        Assert.Contains(Refused, await RunAsync(JobOf(Way.Call)), StringComparison.Ordinal);
    }

    [Fact]
    public void The_operator_reads_a_state_from_a_copy_that_later_calls_do_not_change()
    {
        ScheduleHang();
        var copy = _service.CopyRecord(new(nameof(HangingGrain), "a"));
        var read = GrainCall.GetState(nameof(HangingGrain), "a");
        var before = _service.Inspect(read).GetRawText();
        ScheduleHang();

        Assert.Equal(before, copy.Inspect(read).GetRawText());
        Assert.NotEqual(before, _service.Inspect(read).GetRawText());
    }

    [Trusted]
    internal static Task Hang()
    {
        var trap = _trap;
        trap.Entered.TrySetResult(Thread.CurrentThread);
        trap.Released.Task.Wait();
        return Task.CompletedTask;
    }

    private static GrainCall MayHang(string key, bool hangs = true) =>
        new(nameof(HangingGrain), key, nameof(IHangingGrain.MayHang), [JsonSerializer.SerializeToElement(hangs)]);

    private void ScheduleHang() =>
        _state.RunAlone(
            ExecutedGrains.CallOf<HangingGrain>(nameof(IHangingGrain.HangLater)).Encode(),
            default(OperationContext) with
            {
                FormatVersion = FormatVersions.Newest,
                Sequence = new(_service.Values.Revision),
            }, // each call has its own position
            isRead: false
        );

    private ServiceJob JobOf(Way way)
    {
        if (way == Way.Poll && new WorkStore(_service.Values).FirstDue is null)
            ScheduleHang();
        return way == Way.Read ? ReadOf(MayHang("a")) : TrialOf(way == Way.Poll ? GrainCall.Remind : MayHang("a"));
    }

    private ReadJob ReadOf(params GrainCall[] calls) =>
        new(_state.Trials.OpenSandbox(), [new(new(1), 1, [.. calls.Select(static call => call.Encode())], default)]);

    private static Core.Request RequestOf(uint client, params GrainCall[] calls)
    {
        var session = SessionId.Create(new Instant(0).Plus(TimeSpan.FromMinutes(5)), 1);
        return new(new(new(client), session, 1), [.. calls.Select(static call => call.Encode())], new byte[1]);
    }

    private Trial TrialOf(GrainCall call, uint client = 1) => TrialOfAll(RequestOf(client, call));

    private Trial SecondCallHangs() => TrialOfAll(RequestOf(1, MayHang("a", hangs: false)), RequestOf(2, MayHang("b")));

    private Trial TrialOfAll(params Core.Request[] requests) =>
        _state.Trials.TryCreate(BatchEncoding.Encode(new(1), [.. requests]))!;

    /// <summary>Runs a job, and returns its problem.</summary>
    private Task<string?> RunAsync(ServiceJob job) => Start(job).InTime();

    private Task<string?> Start(ServiceJob job)
    {
        var ended = new TaskCompletionSource<string?>(TaskCreationOptions.RunContinuationsAsynchronously);
        _thread.Start(job, new JobStopwatch(_time, job is ReadJob), () => ended.SetResult(job.Problem));
        return ended.Task;
    }

    private CallGate SetTrap()
    {
        var trap = _trap = new();
        _traps.Add(trap);
        return trap;
    }

    /// <summary>Starts a job, and waits until its call hangs.</summary>
    private async Task<CallGate> HangAsync(ServiceJob job)
    {
        var trap = SetTrap();
        trap.Ended = Start(job);
        Assert.Same(trap.Entered.Task, await Task.WhenAny(trap.Entered.Task, trap.Ended).InTime());
        return trap;
    }

    private async Task TimeOutAsync(ServiceJob job)
    {
        var hanging = await HangAsync(job);
        _time.Advance(TimeLimits.LongestJob);
        await hanging.Ended.InTime();
    }

    /// <summary>Ends the process during the trial of a sound call, and then decides the trial's slot.</summary>
    private async Task KillAsync(SlotFate fate)
    {
        var trial = TrialOf(MayHang("a"));
        await CrashAsync(trial);
        var timestamp = Instant.Of(_time.GetUtcNow()).Plus(fate == SlotFate.OtherDraftAfterRestart ? Second : -Second);
        var draft = fate is SlotFate.CallFinished or SlotFate.CallFailed
            ? trial.Draft
            : BatchEncoding.Encode(timestamp, trial.Draft.Requests);
        var batch = fate is SlotFate.CallFailed or SlotFate.OtherDraftFailed
            ? Decide(draft, [], failsNext: true)
            : Decide(draft, [true], failsNext: false);
        _quarantine.OnExecuted(trial.Sequence, fate == SlotFate.StateFetched ? null : batch);
    }

    /// <param name="finished">For each accepted call, false if it was skipped.</param>
    private static Batch Decide(Batch draft, bool[] finished, bool failsNext) =>
        BatchEncoding.Encode(
            draft,
            new(default, [.. finished.Select(static isFinished => new byte[isFinished ? 1 : 0])], failsNext, [])
        );

    private Task CrashAsync(Way way) => CrashAsync(JobOf(way));

    private async Task CrashAsync(ServiceJob job)
    {
        var running = await HangAsync(job);
        Restart();
        running.Released.SetResult();
        await running.Ended.InTime();
    }

    private void Restart(string program = "faulty")
    {
        var copy = _root.CreateSubdirectory($"{_root.GetDirectories().Length}");
        foreach (var file in _directory.GetFiles())
            file.CopyTo(Path.Combine(copy.FullName, file.Name));
        _directory = copy;
        _quarantine.Dispose();
        _quarantine = new(_time, _log);
        _quarantine.Open(copy.FullName, () => program);
        _thread = new(new(2), _quarantine, _time) { IsDebugged = static () => false };
    }

    /// <summary>Holds a grain call until the test releases it.</summary>
    private sealed class CallGate
    {
        public TaskCompletionSource<Thread> Entered { get; } = new(TaskCreationOptions.RunContinuationsAsynchronously);

        public TaskCompletionSource Released { get; } = new();

        public Task<string?> Ended { get; set; } = null!;
    }

    private sealed class LateTimers(TimeProvider clock, TimeProvider timers) : TimeProvider
    {
        public override long TimestampFrequency => clock.TimestampFrequency;

        public override long GetTimestamp() => clock.GetTimestamp();

        public override ITimer CreateTimer(TimerCallback callback, object? state, TimeSpan dueTime, TimeSpan period) =>
            timers.CreateTimer(callback, state, dueTime, period);
    }
}
