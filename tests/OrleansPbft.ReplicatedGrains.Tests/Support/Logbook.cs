using Microsoft.Extensions.DependencyInjection;
using Orleans.Concurrency;
using Orleans.Streams;

namespace OrleansPbft.ReplicatedGrains.Tests;

public interface ILogbook : IReplicatedGrain, IGrainWithStringKey
{
    /// <summary>
    /// Adds a line, and returns the number of lines. The line "throw" throws if the clock has stopped.
    /// </summary>
    Task<int> Note(string line);

    [OneWay]
    Task NoteOneWay(string line);

    /// <summary>
    /// Adds a line later: by a "reminder", a one-way "call", an outbox "callback", or a stream's "item".
    /// </summary>
    Task NoteLater(string kind, string line);

    /// <summary>Sends a line to a logbook in a one-way call.</summary>
    Task Send(string logbook, string line);

    /// <summary>Subscribes to the items of a logbook.</summary>
    Task Follow(string logbook);

    Task CancelReminder(string line);

    /// <summary>Inserts lines of <see cref="Logbook.LettersInLine"/> random letters.</summary>
    Task Insert(int index, int count);

    Task Remove(int index, int count);

    [ReadOnly]
    Task<string> Read();

    [ReadOnly]
    Task<long> ReadClock();
}

public sealed record LogbookRequest(string Line) : IOutboxRequest<int>;

/// <summary>
/// A grain whose key says how it misbehaves when it adds a line. A key that begins with "differing" also stores its
/// machine's clock, "huge" writes more than a call may, and "large" writes more than half of that.
/// </summary>
[Trusted]
[AllowRead(GrainData.Events)]
public sealed class Logbook(Func<long> machineClock) : ReplicatedGrain, ILogbook, IRemindable
{
    public const int LettersInLine = 100;

    private readonly List<string> _lines = [];

    private string _extra = "";

    public Task<int> Note(string line)
    {
        _lines.Add(line);
        _extra += Key.Split(' ')[0] switch
        {
            "differing" => $"clock {machineClock()}",
            "huge" => new('x', 800_000),
            "large" => new('x', 500_000),
            _ => "",
        };
        return line == "throw" && machineClock() == machineClock()
            ? throw new InvalidOperationException("The clock has stopped.")
            : Task.FromResult(_lines.Count);
    }

    public Task NoteOneWay(string line) => Note(line);

    public Task NoteLater(string kind, string line) =>
        kind switch
        {
            "reminder" => RegisterOrUpdateReminder(line, TimeSpan.Zero, Timeout.InfiniteTimeSpan),
            "call" => GrainFactory.GetGrain<ILogbook>(Key).NoteOneWay(line),
            "callback" => Task.FromResult(
                Outbox.Send("member", new LogbookRequest(line), OnAnswer, TimeSpan.FromSeconds(1))
            ),
            _ => StreamOf(Key).OnNextAsync(line),
        };

    public Task Send(string logbook, string line) => GrainFactory.GetGrain<ILogbook>(logbook).NoteOneWay(line);

    public Task Follow(string logbook) => StreamOf(logbook).SubscribeAsync(OnItem, OnError);

    public async Task CancelReminder(string line) => await UnregisterReminder((await GetReminder(line))!);

    public Task Insert(int index, int count)
    {
        var random = new Random(_lines.Count);
        var letters = new char[LettersInLine];
        List<string> lines = [];
        while (lines.Count < count)
        {
            for (var i = 0; i < letters.Length; i++)
                letters[i] = (char)('a' + random.Next(26));
            lines.Add(new(letters));
        }

        _lines.InsertRange(index, lines);
        return Task.CompletedTask;
    }

    public Task Remove(int index, int count)
    {
        _lines.RemoveRange(index, count);
        return Task.CompletedTask;
    }

    public Task<string> Read() => Task.FromResult(string.Join(' ', _lines));

    public Task<long> ReadClock() => Task.FromResult(machineClock());

    /// <summary>A reminder such as "then call" schedules work of that kind. Any other reminder adds its name.</summary>
    public Task ReceiveReminder(string reminderName, TickStatus status) =>
        reminderName.Split(' ') is ["then", var kind] ? NoteLater(kind, kind) : Note(reminderName);

    private IAsyncStream<string> StreamOf(string logbook) =>
        this.GetStreamProvider("any").GetStream<string>("logbooks", logbook);

    private async Task OnItem(string line, StreamSequenceToken? token) => await Note(line);

    private async Task OnAnswer(OutboxResult<int> result) => await Note("callback");

    private Task OnError(Exception failure)
    {
        _lines.Add(failure.Message);
        return Task.CompletedTask;
    }
}

/// <summary>
/// The clock of a <see cref="Logbook"/>. No two readings are equal, so all replicas differ, until it stops.
/// </summary>
internal sealed class MachineClock
{
    private long _ticks;

    public bool IsStopped { get; set; }

    public IServiceCollection AddTo(IServiceCollection services) =>
        services.AddSingleton<Func<long>>(() => Interlocked.Add(ref _ticks, IsStopped ? 0 : 1));
}

/// <summary>Three replicas with logbooks.</summary>
public abstract class LogbookRig
{
    private protected const int Replicas = 3;

    private protected LogbookRig() => Grains = new(Replicas, Clock.AddTo(new ServiceCollection()), typeof(Logbook));

    private protected MachineClock Clock { get; } = new();

    private protected ExecutedGrains Grains { get; }

    private protected IEnumerable<ScheduledWork> Scheduled => new WorkStore(Grains.Service.Values).All;

    private protected static Client.GrainCall CallOf(string key, string method, params object[] arguments) =>
        ExecutedGrains.CallOf<Logbook>(method, arguments) with
        {
            Key = key,
        };

    private protected static byte[] Note(string key, string line) => CallOf(key, nameof(ILogbook.Note), line).Encode();

    private protected void Call(string key, string method, params object[] arguments) =>
        Grains.Call(CallOf(key, method, arguments));

    private protected string Read(string key) =>
        System.Text.Json.JsonElement.Parse(Grains.Call(CallOf(key, nameof(ILogbook.Read))).Data.Span).GetString()!;

    /// <summary>Schedules work of a kind, which adds the name of that kind to the logbook.</summary>
    private protected void Schedule(string key, string kind)
    {
        if (kind == "item")
            Call(key, nameof(ILogbook.Follow), key);
        Call(key, nameof(ILogbook.NoteLater), kind, kind);
    }

    /// <summary>Lets time pass, runs the work that is due, and returns the number of polls.</summary>
    private protected int RunScheduledAfter(int seconds)
    {
        Grains.Now = Grains.Now.Plus(TimeSpan.FromSeconds(seconds));
        return Grains.RunScheduled();
    }
}
