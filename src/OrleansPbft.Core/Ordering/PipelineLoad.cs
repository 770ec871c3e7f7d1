namespace OrleansPbft.Core;

/// <summary>
/// Determines whether the primary is busy: whether a batch was in flight (proposed and not yet executed) for a good
/// part of the last period.
/// </summary>
/// <remarks>
/// A quarter of the time is enough. Clients that wait for an answer before they ask again leave gaps in which nothing
/// is in flight, however busy the processors are.
/// </remarks>
internal sealed class PipelineLoad(TimeSpan period)
{
    private Instant _periodBegan;
    private Instant _last;
    private long _idle; // the idle microseconds in the current period
    private bool _isIdle = true;

    /// <summary>True when something was in flight for at least a quarter of the last whole period.</summary>
    public bool IsBusy { get; private set; }

    /// <summary>Accounts for the time since the last call.</summary>
    public void Advance(Instant now)
    {
        if (_isIdle)
            _idle += now.Microseconds - _last.Microseconds;
        _last = now;
        if (now < _periodBegan.Plus(period))
            return;
        IsBusy = 4 * _idle <= 3 * (now.Microseconds - _periodBegan.Microseconds);
        (_periodBegan, _idle) = (now, 0);
    }

    /// <summary>Notes whether anything is in flight from now on.</summary>
    public void SetIdle(bool isIdle) => _isIdle = isIdle;
}
