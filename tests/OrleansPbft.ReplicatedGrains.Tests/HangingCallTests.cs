using System.Text.Json;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging.Testing;
using Orleans.Concurrency;
using OrleansPbft.Client;
using OrleansPbft.Core;
using OrleansPbft.Node;
using OrleansPbft.Server;
using OrleansPbft.Tests;

namespace OrleansPbft.ReplicatedGrains.Tests;

public interface ISleeper : IReplicatedGrain, IGrainWithStringKey
{
    [ReadOnly]
    Task Sleep(bool hangs);

    [OneWay]
    Task Doze();

    Task DozeLater();
}

public sealed class Sleeper : ReplicatedGrain, ISleeper
{
    private int _dozes;

    public Task Sleep(bool hangs) => hangs ? HangingCallTests.Hang() : Task.CompletedTask;

    public Task Doze() => HangingCallTests.Hang();

    public Task DozeLater()
    {
        _dozes++;
        return GrainFactory.GetGrain<ISleeper>($"dozer{_dozes}").Doze();
    }
}

/// <summary>The watchdog and the quarantine, with real threads and files, and a manual clock (ADR 0064).</summary>
/// <remarks>To simulate a crash, a test copies the files while a call is running, and starts from the copy.</remarks>
public sealed class HangingCallTests : IDisposable
{
    private const string Refused = "is in quarantine";

    private static readonly TimeSpan Second = TimeSpan.FromSeconds(1);
    private static volatile Trap _trap = new();

    private readonly DirectoryInfo _root = Directory.CreateTempSubdirectory("orleanspbft-quarantine-");
    private readonly ManualTime _time = new();
    private readonly FakeLogger<CallQuarantine> _log = new();
    private readonly List<Trap> _traps = [];
    private readonly ReplicatedGrainService _service = new(
        new([typeof(Sleeper)], new ServiceCollection().BuildServiceProvider())
    );
    private readonly ReplicatedState _state;
    private DirectoryInfo _directory;
    private CallQuarantine _quarantine;
    private ServiceThread _thread;

    public HangingCallTests()
    {
        _state = new(new() { Cluster = new(4) }, default, _service);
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
        _time.Advance(ServiceThread.MaxSeconds * Second);
        Assert.False(hanging.Ended.IsCompleted);
        _time.Advance(Second);
        Assert.Contains("still running", await hanging.Ended.InTime(), StringComparison.Ordinal);

        _time.Advance(TimeSpan.FromHours(1));
        Assert.Contains(Refused, await RunAsync(JobOf(way)), StringComparison.Ordinal);
        Assert.Null(await RunAsync(TrialOf(Sleep("other", hangs: false))));

        hanging.Released.SetResult();
        Assert.True((await hanging.Entered.Task).Join(SafetyNet.Limit));
        Assert.Null(await RunAsync(JobOf(way)));
        Assert.False(_state.IsLost);
    }

    [Fact]
    public async Task One_method_leaves_at_most_three_threads_behind_and_one_client_cannot_lock_out_another()
    {
        await TimeOutAsync("a", client: 1);
        await TimeOutAsync("b", client: 1);
        Assert.Contains(Refused, await RunAsync(TrialOf(Sleep("c"), client: 1)), StringComparison.Ordinal);
        Assert.Null(await RunAsync(TrialOf(Sleep("a", hangs: false), client: 2)));

        await TimeOutAsync("a", client: 2);
        Assert.Contains(Refused, await RunAsync(TrialOf(Sleep("d"), client: 3)), StringComparison.Ordinal);
        Assert.Null(await RunAsync(TrialOf(new(nameof(Sleeper), "a", nameof(ISleeper.DozeLater), []))));

        async Task TimeOutAsync(string key, uint client)
        {
            var hanging = await HangAsync(TrialOf(Sleep(key), client));
            _time.Advance((ServiceThread.MaxSeconds + 1) * Second);
            await hanging.Ended.InTime();
        }
    }

    [Theory]
    [InlineData(999, false)]
    [InlineData(1000, true)]
    public async Task After_a_second_a_trial_skips_its_further_requests(int milliseconds, bool skips)
    {
        var trial = TrialOfAll(RequestOf(1, Sleep("a")), RequestOf(2, Sleep("b", hangs: false)));
        var slow = await HangAsync(trial);

        _time.Advance(TimeSpan.FromMilliseconds(milliseconds));
        slow.Released.SetResult();

        Assert.Null(await slow.Ended.InTime());
        Assert.Equal([false, skips], trial.Finished.Select(static request => request.Outcome.IsEmpty));
    }

    [Fact]
    public async Task Calls_that_are_too_slow_only_together_cause_no_incident()
    {
        var first = await HangAsync(TrialOfAll(RequestOf(1, Sleep("a"), Sleep("b"), Sleep("c"))));
        var second = _trap = new();
        _traps.Add(second);

        _time.Advance(ServiceThread.MaxRequestSeconds * Second);
        first.Released.SetResult();
        await second.Entered.Task.InTime();
        _time.Advance(ServiceThread.MaxSeconds * Second);
        second.Released.SetResult();

        Assert.Contains("together", await first.Ended.InTime(), StringComparison.Ordinal);
        Assert.Equal(0, _log.Collector.Count);
    }

    [Fact]
    public async Task Under_a_debugger_neither_a_breakpoint_nor_the_stop_button_counts()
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
    public async Task A_pause_of_the_process_counts_as_one_second_even_if_the_timer_makes_up_for_it()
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
    public async Task Kills_that_are_far_apart_refuse_nothing()
    {
        await CrashAsync(Way.Call);
        _time.SetWallClock(TimeSpan.FromMinutes(11));
        await CrashAsync(Way.Call);

        Assert.Null(await RunAsync(JobOf(Way.Call)));
    }

    [Fact]
    public async Task Neither_a_kill_between_calls_nor_an_orderly_stop_during_a_call_counts()
    {
        await RunAsync(TrialOf(Sleep("a", hangs: false)));
        Restart();
        await HangAsync(JobOf(Way.Call));
        _quarantine.Dispose();
        Restart();

        Assert.Equal(0, _log.Collector.Count);
    }

    [Fact]
    public void The_replicas_of_one_process_have_one_incident_together()
    {
        var (crashing, hanging) = (new CallName("A.Crash", "a", new(1)), new CallName("A.Hang", "a", new(1)));
        _quarantine.SetRunning(new(0), crashing);
        _quarantine.SetRunning(new(1), crashing);
        _quarantine.OnHung(hanging);
        _quarantine.OnHung(hanging);
        Restart();

        Assert.Null(_quarantine.FindRefusal(crashing));
        Assert.Null(_quarantine.FindRefusal(hanging));
    }

    [Fact]
    public void A_series_of_calls_is_marked_without_keys_and_yet_only_the_crashing_grain_is_refused()
    {
        CallName[] calls = [.. "abcd".Select(static key => new CallName("A.Crash", $"{key}", new(1)))];

        Assert.Equal(2, CountMarksUntilCrash());
        Assert.Equal(calls.Length, CountMarksUntilCrash());

        Assert.Equal([calls[^1]], calls.Where(call => _quarantine.FindRefusal(call) is not null));
        _time.SetWallClock(TimeSpan.FromHours(1));
        Assert.Equal(2, CountMarksUntilCrash());

        int CountMarksUntilCrash()
        {
            HashSet<string> marks = [];
            var copy = Path.Combine(_root.FullName, "marker-copy");
            foreach (var call in calls)
            {
                _quarantine.SetRunning(new(0), call);
                File.Copy(Path.Combine(_directory.FullName, CallQuarantine.MarkerName), copy, overwrite: true);
                marks.Add(File.ReadAllText(copy, System.Text.Encoding.Latin1));
            }

            Restart();
            return marks.Count;
        }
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
        ScheduleDoze();
        var copy = _service.CopyRecord(new(nameof(Sleeper), "a"));
        var read = GrainCall.GetState(nameof(Sleeper), "a");
        var before = _service.Inspect(read).GetRawText();
        ScheduleDoze();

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

    private static GrainCall Sleep(string key, bool hangs = true) =>
        new(nameof(Sleeper), key, nameof(ISleeper.Sleep), [JsonSerializer.SerializeToElement(hangs)]);

    private void ScheduleDoze() =>
        _state.RunAlone(
            ExecutedGrains.CallOf<Sleeper>(nameof(ISleeper.DozeLater)).Encode(),
            default(OperationContext) with
            {
                Sequence = new(_service.Values.Revision),
            }, // each call has its own position
            isRead: false,
            out _
        );

    private ServiceJob JobOf(Way way)
    {
        if (way == Way.Poll && new Reminders(_service.Values).FirstDue is null)
            ScheduleDoze();
        return way == Way.Read
            ? new ReadJob(_state.OpenSandbox(), [new(new(1), 1, [Sleep("a").Encode()], default)])
            : TrialOf(way == Way.Poll ? GrainCall.Remind : Sleep("a"));
    }

    private static Core.Request RequestOf(uint client, params GrainCall[] calls)
    {
        var session = SessionId.Create(new Instant(0).Plus(TimeSpan.FromMinutes(5)), 1);
        return new(new(new(client), session, 1), [.. calls.Select(static call => call.Encode())], new byte[1]);
    }

    private Trial TrialOf(GrainCall call, uint client = 1) => TrialOfAll(RequestOf(client, call));

    private Trial TrialOfAll(params Core.Request[] requests) =>
        _state.TryCreateTrial(BatchEncoding.Encode(new(1), [.. requests]))!;

    /// <summary>Runs a job, and returns its problem.</summary>
    private Task<string?> RunAsync(ServiceJob job) => Start(job).InTime();

    private Task<string?> Start(ServiceJob job)
    {
        var ended = new TaskCompletionSource<string?>(TaskCreationOptions.RunContinuationsAsynchronously);
        _thread.Start(job, new JobStopwatch(_time), () => ended.SetResult(job.Problem));
        return ended.Task;
    }

    /// <summary>Starts a job, and waits until its call hangs.</summary>
    private async Task<Trap> HangAsync(ServiceJob job)
    {
        var trap = _trap = new();
        _traps.Add(trap);
        trap.Ended = Start(job);
        Assert.Same(trap.Entered.Task, await Task.WhenAny(trap.Entered.Task, trap.Ended).InTime());
        return trap;
    }

    private async Task CrashAsync(Way way)
    {
        var running = await HangAsync(JobOf(way));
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
    private sealed class Trap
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
