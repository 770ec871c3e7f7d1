namespace OrleansPbft.Server;

/// <summary>The calls that a silo refuses because of some incidents, and for how long.</summary>
/// <remarks>
/// A caller is a client, or one user of a client. Each caller of a method has a quarantine of its own, with the
/// narrowest pattern that fits its incidents. Callers are cheap to create, so incidents of three callers also start a
/// common quarantine.
/// </remarks>
internal sealed class Quarantine
{
    /// <summary>
    /// How many calls of a method can hang before all further calls are refused: two grains for each of the first two
    /// callers, a third user of their client, and then another client.
    /// </summary>
    public const int MaxHangingCalls = (2 * SeparateCallers) + 2;

    /// <summary>Every incident stays in effect for at least this long.</summary>
    public static readonly TimeSpan MinRetention = TimeSpan.FromMinutes(10);

    private const int SeparateCallers = 2;
    private const int BackOffFactor = 8;

    private static readonly TimeSpan MaxDuration = TimeSpan.FromDays(1);

    private readonly DateTimeOffset _since;
    private readonly TimeSpan _duration;

    /// <param name="tolerated">How many incidents cost no time. The next incident costs a minute.</param>
    private Quarantine(Incident[] incidents, int tolerated)
    {
        Incidents = incidents;
        Calls = incidents
            .Select(static incident => incident.Call!.Value)
            .Aggregate(static (all, call) => all.Widen(call));
        _since = incidents.Max(static incident => incident.At);

        // A crash names its call only after an earlier crash, which counts too.
        var hasEarlier = Array.Exists(incidents, static incident => incident.Kind == IncidentKind.CrashInTrial);
        var excess = incidents.Length + (hasEarlier ? 1 : 0) - tolerated;
        _duration = TimeSpan.FromMinutes(
            excess < 1 ? 0 : Math.Min(Math.Pow(BackOffFactor, excess - 1), MaxDuration.TotalMinutes)
        );
    }

    public IReadOnlyList<Incident> Incidents { get; }

    public CallPattern Calls { get; }

    /// <summary>
    /// True if only unordered reads are refused. No batch tells whether a crash during a read was a kill. So the client
    /// must have such calls ordered, where sound calls succeed.
    /// </summary>
    public bool IsOnlyForReads => Incidents[0].Kind == IncidentKind.CrashInRead;

    public DateTimeOffset Until => _since + _duration;

    /// <summary>When the incidents stop counting.</summary>
    public DateTimeOffset ExpiresAt => _since + MinRetention + (BackOffFactor * _duration);

    public static IEnumerable<Quarantine> Of(IEnumerable<Incident> incidents)
    {
        var byMethod = incidents
            .Where(static incident => incident.Call is not null)
            .GroupBy(static incident => (incident.Call!.Value.Method, incident.Kind == IncidentKind.CrashInRead));
        foreach (var ofMethod in byMethod)
        {
            var byCaller = ofMethod.ToLookup(static incident => incident.Call!.Value.ForAllGrains());
            foreach (var ofCaller in byCaller)
                yield return new([.. ofCaller], tolerated: 1);
            if (byCaller.Count > SeparateCallers)
                yield return new([.. ofMethod], tolerated: SeparateCallers + 1);
        }
    }

    /// <remarks>A clock that is set far back ends the quarantine, instead of prolonging it.</remarks>
    public bool IsInForce(DateTimeOffset now) => (now - _since).Duration() < _duration;

    public bool Covers(in CallName call, bool isRead) =>
        Calls.Method == call.Method && (isRead || !IsOnlyForReads) && Calls.Covers(CallPattern.Of(call));
}
