using OrleansPbft.Core;

namespace OrleansPbft.Node;

/// <summary>
/// Sees what a replica's loop does, and changes nothing. Instruments, logs and recorders do this in a silo, and
/// checkers in a simulation.
/// </summary>
/// <remarks>Methods are called on the node's thread, unless they say otherwise.</remarks>
internal interface ILoopObserver
{
    /// <summary>An envelope was verified.</summary>
    /// <param name="origin">Who handed it on.</param>
    /// <param name="inputs">What it says.</param>
    void OnVerified(int origin, IReadOnlyList<Input> inputs) { }

    /// <summary>An envelope was refused when it was verified.</summary>
    void OnRejected(int origin, RejectReason reason) { }

    /// <summary>An envelope was dropped before it was verified. Called by any thread.</summary>
    void OnDropped(DropReason reason) { }

    /// <summary>The machine is about to be stepped with this.</summary>
    void OnStepping(in Arrival arrival) { }

    /// <summary>A step is over.</summary>
    /// <param name="now">The time that the machine was told.</param>
    /// <param name="arrival">What it was stepped with; default for its start, and for the leader.</param>
    /// <param name="effects">What the machine wants done. Nothing of it is performed yet.</param>
    void OnStepped(Instant now, in Arrival arrival, ReadOnlySpan<Effect> effects) { }

    /// <summary>Everything that was appended is durable now.</summary>
    void OnFlushed(Instant began, Instant ended) { }

    /// <summary>An effect is about to be performed.</summary>
    /// <returns>The trace context to send along with it; null for none.</returns>
    string? OnPerforming(Instant now, in Effect effect) => null;

    /// <summary>
    /// A message, or an envelope of another sender, is about to be sent to replicas.
    /// </summary>
    void OnSending(Instant now, ReplicaSet to, in Effect effect) { }

    /// <summary>Replies to requests are about to be sent.</summary>
    void OnReplying(ReadOnlySpan<Reply> replies) { }

    /// <summary>
    /// The replies were sent, or a fault altered or withheld them.
    /// </summary>
    /// <param name="now">When that began.</param>
    /// <param name="replies">The replies that a correct replica would have sent.</param>
    /// <param name="fate">What became of them.</param>
    void OnReplied(Instant now, ReadOnlySpan<Reply> replies, ReplyFate fate) { }

    /// <summary>All effects of an iteration are performed. Its messages leave next.</summary>
    void OnPerformed() { }

    /// <summary>An iteration is over, and its messages have left.</summary>
    void OnIterated(in IterationCost cost) { }

    /// <summary>A fault was injected, or has ended if <paramref name="fault"/> is null. Called by any thread.</summary>
    void OnFaultSet(string? fault) { }

    /// <summary>The disk is full, and the machine says nothing until there is room. Or there is room again.</summary>
    /// <param name="reason">What the journal says; null if there is room again.</param>
    void OnSpaceChanged(string? reason) { }

    /// <summary>The machine stopped for good. Called once, by any thread.</summary>
    void OnHalted(Exception reason);
}

/// <summary>Why an envelope was dropped before it was verified.</summary>
internal enum DropReason : byte
{
    /// <summary>Too much from the same origin is waiting already.</summary>
    NoRoom = 0,

    /// <summary>Its origin was disconnected for something that it had sent before.</summary>
    Forgotten,

    /// <summary>Its origin may not hand on anything here.</summary>
    UnknownOrigin,

    /// <summary>This replica has stopped for good.</summary>
    Halted,

    /// <summary>This replica is made to look crashed.</summary>
    Crashed,
}

/// <summary>What became of the replies that a correct replica would have sent.</summary>
internal enum ReplyFate
{
    /// <summary>They left unchanged.</summary>
    Sent,

    /// <summary>An injected fault sent something else in their place.</summary>
    Altered,

    /// <summary>An injected fault held them back.</summary>
    Withheld,
}
