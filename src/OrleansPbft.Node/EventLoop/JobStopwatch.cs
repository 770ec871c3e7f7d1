namespace OrleansPbft.Node;

/// <summary>
/// Measures each request of a <see cref="ServiceJob"/>, and reports when its time slice ends. Any thread may call
/// <see cref="Stop"/>.
/// </summary>
/// <param name="pauses">
/// The total duration of the garbage collector's pauses. Pauses are not charged to calls, because a pause hits an
/// arbitrary call, and a different call at each replica.
/// </param>
internal sealed class JobStopwatch(TimeProvider time, bool isRead, Func<TimeSpan>? pauses = null) : ICallMonitor
{
    /// <summary>A smaller read is probably a caller's own bundle, which is of use only as a whole.</summary>
    private const int MinReadCalls = 4;

    private readonly Lock _gate = new(); // guards the next six fields, which the job's thread may read without it
    private Dictionary<RequestId, TimeSpan> _times = [];
    private RequestId? _running;
    private TimeSpan _finished; // of the running request's earlier calls
    private TimeSpan _longest; // of those calls
    private long _callBegan;
    private TimeSpan _pausedBeforeCall;

    private long? _jobBegan;
    private int _calls;
    private (ClientId, string?)? _firstCaller;
    private bool _hasSeveralCallers;

    public bool IsOverdue => isRead && _jobBegan is { } began && time.GetElapsedTime(began) >= TimeLimits.ReadSlice;

    /// <remarks>
    /// A request of several users ends after a long call, which shows their client whose call it was. A read ends only
    /// after a power of two of its calls, so that replicas of similar speed give equal answers. Its longest call
    /// does not count, because that call may have met a pause or the compiler.
    /// </remarks>
    public bool IsTurnOver =>
        (_hasSeveralCallers && CallTime - (Paused - _pausedBeforeCall) >= TimeLimits.LongCall)
        || (
            isRead
            && _calls >= MinReadCalls
            && int.IsPow2(_calls)
            && _finished + TimeSpans.Min(TimeSpan.Zero, CallTime - _longest) >= TimeLimits.Turn
        );

    private TimeSpan CallTime => time.GetElapsedTime(_callBegan);

    private TimeSpan Paused => pauses?.Invoke() ?? TimeSpan.Zero;

    public void OnRequest(RequestId request)
    {
        _jobBegan ??= time.GetTimestamp();
        (_calls, _firstCaller, _hasSeveralCallers) = (0, null, false);
        lock (_gate)
            SwitchTo(request);
    }

    public void OnOperation(int position)
    {
        _calls++;
        lock (_gate)
            EndCall();
    }

    public void OnCall(in CallName call)
    {
        _firstCaller ??= (call.Client, call.User);
        _hasSeveralCallers |= _firstCaller != (call.Client, call.User);
    }

    /// <summary>Returns the times so far. An abandoned job that is still running cannot change them.</summary>
    public Dictionary<RequestId, TimeSpan> Stop()
    {
        lock (_gate)
        {
            SwitchTo(null);
            (var times, _times) = (_times, []);
            return times;
        }
    }

    private void EndCall()
    {
        var now = time.GetTimestamp();
        var took = time.GetElapsedTime(_callBegan, now);
        _finished += took;
        _longest = TimeSpans.Max(_longest, took);
        _callBegan = now;
        _pausedBeforeCall = Paused;
    }

    private void SwitchTo(RequestId? next)
    {
        EndCall();
        if (_running is { } request)
            _times[request] = _finished;
        (_running, _finished, _longest) = (next, default, default);
    }
}
