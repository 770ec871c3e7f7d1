using OrleansPbft.Node;

namespace OrleansPbft.Simulator.Cluster;

/// <summary>
/// Runs a machine's loop in virtual time, as a silo does on the turns of a grain. The loop itself is the same as in a
/// silo.
/// </summary>
internal sealed class LoopDriver
{
    private readonly VirtualTime _time;
    private readonly LoopOptions _options;
    private readonly Action _advance;
    private readonly Action _flush;
    private MachineLoop? _loop; // null until the start
    private bool _isIdle;
    private bool _isStopped;
    private long _timer; // the number of the newest timer; older ones do nothing

    public LoopDriver(VirtualTime time, LoopOptions options)
    {
        _time = time;
        _options = options;
        _advance = Advance;
        _flush = Flush;
    }

    /// <summary>True while records of the current drain are not durable yet.</summary>
    public bool IsFlushing { get; private set; }

    public void Start(MachineLoop loop)
    {
        _loop = loop;
        Advance();
    }

    /// <summary>Ends the process. Whatever was not done by now will never be.</summary>
    public void Stop()
    {
        _isStopped = true;
        IsFlushing = false;
    }

    /// <summary>Tells the loop that there may be something to do.</summary>
    public void Wake()
    {
        if (_isIdle)
            AdvanceAfter(_options.DrainAfter);
    }

    /// <summary>Runs the work of the loop's pipelines at once, because there are no other threads here.</summary>
    public void Run(IThreadPoolWorkItem work)
    {
        if (!_isStopped)
            work.Execute();
    }

    /// <summary>Wakes the machine when the node's clock shows <paramref name="at"/>.</summary>
    /// <param name="at">When the machine wants to be woken.</param>
    /// <param name="now">The current time by the machine's clock.</param>
    public void WakeAt(Instant at, Instant now)
    {
        if (at == Instant.Never)
            return;
        var timer = ++_timer;
        _time.At(_options.When(_options.Shown(_time.Now).Plus(at.Since(now))), () =>
        {
            if (timer == _timer && !_isStopped)
                _loop!.Tick();
        });
    }

    private void AdvanceAfter(TimeSpan delay)
    {
        _isIdle = false;
        _time.At(_options.GoesOnAt(_time.Now.Plus(delay)), _advance);
    }

    private void Advance()
    {
        if (_isStopped)
            return;
        var wait = _loop!.Advance();
        if (_isStopped)
            return; // the power was lost meanwhile
        switch (wait)
        {
            case WaitReason.Input or WaitReason.Healing:
                _isIdle = true;
                break;
            case WaitReason.Turn:
                AdvanceAfter(_options.DrainAfter);
                break;
            case WaitReason.Flush:
                IsFlushing = true;
                _time.After(_options.FlushTime, _flush);
                break;
            case WaitReason.Space:
                IsFlushing = true;
                _time.After(MachineLoop.RetryFullDiskAfter, _flush);
                break;
            case WaitReason.Room:
                throw new InvalidOperationException(
                    "Everything is authenticated at once here, so a loop never waits for room."
                );
        }
    }

    private void Flush()
    {
        if (_isStopped)
            return;
        var flush = _loop!.FlushAsync(CancellationToken.None);
        if (!flush.IsCompletedSuccessfully)
            throw new InvalidOperationException("A simulated journal flushes on its caller.");
        IsFlushing = false;
        Advance();
    }
}
