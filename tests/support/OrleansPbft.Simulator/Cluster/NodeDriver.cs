using OrleansPbft.Node;

namespace OrleansPbft.Simulator.Cluster;

/// <summary>Runs a node in virtual time, as its thread does in a silo.</summary>
/// <remarks>Time passes between a step and its flush, so a crash can fall there.</remarks>
/// <param name="clock">The node's clock.</param>
/// <param name="step">Calls <see cref="PbftNode.Step"/> with the node's leader.</param>
internal sealed class NodeDriver(VirtualTime time, LoopOptions options, HostClock clock, Func<PbftNode, bool> step)
{
    private PbftNode _node = null!; // set by Start
    private Instant _timerAt = Instant.Never;
    private bool _isIdle;
    private bool _isWoken; // whether Wake was called since the last step began
    private bool _isStopped;

    public void Start(PbftNode node)
    {
        _node = node;
        Step();
    }

    /// <summary>Stops the node as a crash would: scheduled steps, flushes and jobs never run.</summary>
    public void Stop() => _isStopped = true;

    /// <inheritdoc cref="LoopResources.RunInBackground"/>
    public void RunInBackground(Action job) => After(options.JobTime, () =>
        {
            if (!_isStopped)
                job();
        });

    /// <summary>Tells the node that there may be something to do.</summary>
    public void Wake()
    {
        _isWoken = true;
        if (!_isIdle)
            return;
        _isIdle = false;
        After(options.WakeTime, Step);
    }

    private void After(TimeSpan delay, Action action) => time.At(options.GoesOnAt(time.Now.Plus(delay)), action);

    private void Step()
    {
        if (_isStopped)
            return;
        _isWoken = false;
        if (step(_node))
            After(options.FlushTime, Flush);
        else
            Sleep();
    }

    private void Flush()
    {
        if (_isStopped)
            return;
        _node.Flush();
        Sleep();
    }

    private void Sleep()
    {
        _isIdle = true;
        var (due, now) = (_node.WakeAt, clock.Now);
        if (_isWoken || due <= now)
            Wake();
        else if (due != Instant.Never)
            SetTimer(options.When(options.Shown(time.Now).Plus(due.Since(now))));
    }

    /// <summary>
    /// Schedules a wake-up, unless an earlier one is scheduled. The step after that earlier wake-up sets the timer
    /// again.
    /// </summary>
    private void SetTimer(Instant at)
    {
        if (at >= _timerAt)
            return;
        _timerAt = at;
        time.At(at, () =>
        {
            if (_timerAt != at)
                return;
            _timerAt = Instant.Never;
            Wake();
        });
    }
}
