using System.Diagnostics.Metrics;
using Microsoft.Extensions.Diagnostics.HealthChecks;

namespace OrleansPbft.Projections;

/// <summary>The metrics and the health of a projection. Thread-safe.</summary>
/// <remarks>
/// The lag is the time since the newest moment whose changes are all known to be in the tables. It needs only this
/// machine's clock, and keeps growing while the cluster or the database hangs.
/// </remarks>
internal sealed class ProjectionMonitor : IDisposable
{
    private const int MaxGoals = 1000;

    private readonly Meter _meter;
    private readonly Counter<long> _changes;
    private readonly KeyValuePair<string, object?> _tag;
    private readonly TimeProvider _time;
    private readonly Lock _gate = new(); // guards all further fields
    private readonly Queue<(EventPosition Latest, long Timestamp)> _goals = [];
    private long? _currentAt; // a timestamp; null while the projection waits at the end of the feed
    private bool _isComplete;
    private long _refusedRows;
    private string[] _unmapped = [];

    /// <param name="scope">The projection, by which a listener can tell the meters of one process apart.</param>
    public ProjectionMonitor(string name, object scope, TimeProvider time)
    {
        _time = time;
        _currentAt = time.GetTimestamp();
        _tag = new("pbft.projection", name);
        _meter = new(new MeterOptions("OrleansPbft") { Scope = scope });
        _changes = _meter.CreateCounter<long>("pbft.projection.changes", "{change}", "Values applied or set aside.");
        _meter.CreateObservableGauge(
            "pbft.projection.lag",
            () =>
            {
                OnApplied(0); // whenever an exporter collects, so that the counter begins at 0 for it
                return new Measurement<double>(Read().Lag.TotalSeconds, _tag);
            },
            "s",
            "How far the tables are behind the grains."
        );
        _meter.CreateObservableGauge(
            "pbft.projection.refused_rows",
            () => new Measurement<long>(Read().RefusedRows, _tag),
            "{row}",
            "Rows that are set aside."
        );
    }

    public void OnApplied(int changes) => _changes.Add(changes, _tag);

    /// <summary>Notes where the change feed ends now.</summary>
    public void OnBehind(EventPosition latest)
    {
        lock (_gate)
        {
            if (_goals.Any(goal => goal.Latest > latest))
                _goals.Clear(); // the goals are from before a restore, or of another cluster
            if (_goals.Count < MaxGoals)
                _goals.Enqueue((latest, _time.GetTimestamp()));
        }
    }

    /// <summary>Notes a position that this process or another has committed.</summary>
    public void OnStored(ProjectionPosition stored)
    {
        lock (_gate)
        {
            _refusedRows = stored.RefusedCount;
            _isComplete = stored.Scanned is null;
            while (_goals.TryPeek(out var goal) && stored.Covers(goal.Latest))
                _currentAt = _goals.Dequeue().Timestamp;
        }
    }

    /// <summary>Notes the tables of removed mappings, and returns the advice for each that was not known.</summary>
    public string[] SetUnmapped(List<string> tables)
    {
        lock (_gate)
        {
            string[] advice = [.. tables.Except(_unmapped).Select(AdviseOn)];
            _unmapped = [.. tables];
            return advice;
        }
    }

    /// <summary>Notes that the projection begins or stops waiting at the end of the feed.</summary>
    public void SetIdle(bool isIdle)
    {
        lock (_gate)
        {
            _goals.Clear();
            _currentAt = isIdle ? null : _time.GetTimestamp();
        }
    }

    public HealthCheckResult Check(Exception? failure, TimeSpan maxLag, HealthStatus failureStatus)
    {
        var (lag, refusedRows, isComplete, unmapped) = Read();
        var data = new Dictionary<string, object>
        {
            ["lagSeconds"] = lag.TotalSeconds,
            ["refusedRows"] = refusedRows,
            ["unmappedTables"] = unmapped,
        };
        var (status, description) =
            failure is not null ? (failureStatus, $"The projection is stalled: {failure.Message}")
            : lag > maxLag ? (failureStatus, $"The tables are {lag.TotalSeconds:F0} s behind the grains.")
            : !isComplete ? (HealthStatus.Degraded, "The projection is starting, or is filling its tables.")
            : refusedRows > 0 ? (HealthStatus.Degraded, $"Rows are set aside: {refusedRows}. See {nameof(RefusedRow)}.")
            : unmapped is not [] ? (HealthStatus.Degraded, "The mapped tables keep up with the grains.")
            : (HealthStatus.Healthy, "The tables keep up with the grains.");
        return new(status, string.Join(' ', [description, .. unmapped.Select(AdviseOn)]), failure, data);
    }

    public void Dispose() => _meter.Dispose();

    private static string AdviseOn(string table) =>
        $"The table {table} no longer has a mapping, so its rows are out of date, and include deleted data. See 'pbft docs projections remove-a-mapping'. To remove the table, run: DROP TABLE {table};";

    private (TimeSpan Lag, long RefusedRows, bool IsComplete, string[] Unmapped) Read()
    {
        lock (_gate)
            return (
                _currentAt is { } since ? _time.GetElapsedTime(since) : TimeSpan.Zero,
                _refusedRows,
                _isComplete,
                _unmapped
            );
    }
}
