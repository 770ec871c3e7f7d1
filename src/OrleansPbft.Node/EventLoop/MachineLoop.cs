using OrleansPbft.Core;
using OrleansPbft.Storage;

namespace OrleansPbft.Node;

/// <summary>
/// The loop around one machine of a replica. It takes inputs, steps the machine, makes its records durable, and only
/// then lets anything leave that relies on them.
/// </summary>
/// <remarks>
/// It makes all decisions of a host, but never waits. <see cref="Advance"/> goes as far as it can, and returns what
/// must happen before it can continue. A silo waits for that on the thread pool, a simulation in virtual time (ADR
/// 0021). One caller at a time, except for <see cref="Deliver"/>, <see cref="Tick"/> and the properties.
/// </remarks>
internal abstract class MachineLoop
{
    // How far the wall clock may drift from the steady clock before the machine is told again, in microseconds.
    private const long WallClockSlack = 10_000;

    // Nothing leaves during a drain, not even a heartbeat. So a drain of slow inputs ends after this time.
    private static readonly TimeSpan MaxDrain = TimeSpan.FromMilliseconds(20);

    private readonly LoopContext _context;
    private readonly JournaledOutbox _leaving;
    private readonly JournaledOutbox.Performer _perform;
    private volatile string? _halted;
    private volatile string? _silent;
    private bool _isStarted;
    private bool _isStepped; // a drain is under way: its effects are not performed yet
    private volatile bool _mustFlush;
    private long? _wallAhead; // as the machine was last told
    private Instant _flushBegan;
    private Instant _wakeAt = Instant.Never;

    protected MachineLoop(LoopContext context, ReadOnlySpan<LaneBounds> lanes)
    {
        _context = context;
        _leaving = new(context.Journal);
        _perform = Perform;
        Inbound = new(lanes, context, Halt);
        Outbound = new(context, Halt);
    }

    /// <summary>How long to wait before a full disk is tried again.</summary>
    public static TimeSpan RetryFullDiskAfter { get; } = TimeSpan.FromSeconds(1);

    /// <summary>The replica that the machine belongs to.</summary>
    public ReplicaId Id => _context.Replica;

    /// <summary>Why the machine stopped for good; null while it works.</summary>
    public string? Halted => _halted;

    /// <summary>Why the machine says nothing until the disk has room again; null while it works.</summary>
    public string? Silent => _silent;

    /// <summary>How long the machine has waited for the flush that is under way; zero if there is none.</summary>
    public TimeSpan FlushWait =>
        _mustFlush && _halted is null && _flushBegan is var began ? _context.Clock.Now.Since(began) : TimeSpan.Zero;

    /// <summary>Held while the machine is stepped. Whoever else reads the machine must hold it too.</summary>
    public Lock Stepping { get; } = new();

    public InboundPipeline Inbound { get; }

    public OutboundPipeline Outbound { get; }

    /// <summary>Takes an envelope. Never waits, and never fails.</summary>
    public void Deliver(in IncomingEnvelope envelope)
    {
        if (_halted is not null)
            _context.Observer.OnDropped(DropReason.Halted);
        else if (_context.Faults?.Current is { } fault && !fault.Receives(envelope))
            _context.Observer.OnDropped(DropReason.Crashed);
        else if (!(KeepsOrderWithHost && Inbound.TryPost(envelope)))
            Inbound.TryEnqueue(LaneOf(envelope), envelope);
    }

    /// <summary>Tells the machine that the time has come at which it wanted to be woken.</summary>
    public void Tick() => Post(Input.Tick);

    /// <summary>Continues as far as possible.</summary>
    /// <param name="isFenced">
    /// Returns true when somebody else is to drive the machine. No further input is taken then.
    /// </param>
    /// <returns>What to wait for before the next call.</returns>
    public WaitReason Advance(Func<bool>? isFenced = null)
    {
        if (_halted is not null)
            return WaitReason.Never;
        try
        {
            if (!_isStepped)
            {
                // It stands still like a stopped process, and continues where it stopped.
                if (_context.Faults?.Current is { IsPaused: true })
                    return WaitReason.Healing;
                if (!Outbound.HasRoom)
                    return WaitReason.Room;
                if (!Drain(isFenced))
                    return WaitReason.Input;
                // Another thread may have halted it, and the drain may have taken the tick that says so.
                if (_halted is not null)
                    return WaitReason.Never;
                _isStepped = true;
                var mustFlush = _leaving.Append();
                _flushBegan = _context.Clock.Now;
                _mustFlush = mustFlush; // last, for FlushWait
            }

            if (_mustFlush)
                return _silent is null ? WaitReason.Flush : WaitReason.Space;
            PerformAll();
            _isStepped = false;
            return Inbound.Backlog > 0 ? WaitReason.Turn : WaitReason.Input;
        }
        catch (Exception failure)
        {
            Halt(failure); // a step or the disk failed: this replica is no longer correct
            return WaitReason.Never;
        }
    }

    /// <summary>
    /// Waits until everything that was appended is durable. If the disk is full, it is not, and <see cref="Advance"/>
    /// asks for it again.
    /// </summary>
    public async ValueTask FlushAsync(CancellationToken cancellationToken)
    {
        try
        {
            await _leaving.FlushAsync(cancellationToken);
            _mustFlush = false;
            _context.Observer.OnFlushed(_flushBegan, _context.Clock.Now);
            if (_silent is null)
                return;
            _silent = null;
            _context.Observer.OnSpaceChanged(null);
        }
        catch (JournalOutOfSpaceException full)
        {
            if (_silent is null)
                _context.Observer.OnSpaceChanged(full.Message);
            _silent = full.Message;
        }
        catch (Exception failure)
        {
            Halt(failure);
        }
    }

    /// <summary>
    /// Stops this machine for good, and reports it. After a broken invariant, nobody may hear what it would say.
    /// </summary>
    public void Halt(Exception reason)
    {
        if (Interlocked.CompareExchange(ref _halted, $"{reason.GetType().Name}: {reason.Message}", null) is not null)
            return;
        _context.Observer.OnHalted(reason);
        Inbound.Post(new(Input.Tick, null, null, _context.Clock.Now)); // ends the wait of whoever drives this loop
    }

    /// <summary>Adds something that the host itself says, after everything that was verified before.</summary>
    protected void Post(in Input input, LeaderUpdate? update = null)
    {
        if (_halted is null)
            Inbound.Post(new(input, update, null, _context.Clock.Now));
    }

    /// <summary>
    /// True if what the host has verified itself skips the lanes. There, what the host says later could overtake it.
    /// </summary>
    protected virtual bool KeepsOrderWithHost => false;

    /// <summary>The lane for an envelope; below 0 if there is none.</summary>
    protected abstract int LaneOf(in IncomingEnvelope envelope);

    /// <summary>Makes the first effects, before the first input.</summary>
    protected virtual void Start(Instant now, Outbox outbox) { }

    protected abstract void Step(Instant now, in Arrival arrival, Outbox outbox);

    /// <summary>
    /// Hands a request, or where the replica stands, to the leader. Only the loop of a replica does this.
    /// </summary>
    protected virtual void Lead(in Effect effect, string? traceParent) =>
        throw new System.Diagnostics.UnreachableException($"No performer for {effect.Kind}.");

    /// <summary>Called when all effects of a drain are performed.</summary>
    protected virtual void OnDrained() { }

    /// <summary>Steps the machine with the inputs that wait. Returns false if there were none.</summary>
    private bool Drain(Func<bool>? isFenced)
    {
        var isStart = !_isStarted;
        var inputs = 0;
        var began = _context.Clock.Now;
        var fault = _context.Faults?.Current;
        lock (Stepping)
        {
            if (isStart)
            {
                _isStarted = true;
                Start(began, _leaving.Outbox);
                _context.Observer.OnStepped(began, default, _leaving.Outbox.Effects);
                TellWallClock();
            }

            while (
                !isStart
                && inputs < _context.InputsPerDrain
                && isFenced?.Invoke() != true
                && Inbound.TryTake(out var arrival)
            )
            {
                if (inputs++ == 0)
                    TellWallClock();
                if (arrival.IsMessage && fault?.Accepts(arrival.Input) == false)
                    continue;
                if (arrival.Input.Kind == InputKind.Tick)
                    _wakeAt = Instant.Never;
                Step(_context.Clock.Now, arrival);
                if (_context.Clock.Now.Since(began) >= MaxDrain)
                    break;
            }
        }

        Inbound.Taken(inputs);
        return isStart || inputs > 0;
    }

    private void Step(Instant now, in Arrival arrival)
    {
        _context.Observer.OnStepping(arrival);
        var before = _leaving.Outbox.Count;
        Step(now, arrival, _leaving.Outbox);
        _context.Observer.OnStepped(now, arrival, _leaving.Outbox.Effects[before..]);
    }

    /// <summary>
    /// Tells the machine what the wall clock shows: at the start, and when that has drifted from the steady clock.
    /// </summary>
    private void TellWallClock()
    {
        var now = _context.Clock.Now;
        var ahead = _context.Clock.WallNow.Microseconds - now.Microseconds;
        if (_wallAhead is { } told)
        {
            if (Math.Abs(ahead - told) <= WallClockSlack)
                return;
            // This thread was held up between the two clocks: the next drain looks again.
            if (_context.Clock.Now.Microseconds - now.Microseconds > WallClockSlack / 2)
                return;
        }

        _wallAhead = ahead;
        Step(now, new(Input.WallClock(new(now.Microseconds + ahead)), null, null, now));
    }

    private void PerformAll()
    {
        var wakeAt = _leaving.Perform(_context.Clock.Now, _perform);
        OnDrained();
        _context.Observer.OnDrained();
        Outbound.Flush();
        if (wakeAt is not { } at || at == _wakeAt)
            return;
        _wakeAt = at;
        _context.WakeAt(at);
    }

    private void Perform(Instant now, in Effect effect)
    {
        var traceParent = _context.Observer.OnPerforming(now, effect);
        switch (effect.Kind)
        {
            case EffectKind.Accuse or EffectKind.Report:
                break; // only for the observer
            case EffectKind.Order or EffectKind.InformLeader:
                Lead(effect, traceParent);
                break;
            default:
                Outbound.Add(effect, traceParent);
                break;
        }
    }
}
