using System.Diagnostics.CodeAnalysis;
using OrleansPbft.Core;
using OrleansPbft.Node;
using OrleansPbft.Security;
using OrleansPbft.Storage;

namespace OrleansPbft.Server;

/// <summary>Holds one machine of one replica, because the machine must outlive the activations of its grain.</summary>
/// <remarks>
/// <para>Orleans restarts grains, and for a moment a grain may even have two activations. A second copy of the machine
/// could vote or propose twice. So the machine is here, once in the process, and an activation must <em>claim</em> it.
/// The newest claim ends the one before, and waits until the loop of that one has stopped.</para> <para>The machine's
/// loop runs on the thread pool as long as the claim holds. On the turns of the activation it would wait behind every
/// call to the grain. This class only waits for what the loop asks for (ADR 0021).</para>
/// </remarks>
[SuppressMessage(
    "Design",
    "CA1001:Types that own disposable fields should be disposable",
    Justification = "The token source has neither a timer nor a wait handle, so there is nothing to release."
)]
internal abstract class MachineHost : ILoopObserver
{
    private readonly ClusterId _epoch;
    private readonly ILogger _log;
    private readonly ILoopObserver _observer;
    private readonly Lock _gate = new();
    private readonly CancellationTokenSource _halting = new();
    private volatile Claim? _claim; // written under _gate
    private volatile bool _isStopped; // written under _gate
    private Claim? _driving; // the claim under which the loop runs

    protected MachineHost(
        ReplicaSigner signer,
        HostClock clock,
        FaultSwitch? faults,
        ILoopObserver observer,
        ILogger log
    )
    {
        (Id, _epoch) = (signer.Replica, signer.Cluster);
        Clock = clock;
        Faults = faults;
        _observer = observer;
        _log = log;
    }

    /// <summary>The replica that the machine belongs to.</summary>
    public ReplicaId Id { get; }

    /// <summary>True if an activation drives the machine, or if the host is stopping and none should.</summary>
    public bool IsDriven => _claim is { IsFenced: false } || _isStopped;

    /// <summary>Why the machine stopped permanently; null while it works.</summary>
    public string? Halted => Loop.Halted;

    /// <summary>Why the machine sends nothing until its disk has space again; null while it works.</summary>
    public string? Silent => Loop.Silent;

    /// <summary>Counts the envelopes that were dropped before the machine saw them.</summary>
    public abstract RejectCounter Rejects { get; }

    /// <summary>Makes the replica faulty on purpose; null if faults are not enabled.</summary>
    protected FaultSwitch? Faults { get; }

    protected HostClock Clock { get; }

    protected ILogger Log => _log;

    /// <summary>The loop around the machine. It makes all decisions, and this class only waits for it.</summary>
    protected abstract MachineLoop Loop { get; }

    /// <summary>Takes an envelope. Never waits, never fails.</summary>
    /// <remarks>A grain may still have one that was verified for the last epoch. That proves nothing here.</remarks>
    public void Deliver(in Envelope envelope) =>
        Loop.Deliver(
            new(
                envelope.Bytes,
                envelope.Origin,
                envelope.TraceParent,
                EnvelopeEncoding.IsOf(envelope.Bytes.Span, _epoch) ? envelope.Verified : null
            )
        );

    /// <summary>Tells the machine that time has passed.</summary>
    public void Tick() => Loop.Tick();

    /// <summary>Makes a timer that calls <see cref="Tick"/>. It is not set yet.</summary>
    public ITimer CreateTimer() => Clock.CreateTimer(static machine => ((MachineHost)machine!).Tick(), this);

    /// <summary>Lets the caller drive the machine, as soon as the claim before has ended.</summary>
    /// <param name="wakeIn">Called by the loop when it needs a <see cref="Tick"/> after this time.</param>
    /// <param name="takenOver">Called by any thread when another claim has taken over.</param>
    public Claim TakeOver(Action<TimeSpan> wakeIn, Action takenOver)
    {
        var claim = new Claim(wakeIn, takenOver);
        Claim? before;
        lock (_gate)
        {
            before = _claim;
            _claim = claim;
            if (_isStopped)
                claim.Fence();
        }

        if (before is { IsFenced: false })
        {
            _log.ClaimTakenOver(Id, GetType().Name);
            before.Fence();
            before.TakenOver();
        }

        _ = Task.Run(() => RunAsync(claim, before)); // handles its own exceptions
        return claim;
    }

    /// <summary>Stops the machine for as long as the process runs. Completes when its loop has stopped.</summary>
    public Task StopAsync()
    {
        lock (_gate)
        {
            _isStopped = true;
            return _claim is { } last ? ReleaseAsync(last) : Task.CompletedTask;
        }
    }

    /// <summary>Completes when a stopped machine has handed all its messages to the network.</summary>
    public async Task WhenSentAsync()
    {
        while (Halted is null && !Loop.Outbound.IsIdle)
            await Task.Delay(1);
    }

    /// <summary>Gives up a claim. Completes when its loop has stopped.</summary>
    public Task ReleaseAsync(Claim claim)
    {
        claim.Fence();
        Tick(); // wakes the loop in case it waits for input
        return claim.Ended;
    }

    public virtual void OnRejected(int origin, RejectReason reason) => Rejects.Count(reason);

    public void OnDropped(DropReason reason) => Rejects.Count(reason);

    public void OnSpaceChanged(string? reason)
    {
        if (reason is null)
            _log.SpaceAvailable(Id, GetType().Name);
        else
            _log.OutOfSpace(Id, GetType().Name, reason);
    }

    public void OnHalted(Exception reason)
    {
        _log.MachineHalted(Id, GetType().Name, reason);
        _observer.OnHalted(reason);
        _halting.Cancel(); // ends a wait for the disk, for queue space or for the end of a fault
        Halting?.Invoke(reason);
    }

    /// <summary>Is called once, when the machine halts.</summary>
    public event Action<Exception>? Halting;

    /// <inheritdoc cref="MachineLoop.Halt"/>
    public void Halt(Exception reason) => Loop.Halt(reason);

    public virtual void OnStepping(in Arrival arrival) => _observer.OnStepping(arrival);

    public void OnStepped(Instant now, in Arrival arrival, ReadOnlySpan<Effect> effects) =>
        _observer.OnStepped(now, arrival, effects);

    public virtual void OnFlushed(Instant began, Instant ended) => _observer.OnFlushed(began, ended);

    public virtual string? OnPerforming(Instant now, in Effect effect) => _observer.OnPerforming(now, effect);

    public void OnSending(Instant now, ReplicaSet to, in Effect effect) => _observer.OnSending(now, to, effect);

    public void OnReplied(Instant now, ReadOnlySpan<Reply> replies, ReplyFate fate) =>
        _observer.OnReplied(now, replies, fate);

    public virtual void OnDrained() => _observer.OnDrained();

    /// <summary>Sets the timer of the activation that drives the machine.</summary>
    protected virtual void WakeAt(Instant at) => _driving?.WakeIn(at.Since(Clock.Now));

    /// <summary>Makes what the loop needs from a silo.</summary>
    protected LoopContext MakeContext(
        ProtocolOptions options,
        IReplicaJournal journal,
        ReplicaKeys keys,
        IEnvelopeVerifier verifier,
        IPeers peers
    ) =>
        new()
        {
            Replica = Id,
            Options = options,
            Clock = Clock,
            Journal = journal,
            Verifier = verifier,
            Outgoing = new OutgoingEnvelopes(keys.Signer, options.Cluster, keys.Sessions, new PeerSink(Id, peers)),
            Faults = Faults,
            Observer = this,
            WakeAt = WakeAt,
        };

    private async Task RunAsync(Claim claim, Claim? before)
    {
        try
        {
            await Task.Yield(); // lets the activation finish before its machine runs
            if (before is not null)
                await ReleaseAsync(before);
            if (claim.IsFenced)
                return;
            _driving = claim;
            Tick(); // the timer of the last activation is gone, so something may be overdue
            await DriveAsync(claim);
        }
        catch (OperationCanceledException) when (Halted is not null)
        {
            // The machine halted during a wait. OnHalted has logged it.
        }
        finally
        {
            claim.End();
        }
    }

    /// <summary>
    /// Runs the loop and waits for whatever it asks for. Ends when the machine halts, or when the claim has ended and
    /// nothing is half done.
    /// </summary>
    private async Task DriveAsync(Claim claim)
    {
        var isFenced = () => claim.IsFenced;
        while (true)
        {
            switch (Loop.Advance(isFenced))
            {
                case WaitReason.Never:
                    return;
                case WaitReason.Flush:
                    await Loop.FlushAsync(_halting.Token);
                    break;
                case WaitReason.Space:
                    await Task.Delay(MachineLoop.RetryFullDiskAfter, _halting.Token);
                    await Loop.FlushAsync(_halting.Token);
                    break;
                case var _ when claim.IsFenced:
                    return;
                case WaitReason.Room:
                    await Loop.Outbound.WhenRoomAsync().WaitAsync(_halting.Token);
                    break;
                case WaitReason.Healing:
                    if (Faults?.Current is { IsPaused: true } fault)
                        await Task.WhenAny(fault.Over, claim.Fenced).WaitAsync(_halting.Token);
                    break;
                case WaitReason.Turn:
                    await Task.Yield(); // gives others the thread
                    break;
                case WaitReason.Input:
                    var verified = Loop.Inbound.WhenVerifiedAsync();
                    if (verified.IsCompleted)
                        await Task.Yield(); // gives others the thread
                    await verified;
                    break;
            }
        }
    }

    /// <summary>The right of one activation to drive the machine.</summary>
    internal sealed class Claim(Action<TimeSpan> wakeIn, Action takenOver)
    {
        // The longest time that a timer is set for. A tick that comes too early does no harm: the loop asks for the
        // next one.
        private static readonly TimeSpan MaxWakeIn = TimeSpan.FromHours(1);

        private readonly TaskCompletionSource _ended = new(TaskCreationOptions.RunContinuationsAsynchronously);
        private readonly TaskCompletionSource _fencing = new(TaskCreationOptions.RunContinuationsAsynchronously);
        private volatile bool _fenced;

        /// <summary>Completes when the loop has stopped under this claim.</summary>
        public Task Ended => _ended.Task;

        /// <summary>True once the claim was given up or taken over.</summary>
        public bool IsFenced => _fenced;

        /// <summary>Completes when the claim was given up or taken over.</summary>
        public Task Fenced => _fencing.Task;

        public void Fence()
        {
            _fenced = true;
            _fencing.TrySetResult();
        }

        public void TakenOver() => takenOver();

        public void End() => _ended.TrySetResult();

        public void WakeIn(TimeSpan delay)
        {
            // Timers count whole milliseconds. If this rounded down, the tick would come too early.
            if (_fenced)
                return;
            if (delay > MaxWakeIn)
                delay = MaxWakeIn;
            wakeIn(
                delay > TimeSpan.Zero ? TimeSpan.FromMilliseconds(Math.Ceiling(delay.TotalMilliseconds)) : TimeSpan.Zero
            );
        }
    }
}
