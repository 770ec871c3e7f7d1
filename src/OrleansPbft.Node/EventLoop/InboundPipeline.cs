using System.Threading.Channels;
using OrleansPbft.Core;
using OrleansPbft.Security;

namespace OrleansPbft.Node;

/// <summary>
/// Turns received bytes into authenticated inputs, outside the grain's turns. What one origin sent stays in order.
/// </summary>
/// <remarks>
/// Every origin has its own lane, bounded in messages and bytes, and the lanes take turns. So a sender that floods
/// pushes out nobody but itself. A peer's lane is verified no faster than a correct peer can have something to say, and
/// clients share theirs evenly. The primary is the exception: its proposals are signed, and cost more to verify than
/// everything that the others say of them. The verified inputs that wait for the machine are bounded too. When there is
/// no more room for them, nothing more is verified, the lanes fill, and what does not fit is dropped and counted. Lost
/// messages are sent again, so nothing here makes a sender wait.
/// </remarks>
internal sealed class InboundPipeline : IThreadPoolWorkItem
{
    // How many envelopes are verified before others get the thread.
    private const int Quantum = 32;

    // How many verified inputs may wait for the machine, and how many bytes of them.
    private const int MaxVerified = 4096;
    private const int MaxVerifiedBytes = 32 << 20;

    // How long to wait if everything that waits is from peers that have had their share.
    private static readonly TimeSpan HoldUp = TimeSpan.FromMilliseconds(5);

    private readonly LoopContext _context;
    private readonly Action<Exception> _onBroken;
    private readonly Lock _gate = new(); // guards what is marked "gate"
    private readonly Lane[] _lanes; // gate
    private readonly Channel<Arrival> _verified = Channel.CreateUnbounded<Arrival>(new() { SingleReader = true });
    private readonly ITimer _later;
    private long _total; // gate; units verified so far, from all lanes
    private int _waiting; // gate; envelopes in all lanes
    private int _turn; // gate
    private bool _scheduled; // gate
    private int _backlog; // how many verified inputs the machine has not taken yet
    private long _backlogBytes;
    private readonly List<Input> _inputs = []; // of the envelope that is being verified
    private PeerLane? _verifiedOf; // only for the thread that runs Execute: the lane of the last envelope,
    private bool _isOfPrimary; // whether that is the primary's,
    private int _surcharge; // and its cost beyond one unit
    private volatile int _primary = -1;

    /// <summary>Makes the lanes.</summary>
    /// <param name="lanes">One for each origin, with its bounds.</param>
    /// <param name="context">What the loop gets from its host.</param>
    /// <param name="onBroken">
    /// Called when this pipeline's own code failed. The pipeline then verifies nothing more.
    /// </param>
    public InboundPipeline(ReadOnlySpan<LaneBounds> lanes, LoopContext context, Action<Exception> onBroken)
    {
        _context = context;
        _onBroken = onBroken;
        _lanes = new Lane[lanes.Length];
        for (var i = 0; i < lanes.Length; i++)
            _lanes[i] = MakeLane(lanes[i]);
        _later = context.Clock.CreateTimer(static pipeline => ((InboundPipeline)pipeline!).Taken(0), this);
    }

    /// <summary>
    /// The lane of the primary, which does not pay for what its envelopes cost. Below 0 if there is none.
    /// </summary>
    public int Primary
    {
        set => _primary = value;
    }

    /// <summary>How many envelopes wait to be verified.</summary>
    public int Waiting => Volatile.Read(ref _waiting);

    /// <summary>How many verified inputs wait for the machine.</summary>
    public int Backlog => Volatile.Read(ref _backlog);

    private bool MayVerify => Backlog < MaxVerified && Volatile.Read(ref _backlogBytes) < MaxVerifiedBytes;

    /// <summary>Puts an envelope into the lane of its origin. If there is no room, it is dropped and counted.</summary>
    public bool TryEnqueue(int lane, in IncomingEnvelope envelope)
    {
        if ((uint)lane >= (uint)_lanes.Length)
        {
            _context.Observer.OnDropped(DropReason.UnknownOrigin);
            return false;
        }

        var wake = false;
        lock (_gate)
        {
            if (!_lanes[lane].TryAdd(envelope))
            {
                _context.Observer.OnDropped(DropReason.NoRoom);
                return false;
            }

            _waiting++;
            // A timer will continue with this lane.
            if (_lanes[lane] is PeerLane { IsHeld: true, Count: > 1 })
                return true;
            if (!_scheduled && MayVerify)
                wake = _scheduled = true;
        }

        if (wake)
            _context.Run(this);
        return true;
    }

    /// <summary>
    /// Hands the machine an envelope that is verified already. Returns false if it is not, or if the machine is so far
    /// behind that it must wait in a lane.
    /// </summary>
    public bool TryPost(in IncomingEnvelope envelope)
    {
        if (envelope.Verified is not { } message || Waiting > 0 || !MayVerify)
            return false;
        Post(
            new(
                message.AsInput(),
                null,
                envelope.TraceParent,
                _context.Clock.Now,
                envelope.Origin,
                envelope.Bytes.Length
            )
        );
        return true;
    }

    /// <summary>
    /// Returns true when a lane is less than half full. Otherwise, whoever can slow down its sender should do so.
    /// </summary>
    public bool HasRoom(int lane)
    {
        lock (_gate)
            return _lanes[lane].IsBelowHalf;
    }

    /// <summary>Drops everything that waits in a lane.</summary>
    public void Forget(int lane)
    {
        lock (_gate)
        {
            for (; _lanes[lane].TryTake(out _); _waiting--)
                _context.Observer.OnDropped(DropReason.Forgotten);
        }
    }

    /// <summary>Adds something that the host itself says, after everything that was verified before.</summary>
    public void Post(in Arrival arrival)
    {
        Interlocked.Increment(ref _backlog);
        Interlocked.Add(ref _backlogBytes, arrival.Bytes);
        _verified.Writer.TryWrite(arrival); // unbounded and never completed: always true
        _context.OnPosted();
    }

    /// <summary>Waits until something was verified.</summary>
    public ValueTask<bool> WhenVerifiedAsync() => _verified.Reader.WaitToReadAsync();

    /// <summary>
    /// Takes the next verified input. Only one caller at a time may do this, and must report with <see cref="Taken"/>
    /// how many it took.
    /// </summary>
    public bool TryTake(out Arrival arrival)
    {
        if (!_verified.Reader.TryRead(out arrival))
            return false;
        Interlocked.Add(ref _backlogBytes, -arrival.Bytes);
        return true;
    }

    /// <summary>Notes that the machine took verified inputs, so that there is room for more.</summary>
    public void Taken(int count)
    {
        Interlocked.Add(ref _backlog, -count);
        if (!MayVerify)
            return;
        lock (_gate)
        {
            if (_scheduled || _waiting == 0)
                return;
            _scheduled = true;
        }

        _context.Run(this);
    }

    private Lane MakeLane(LaneBounds bounds) =>
        bounds.Origin switch
        {
            LaneOrigin.Peer => new PeerLane(
                bounds,
                _context.Options.Cluster,
                bounds.Main is { } main ? (PeerLane)_lanes[main] : null
            ),
            LaneOrigin.Clients => new ClientLane(bounds, _context.Verifier.Limits),
            _ => new(bounds),
        };

    void IThreadPoolWorkItem.Execute()
    {
        try
        {
            for (var i = 0; i < Quantum; i++)
            {
                if (!TryDequeue(out var envelope))
                    return;
                var verified = SignatureVerifier.DoneByThisThread;
                Verify(envelope);
                if (_verifiedOf is not null)
                    _surcharge = PeerLane.SurchargeOf(
                        envelope.Bytes.Length,
                        (int)(SignatureVerifier.DoneByThisThread - verified),
                        _inputs,
                        _isOfPrimary
                    );
            }

            _context.Run(this);
        }
        catch (Exception failure)
        {
            _onBroken(failure); // verifying never throws; if it does, this replica stops, not the process
        }
    }

    private bool TryDequeue(out IncomingEnvelope envelope)
    {
        lock (_gate)
        {
            if (_verifiedOf is not null)
            {
                _verifiedOf.OnVerified(_surcharge, isFree: _isOfPrimary);
                _total += _surcharge; // the primary's too: it may be the only other peer that speaks
                (_verifiedOf, _surcharge) = (null, 0);
            }

            if (_waiting > 0 && MayVerify)
            {
                if (TryTakeTurn(out envelope))
                {
                    _waiting--;
                    _total++;
                    return true;
                }

                // Everything that waits is from peers that have had their share.
                _later.Change(HoldUp, Timeout.InfiniteTimeSpan);
            }

            _scheduled = false;
            envelope = default;
            return false;
        }
    }

    /// <summary>
    /// Takes the next envelope of the next lane that has one and may be verified. The caller holds the gate.
    /// </summary>
    private bool TryTakeTurn(out IncomingEnvelope envelope)
    {
        var now = _context.Clock.Now;
        for (var i = 0; i < _lanes.Length; i++)
        {
            var index = _turn;
            var lane = _lanes[index];
            _turn = index + 1 == _lanes.Length ? 0 : index + 1;
            if (lane.Count == 0 || (lane is PeerLane held && !held.MayVerify(now, _total)))
                continue;
            (lane as PeerLane)?.OnVerified(1);
            (_verifiedOf, _isOfPrimary) = (lane as PeerLane, index == _primary);
            return lane.TryTake(out envelope);
        }

        envelope = default;
        return false;
    }

    private void Verify(in IncomingEnvelope envelope)
    {
        _inputs.Clear();
        var reason = RejectReason.None;
        if (envelope.Verified is { } message)
            _inputs.Add(message.AsInput());
        else if (EnvelopeEncoding.IsRepeated(envelope.Bytes.Span, envelope.Origin, _context.Replica))
            reason = RejectReason.Repeated;
        else
            reason = _context.Verifier.TryVerify(envelope.Bytes, _inputs);
        if (reason == RejectReason.None)
        {
            var now = _context.Clock.Now;
            _context.Observer.OnVerified(envelope.Origin, _inputs);
            foreach (var input in _inputs)
                Post(
                    new(input, null, envelope.TraceParent, now, envelope.Origin, envelope.Bytes.Length / _inputs.Count)
                );
            return;
        }

        _context.Observer.OnRejected(envelope.Origin, reason);
    }
}
