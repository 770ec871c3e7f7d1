namespace OrleansPbft.Server;

/// <summary>
/// A circuit breaker for grain calls that hang or end the process
/// (docs/internals/endorsement.md#calls-that-hang-or-crash). It records each <see cref="Incident"/>, and refuses the
/// calls that are in <see cref="Quarantine"/>. All replicas of the process share it. Thread-safe.
/// </summary>
/// <remarks>
/// <para>A process cannot tell whether a call or an operator has killed it. So every crash is an incident at first, and
/// is <em>pardoned</em>, which removes the incident, when the call proves harmless.</para>
/// <para>The quarantine cannot change a result. A replica that refuses a call still applies the outcome on which the
/// other replicas agree.</para>
/// <para>A call is identified after its class and method are resolved, so another spelling cannot bypass the
/// quarantine, and a scheduler poll blames the right item.</para>
/// </remarks>
internal sealed class CallQuarantine(TimeProvider time, ILogger<CallQuarantine> log) : IDisposable
{
    public const string FileName = "quarantine.json";
    public const string MarkerName = "running-calls";

    /// <summary>The most pardons in a period, because a call may end only the smallest machine's process.</summary>
    public const int MaxPardons = 8;

    public static readonly TimeSpan PardonPeriod = TimeSpan.FromHours(1);

    private readonly Lock _gate = new(); // guards the files and all changes, and may be held while the disk stalls
    private volatile IncidentSet _current = new([], []);
    private ImmutableList<DateTimeOffset> _pardons = [];
    private (string Path, Lazy<string> Program)? _file;
    private CrashMarker? _marker;
    private bool _hasWarned;

    /// <summary>True until all crashes expire. Otherwise only jobs are marked, as a mark costs a system call.</summary>
    public bool MarksCalls => _current.CrashesExpireAt is { } expiry && time.GetUtcNow() < expiry;

    /// <summary>True while a crash waits for <see cref="OnExecuted"/>.</summary>
    public bool HasOpenTrials => _current.FirstOpenSlot is not null;

    /// <summary>
    /// Keeps the incidents in a directory from now on, and adds the jobs during which the last process has ended. Only
    /// the first call has an effect.
    /// </summary>
    /// <param name="identifyProgram">Identifies the application's code. The incidents of other code are dropped.</param>
    public void Open(string directory, Func<string> identifyProgram)
    {
        lock (_gate)
        {
            if (_file is not null)
                return;
            _file = (Path.Combine(directory, FileName), new(identifyProgram));
            UseFiles(() => _marker = new(Path.Combine(directory, MarkerName)));
            UseFiles(Load);
            UseFiles(AddCrashes);
            UseFiles(() => _marker?.ClearAll());
        }
    }

    /// <summary>Returns why a call must not run; null if it may.</summary>
    public string? FindRefusal(in CallName call, bool isRead)
    {
        foreach (var (quarantine, isHanging) in _current.Quarantines)
        {
            if (quarantine.Covers(call, isRead) && (isHanging || quarantine.IsInForce(time.GetUtcNow())))
                return $"{quarantine.Calls} is in quarantine, because such a call has hung, or this silo's process has ended during one.";
        }

        return null;
    }

    /// <summary>Lists the quarantines that are in force. It never waits for the disk.</summary>
    public QuarantineDocument[] Describe() =>
        [
            .. _current
                .Quarantines.Where(entry => entry.IsHanging || entry.Quarantine.IsInForce(time.GetUtcNow()))
                .DistinctBy(static entry => (entry.Quarantine.Calls, entry.Quarantine.IsOnlyForReads))
                .Select(static entry => new QuarantineDocument(
                    HasHung: entry.Quarantine.Incidents[^1].Kind == IncidentKind.Hang,
                    entry.Quarantine.IsOnlyForReads,
                    entry.Quarantine.Calls.Method,
                    entry.Quarantine.Calls.ToString(),
                    Until: entry.IsHanging ? null : entry.Quarantine.Until
                )),
        ];

    /// <summary>Ends the quarantines of a method for the operator, and forgets its incidents.</summary>
    /// <returns>False if the method was not in quarantine.</returns>
    public bool End(string method)
    {
        lock (_gate)
        {
            if (!Array.Exists(Describe(), quarantine => quarantine.Method == method))
                return false;
            Update(_current.Incidents.RemoveAll(IsOfMethod), _current.Hanging.RemoveAll(IsOfMethod));
            log.QuarantineEnded(method);
            return true;
        }

        bool IsOfMethod(Incident incident) => incident.Call?.Method == method;
    }

    /// <summary>Notes what a replica is about to run, in case the process ends.</summary>
    /// <inheritdoc cref="CrashMarker.Write"/>
    public void Mark(int region, ServiceJob job, (int Position, CallName Name)? running = null)
    {
        lock (_gate)
            UseFiles(() => _marker?.Write(region, job, running));
    }

    public void Unmark(int region)
    {
        lock (_gate)
            UseFiles(() => _marker?.Clear(region));
    }

    /// <summary>Adds an incident, and refuses such calls at least until <see cref="OnReturned"/> is called.</summary>
    public Incident OnHung(CallName name)
    {
        lock (_gate)
        {
            var call = CallPattern.Of(name);
            var hang = new Incident(IncidentKind.Hang, call, time.GetUtcNow(), OpenTrial: null);
            // The replicas of a local cluster run the same call at the same time, and that is one incident.
            var isKnown = _current.Hanging.Exists(other => other.Call == call);
            Update(isKnown ? _current.Incidents : _current.CountingAt(hang.At).Add(hang), _current.Hanging.Add(hang));
            log.CallHung(call.Method, call);
            return hang;
        }
    }

    /// <summary>Notes that the thread of a hung call has ended after all.</summary>
    public void OnReturned(Incident hang)
    {
        lock (_gate)
            _current = new(_current.Incidents, _current.Hanging.Remove(hang));
    }

    /// <summary>Pardons or confirms each crash that interrupted a trial, up to this sequence number.</summary>
    /// <param name="batch">
    /// The slot's batch; null if the replica has fetched a later state instead. Its peers then continued without
    /// it, so they have survived the trial. Such evidence can mislead, which is one reason to limit the pardons.
    /// </param>
    public void OnExecuted(SequenceNumber sequence, Batch? batch)
    {
        if (!(_current.FirstOpenSlot <= sequence.Value))
            return;
        lock (_gate)
        {
            foreach (var crash in _current.Incidents)
            {
                if (crash.OpenTrial is not { } trial || trial.Sequence > sequence.Value)
                    continue;
                var isRefuted = batch is null || trial.Sequence < sequence.Value || crash.IsRefutedBy(batch);
                if (!isRefuted || !TryPardon(crash))
                    Update(_current.Incidents.Replace(crash, crash with { OpenTrial = null }), _current.Hanging);
            }
        }
    }

    /// <summary>Pardons the crashes during reads of a method that this silo has now finished for the same caller.</summary>
    public void OnReadFinished(in CallName name)
    {
        var calls = CallPattern.Of(name).ForAllGrains();
        lock (_gate)
        {
            foreach (var crash in _current.Incidents)
            {
                if (crash.Kind == IncidentKind.CrashInRead && crash.Call?.ForAllGrains() == calls && !TryPardon(crash))
                    return;
            }
        }
    }

    /// <summary>Closes the files. The calls that are still running have not caused this orderly stop.</summary>
    public void Dispose()
    {
        lock (_gate)
        {
            UseFiles(() => _marker?.ClearAll());
            _marker?.Dispose();
            (_marker, _file) = (null, null);
        }
    }

    private void AddCrashes()
    {
        // As with hangs, the replicas of a local cluster have one incident together.
        var now = time.GetUtcNow();
        foreach (var crash in _marker?.Read(now).DistinctBy(static crash => (crash.Kind, crash.Call?.Method)) ?? [])
        {
            Update(_current.CountingAt(now).Add(crash), _current.Hanging);
            if (crash.Call is { } call)
                log.EndedDuringCall(call);
            else
                log.EndedDuringJob();
        }
    }

    private bool TryPardon(Incident crash)
    {
        var now = time.GetUtcNow();
        _pardons = _pardons.RemoveAll(pardonedAt => (now - pardonedAt).Duration() >= PardonPeriod);
        if (_pardons.Count >= MaxPardons)
            return false;
        _pardons = _pardons.Add(now);
        Update(_current.Incidents.Remove(crash), _current.Hanging);
        log.CrashPardoned(_pardons.Count, MaxPardons);
        return true;
    }

    private void Update(ImmutableList<Incident> incidents, ImmutableList<Incident> hanging)
    {
        _current = new(incidents, hanging);
        UseFiles(Save);
    }

    private void Load()
    {
        if (_file is not var (path, program) || !File.Exists(path))
            return;
        var saved = JsonSerializer.Deserialize<Saved>(InputFile.ReadOwnBytes(path), JsonSerializerOptions.Strict);
        if (saved?.Program == program.Value)
        {
            _current = new(saved.Incidents, _current.Hanging);
            _pardons = saved.Pardons;
            return;
        }

        _marker?.ClearAll();
        File.Delete(path);
    }

    private void Save()
    {
        if (_file is var (path, program))
            FileSync.Replace(path, file =>
                JsonSerializer.Serialize(file, new Saved(program.Value, _current.Incidents, _pardons))
            );
    }

    /// <summary>Uses the files, and logs the first failure. The replicas work without these files.</summary>
    private void UseFiles(Action use)
    {
        try
        {
            use();
        }
        catch (Exception failure)
            when (failure is IOException or UnauthorizedAccessException or JsonException or FormatException)
        {
            if (!_hasWarned)
                log.QuarantineNotKept(failure.Message);
            _hasWarned = true;
        }
    }

    private sealed record Saved(
        string Program,
        ImmutableList<Incident> Incidents,
        ImmutableList<DateTimeOffset> Pardons
    );

    /// <summary>The incidents and what follows from them. It is immutable, so that calls need no lock.</summary>
    private sealed class IncidentSet
    {
        public IncidentSet(ImmutableList<Incident> incidents, ImmutableList<Incident> hanging)
        {
            Incidents = incidents;
            Hanging = hanging;
            Quarantines =
            [
                .. Quarantine.Of(hanging).Select(static quarantine => (quarantine, true)),
                .. Quarantine.Of(incidents).Select(static quarantine => (quarantine, false)),
            ];
            FirstOpenSlot = incidents.Min(static incident => incident.OpenTrial?.Sequence);
            CrashesExpireAt = incidents.Max(incident =>
                incident.Kind == IncidentKind.Hang ? (DateTimeOffset?)null : ExpiryOf(incident)
            );
        }

        public ImmutableList<Incident> Incidents { get; }

        /// <summary>One entry for each thread that still hangs. Their quarantines have no time limit.</summary>
        public ImmutableList<Incident> Hanging { get; }

        public (Quarantine Quarantine, bool IsHanging)[] Quarantines { get; }

        public long? FirstOpenSlot { get; }

        public DateTimeOffset? CrashesExpireAt { get; }

        public ImmutableList<Incident> CountingAt(DateTimeOffset now) =>
            Incidents.RemoveAll(incident => ExpiryOf(incident) <= now);

        private DateTimeOffset ExpiryOf(Incident incident) =>
            Quarantines
                .Where(entry => !entry.IsHanging && entry.Quarantine.Incidents.Contains(incident))
                .Select(static entry => entry.Quarantine.ExpiresAt)
                .Append(incident.At + Quarantine.MinRetention)
                .Max();
    }
}
