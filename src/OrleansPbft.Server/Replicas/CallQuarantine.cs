using System.Collections.Immutable;
using System.Text.Json;
using System.Text.Json.Serialization;
using OrleansPbft.Core;
using OrleansPbft.Security;

namespace OrleansPbft.Server;

/// <summary>
/// A circuit breaker for grain calls that hang or end the process (ADR 0064). All replicas of the process share it, and
/// do not run the calls that it refuses. Thread-safe.
/// </summary>
/// <remarks>
/// <para>Each hang or crash is an incident of the method that was running. A method's quarantine covers the narrowest
/// <see cref="CallPattern"/> that fits all its incidents, so one client cannot get the calls of other clients refused.
/// Scheduled work counts for the client that has caused it.
/// A pattern can widen only twice, so a replica leaves at most three hanging threads behind for each method.</para>
/// <para>The quarantine cannot change a result. A replica that refuses a call still applies the outcome on which the
/// other replicas agree.</para>
/// </remarks>
internal sealed class CallQuarantine(TimeProvider time, ILogger<CallQuarantine> log) : IDisposable
{
    public const string FileName = "quarantine.json";
    public const string MarkerName = "running-calls";

    private const int BackOffFactor = 8;

    private static readonly TimeSpan MaxDuration = TimeSpan.FromDays(1);
    private static readonly TimeSpan MinRetention = TimeSpan.FromMinutes(10);

    private readonly Lock _gate = new(); // guards the files and all changes
    private volatile ImmutableDictionary<string, Entry> _byMethod = ImmutableDictionary<string, Entry>.Empty;
    private (string Path, Lazy<string> Program)? _file;
    private CrashMarker? _marker;
    private bool _hasWarned;

    /// <summary>
    /// Keeps the quarantine in a directory from now on, and counts the calls during which the last process has ended.
    /// Only the first call has an effect.
    /// </summary>
    /// <param name="identifyProgram">
    /// Identifies the application's code. The incidents of other code are dropped.
    /// </param>
    public void Open(string directory, Func<string> identifyProgram)
    {
        lock (_gate)
        {
            if (_file is not null)
                return;
            _file = (Path.Combine(directory, FileName), new(identifyProgram));
            UseFiles(Load);
            UseFiles(() =>
            {
                _marker = new(Path.Combine(directory, MarkerName));
                // The replicas of a local cluster run the same call at the same time, and that is one incident.
                foreach (var call in _marker.TakeAll().DistinctBy(static call => call.Method))
                {
                    var entry = AddIncident(call, hangingThreads: 0);
                    log.EndedDuringCall(call.Method, entry.Incidents, entry.Calls, entry.Duration.TotalMinutes);
                }
            });
        }
    }

    /// <summary>Returns why a call must not run; null if it may.</summary>
    public string? FindRefusal(in CallName call) =>
        _byMethod.TryGetValue(call.Method, out var entry) && entry.Refuses(CallPattern.Of(call), time.GetUtcNow())
            ? $"{entry.Calls} is in quarantine, because such a call has hung or ended this silo's process. Repair the method, and upgrade."
            : null;

    /// <summary>Notes the call that a replica is about to run, or null for none, in case the process ends.</summary>
    public void SetRunning(ReplicaId replica, CallName? call)
    {
        lock (_gate)
        {
            var marked = _marker?.Find(replica);
            CallPattern? next = call is { } running ? PatternToMark(running, marked) : null;
            if (next != marked)
                Mark(replica, next);
        }
    }

    /// <summary>Counts an incident, and refuses such calls at least until <see cref="OnReturned"/>.</summary>
    public void OnHung(CallName call)
    {
        lock (_gate)
        {
            var entry = AddIncident(CallPattern.Of(call), hangingThreads: 1);
            log.CallHung(call.Method, entry.Incidents, entry.Calls, entry.Duration.TotalMinutes);
        }
    }

    /// <summary>Notes that the thread of a hung call has ended after all.</summary>
    public void OnReturned(CallName call)
    {
        lock (_gate)
        {
            var entry = _byMethod[call.Method];
            _byMethod = _byMethod.SetItem(call.Method, entry with { HangingThreads = entry.HangingThreads - 1 });
        }
    }

    /// <summary>Closes the files. The calls that are still running have not caused this orderly stop.</summary>
    public void Dispose()
    {
        lock (_gate)
        {
            UseFiles(() => _marker?.Clear());
            _marker?.Dispose();
            (_marker, _file) = (null, null);
        }
    }

    /// <summary>
    /// Leaves out the grain's key if the replica's previous call had the same method and caller. So a series of such
    /// calls takes two system calls in all. A method's first incident refuses nothing, and therefore needs no key.
    /// </summary>
    private CallPattern PatternToMark(in CallName call, CallPattern? previous)
    {
        var hasIncident = _byMethod.TryGetValue(call.Method, out var entry) && !entry.IsOutdated(time.GetUtcNow());
        return !hasIncident && previous?.Method == call.Method && previous?.Caller == call.Caller.Value
            ? new(call.Method, CallPattern.UnknownKey, call.Caller.Value)
            : CallPattern.Of(call);
    }

    private void Mark(ReplicaId replica, CallPattern? call) => UseFiles(() => _marker?.Write(replica, call));

    private Entry AddIncident(CallPattern call, int hangingThreads)
    {
        var now = time.GetUtcNow();
        if (!_byMethod.TryGetValue(call.Method, out var earlier) || earlier.IsOutdated(now))
            earlier = new(call, Incidents: 0, now);

        // If the call is refused by now, another replica of this process has just reported the same incident.
        var incidents = earlier.Incidents + (earlier.Refuses(call, now) ? 0 : 1);
        var entry = new Entry(earlier.Calls.Widen(call), incidents, now)
        {
            HangingThreads = earlier.HangingThreads + hangingThreads,
        };
        _byMethod = _byMethod.SetItem(call.Method, entry);
        UseFiles(Save);
        return entry;
    }

    private void Load()
    {
        if (_file is not var (path, program) || !File.Exists(path))
            return;
        var saved = JsonSerializer.Deserialize<Saved>(File.ReadAllBytes(path), JsonSerializerOptions.Strict);
        if (saved?.Program == program.Value)
            _byMethod = saved.Entries;
        else
            File.Delete(path);
    }

    private void Save()
    {
        if (_file is var (path, program))
            FileSync.Replace(path, file => JsonSerializer.Serialize(file, new Saved(program.Value, _byMethod)));
    }

    /// <summary>Uses the files, and logs the first failure. The replicas work without these files.</summary>
    private void UseFiles(Action use)
    {
        try
        {
            use();
        }
        catch (Exception failure) when (failure is IOException or UnauthorizedAccessException or JsonException)
        {
            if (!_hasWarned)
                log.QuarantineNotKept(failure.Message);
            _hasWarned = true;
        }
    }

    private sealed record Saved(string Program, ImmutableDictionary<string, Entry> Entries);

    /// <summary>The incidents of one method.</summary>
    /// <param name="Since">The time of the last incident. For a crash, this is the time of the next start.</param>
    private sealed record Entry(CallPattern Calls, int Incidents, DateTimeOffset Since)
    {
        [JsonIgnore]
        public int HangingThreads { get; init; }

        /// <summary>
        /// How long the calls are refused. A single incident proves nothing, because an operator's kill or a stalled
        /// disk hits whichever call is running. The second incident costs a minute.
        /// </summary>
        [JsonIgnore]
        public TimeSpan Duration =>
            TimeSpan.FromMinutes(
                Incidents < 2 ? 0 : Math.Min(Math.Pow(BackOffFactor, Incidents - 2), MaxDuration.TotalMinutes)
            );

        public bool Refuses(CallPattern call, DateTimeOffset now) =>
            Calls.Covers(call) && (HangingThreads > 0 || (now - Since).Duration() < Duration);

        public bool IsOutdated(DateTimeOffset now) =>
            HangingThreads == 0 && now - Since > MinRetention + (BackOffFactor * Duration);
    }
}
