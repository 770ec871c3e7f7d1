using System.Collections.Concurrent;
using System.Diagnostics;
using System.Globalization;
using System.Text;
using OrleansPbft.Client;
using OrleansPbft.Core;
using OrleansPbft.Tests;

namespace OrleansPbft.EndToEnd;

/// <summary>
/// Clients that load a federation as its users do. They remember what they are told, and check it at the end.
/// </summary>
/// <remarks>
/// The clients increment shared counters, and never retry an increment. They also put values under their own keys, and
/// repeat each put until it is acknowledged. An operation without an answer is remembered as unknown.
/// </remarks>
internal sealed class CheckedLoad : IAsyncDisposable
{
    private const int Counters = 3;

    private static readonly TimeSpan LightPause = TimeSpan.FromMilliseconds(100);

    private readonly string _name = $"load-{Guid.NewGuid():N}"[..13];
    private readonly KeyPair _keys;
    private readonly EpochFollower _connection;
    private readonly CheckedCounter[] _counters;
    private readonly ConcurrentDictionary<string, Put> _puts = new(StringComparer.Ordinal);
    private readonly CancellationTokenSource _end = new();
    private readonly Task _running;
    private readonly Lock _gate = new();
    private readonly List<(long Goal, TaskCompletionSource Reached)> _waiting = []; // under _gate
    private long _acknowledged;
    private long _unknown;
    private long _failed;
    private TimeSpan _slowest; // under _gate

    /// <summary>Starts the clients at once.</summary>
    /// <param name="connection">Disposed at the end, as is <paramref name="keys"/>.</param>
    /// <param name="keys">The key of all clients.</param>
    /// <param name="clients">How many there are.</param>
    /// <param name="options">The options of each.</param>
    public CheckedLoad(EpochFollower connection, KeyPair keys, int clients, PbftClientOptions options)
    {
        (_keys, _connection) = (keys, connection);
        _counters = [.. Enumerable.Range(0, Counters).Select(i => new CheckedCounter($"{_name}/counter/{i}"))];
        _running = Task.WhenAll(Enumerable.Range(0, clients).Select(i => Task.Run(() => RunAsync(i, options))));
    }

    /// <summary>How many operations were acknowledged so far.</summary>
    public long Acknowledged => Interlocked.Read(ref _acknowledged);

    /// <summary>How many operations have an unknown outcome so far.</summary>
    public long Unknown => Interlocked.Read(ref _unknown);

    /// <summary>How many calls have failed so far, whether they may have been executed or not.</summary>
    public long Failed => Interlocked.Read(ref _failed);

    /// <summary>True while the clients pause between operations.</summary>
    public bool IsLight { get; set; }

    /// <summary>How long the slowest operation has taken since this was last called. It is for a test's output.</summary>
    public TimeSpan TakeSlowest()
    {
        lock (_gate)
        {
            var slowest = _slowest;
            _slowest = TimeSpan.Zero;
            return slowest;
        }
    }

    /// <summary>Waits until so many more operations were acknowledged.</summary>
    public async Task GoesOnAsync(int more = 20)
    {
        var reached = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        lock (_gate)
            _waiting.Add((Acknowledged + more, reached));
        var ended = await Task.WhenAny(reached.Task, _running).InTime();
        await ended; // throws if clients failed
        if (ended == _running)
            throw new InvalidOperationException("The clients have ended.");
    }

    /// <summary>
    /// Lets the clients finish what they began, and compares what they were told with what the store has.
    /// </summary>
    public async Task<LoadReport> EndAsync()
    {
        await _end.CancelAsync();
        await _running.InTime();
        await using var client = _connection.CreateClient(_keys, new() { RequestTimeout = SafetyNet.Limit });
        var store = new KeyValueClient(client);
        var problems = new List<string>();
        var (lost, doubled) = (0L, 0L);
        foreach (var counter in _counters)
        {
            var answer = await store.GetAsync(counter.Key, ordered: true).InTime();
            var value = answer.Result.Status == KeyValueStatus.NotFound ? 0 : NumberOf(answer);
            var (less, more, found) = counter.Compare(value);
            (lost, doubled) = (lost + less, doubled + more);
            problems.AddRange(found);
        }

        var stored = await ListAsync(store);
        foreach (var (key, put) in _puts)
        {
            stored.Remove(key, out var item);
            if (item is null && put.IsAcknowledged)
                lost++;
            if (item is not null && put.IsDoubled(item))
                doubled++;
            if (put.FindProblem(key, item) is { } problem)
                problems.Add(problem);
        }

        foreach (var key in stored.Keys)
            problems.Add($"{key} is there, and nobody put it.");
        return new(Acknowledged, Unknown, lost, doubled, problems);
    }

    public async ValueTask DisposeAsync()
    {
        await _end.CancelAsync();
        await _connection.DisposeAsync(); // clients that still wait get an error
        // EndAsync has checked the clients' result, or the test has failed already.
        await _running.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        _keys.Dispose();
        _end.Dispose();
    }

    private static long NumberOf(in KeyValueAnswer answer) =>
        long.Parse(Encoding.UTF8.GetString(answer.Result.Value.Span), CultureInfo.InvariantCulture);

    private async Task RunAsync(int number, PbftClientOptions options)
    {
        await using var client = _connection.CreateClient(_keys, options);
        var store = new KeyValueClient(client);
        for (var i = 0; !_end.IsCancellationRequested; i++)
        {
            var began = Stopwatch.GetTimestamp();
            if (i % 2 == 0)
                await IncrementAsync(store, _counters[(number + (i / 2)) % Counters]);
            else
                await PutAsync(store, $"{_name}/put/{number}/{i}");
            lock (_gate)
                _slowest = TimeSpans.Max(_slowest, Stopwatch.GetElapsedTime(began));
            if (IsLight)
                await Task.Delay(LightPause);
        }
    }

    private async Task IncrementAsync(KeyValueClient store, CheckedCounter counter)
    {
        var before = counter.Highest;
        try
        {
            counter.OnAcknowledged(NumberOf(await store.IncrementAsync(counter.Key)), before);
            OnAcknowledged();
        }
        catch (PbftException failure) when (failure is not (PbftFaultyClusterException or PbftOperationException))
        {
            Interlocked.Increment(ref _failed);
            if (!failure.MayHaveExecuted)
                return;
            counter.OnUnknown();
            Interlocked.Increment(ref _unknown);
        }
    }

    private async Task PutAsync(KeyValueClient store, string key)
    {
        var put = _puts.GetOrAdd(key, static key => new(Encoding.UTF8.GetBytes($"value of {key}")));
        while (true)
        {
            try
            {
                put.AcknowledgedVersion = (await store.PutAsync(key, put.Value)).Result.Version;
                OnAcknowledged();
                return;
            }
            catch (PbftException failure) when (failure is not (PbftFaultyClusterException or PbftOperationException))
            {
                Interlocked.Increment(ref _failed);
                if (failure.MayHaveExecuted)
                {
                    put.Unknown++;
                    Interlocked.Increment(ref _unknown);
                }

                if (_end.IsCancellationRequested)
                    return;
            }
        }
    }

    private void OnAcknowledged()
    {
        var now = Interlocked.Increment(ref _acknowledged);
        lock (_gate)
        {
            _waiting.RemoveAll(waiter =>
            {
                if (waiter.Goal > now)
                    return false;
                waiter.Reached.SetResult();
                return true;
            });
        }
    }

    private async Task<Dictionary<string, KeyValueItem>> ListAsync(KeyValueClient store)
    {
        var all = new Dictionary<string, KeyValueItem>(StringComparer.Ordinal);
        string? after = null;
        do
        {
            var page = await store.ListAsync($"{_name}/put/", after, ordered: true).InTime();
            foreach (var item in page.Result.Items)
                all.Add(item.Key, item);
            after = page.Result.Next;
        } while (after is not null);
        return all;
    }

    /// <summary>One value, and what its client was told about it.</summary>
    private sealed class Put(byte[] value)
    {
        public byte[] Value => value;

        /// <summary>How many writes of it ended without an answer. Each may have been executed.</summary>
        public int Unknown { get; set; }

        /// <summary>The store's version after the acknowledged write. Every write makes a new version.</summary>
        public long AcknowledgedVersion { get; set; }

        public bool IsAcknowledged => AcknowledgedVersion > 0;

        /// <summary>Whether it was written more often than its client asked for.</summary>
        public bool IsDoubled(KeyValueItem item) =>
            IsAcknowledged && Unknown == 0 && item.Version > AcknowledgedVersion;

        public string? FindProblem(string key, KeyValueItem? item)
        {
            if (item is null)
                return IsAcknowledged
                    ? $"{key} was acknowledged as version {AcknowledgedVersion}, and is not there."
                    : null;
            if (!item.Value.Span.SequenceEqual(value))
                return $"{key} is there with another value.";
            return IsDoubled(item) || item.Version < AcknowledgedVersion || (!IsAcknowledged && Unknown == 0)
                ? $"{key} has version {item.Version}; it was acknowledged as version {AcknowledgedVersion}, and of {Unknown} more writes the outcome is unknown."
                : null;
        }
    }
}
