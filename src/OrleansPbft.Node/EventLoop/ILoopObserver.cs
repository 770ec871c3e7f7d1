namespace OrleansPbft.Node;

/// <summary>
/// Observes a replica's loop without influencing the protocol. A silo uses observers for metrics, logs and traces, and
/// a simulation uses them to check invariants.
/// </summary>
/// <remarks>Methods are called on the loop's thread, unless they say otherwise.</remarks>
internal interface ILoopObserver
{
    /// <summary>An envelope was verified.</summary>
    /// <param name="origin">
    /// The index of the replica that delivered the envelope, or <see cref="IncomingEnvelope.FromClients"/>.
    /// </param>
    void OnVerified(int origin, IReadOnlyList<Input> inputs) { }

    /// <summary>An envelope failed verification.</summary>
    void OnRejected(int origin, RejectReason reason) { }

    /// <summary>An envelope was dropped before it was verified. Called by any thread.</summary>
    void OnDropped(DropReason reason) { }

    /// <summary>An endorsement has come after the verdict, and was dropped without being verified.</summary>
    void OnLate(in Arrival arrival) { }

    /// <summary>The replica is about to process this input.</summary>
    void OnStepping(in Arrival arrival) { }

    /// <summary>The replica or its leader has finished a step.</summary>
    /// <param name="now">The time that was passed to the step.</param>
    /// <param name="arrival">The step's input; default for the replica's start, and for a step of the leader.</param>
    /// <param name="effects">The step's effects, none of which has been performed yet.</param>
    void OnStepped(Instant now, in Arrival arrival, ReadOnlySpan<Effect> effects) { }

    /// <summary>All records that were appended to the journal are now durable.</summary>
    void OnFlushed(Instant began, Instant ended) { }

    /// <summary>An effect is about to be performed.</summary>
    /// <returns>The trace context to send along with it; default for none.</returns>
    ActivityContext OnPerforming(Instant now, in Effect effect) => default;

    /// <summary>A message, or an envelope of another sender, is about to be sent to replicas.</summary>
    void OnSending(Instant now, ReplicaSet to, in Effect effect) { }

    /// <summary>Replies to requests are about to be sent.</summary>
    void OnReplying(ReadOnlySpan<Reply> replies) { }

    /// <summary>The replies were sent, or a fault altered or withheld them.</summary>
    /// <param name="now">When the sending began.</param>
    /// <param name="replies">The replies that a correct replica would have sent.</param>
    /// <param name="fate">Whether the replies were sent, altered or withheld.</param>
    void OnReplied(Instant now, ReadOnlySpan<Reply> replies, ReplyFate fate) { }

    /// <summary>All effects of an iteration are performed. Its messages leave next.</summary>
    void OnPerformed() { }

    /// <summary>An iteration is over, and its messages have left.</summary>
    void OnIterated(in IterationCost cost) { }

    /// <summary>A fault was injected, or has ended if <paramref name="fault"/> is null. Called by any thread.</summary>
    void OnFaultSet(string? fault) { }

    /// <summary>The disk has become full, or has space again. The replica sends nothing while the disk is full.</summary>
    /// <param name="reason">The journal's error message; null if there is space again.</param>
    void OnSpaceChanged(string? reason) { }

    /// <summary>The replica has halted permanently. Called once, by any thread.</summary>
    void OnHalted(Exception reason);
}

/// <summary>Why an envelope was dropped before it was verified.</summary>
internal enum DropReason : byte
{
    /// <summary>Too much from the same origin is waiting already.</summary>
    NoRoom = 0,

    /// <summary>The envelope's origin was disconnected because of an earlier message.</summary>
    Forgotten,

    /// <summary>The envelope's origin is neither a client nor a replica of this cluster.</summary>
    UnknownOrigin,

    /// <summary>This replica has stopped permanently.</summary>
    Halted,

    /// <summary>This replica simulates a crash, as an injected fault.</summary>
    Crashed,
}

/// <summary>What an injected fault did to the replies that a correct replica would have sent.</summary>
internal enum ReplyFate
{
    /// <summary>The replies were sent unchanged.</summary>
    Sent,

    /// <summary>An injected fault altered the replies.</summary>
    Altered,

    /// <summary>An injected fault suppressed the replies.</summary>
    Withheld,
}
