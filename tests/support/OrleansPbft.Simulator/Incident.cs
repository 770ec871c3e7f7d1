using OrleansPbft.Core;
using OrleansPbft.Simulator.Storage;

namespace OrleansPbft.Simulator;

/// <summary>Something bad that happens to the cluster for a while.</summary>
/// <param name="At">When it begins, from the start of the run.</param>
/// <param name="For">How long it lasts.</param>
internal abstract record Incident(TimeSpan At, TimeSpan For)
{
    protected string When => $"at {At.TotalMilliseconds} ms for {For.TotalMilliseconds} ms";
}

/// <summary>A partition: these replicas reach each other, but nobody else.</summary>
internal sealed record Partition(TimeSpan At, TimeSpan For, ReplicaSet CutOff) : Incident(At, For)
{
    public override string ToString() => $"{CutOff} cut off {When}";
}

/// <summary>A link that loses or delays messages in one direction, either all of them or one kind.</summary>
/// <param name="At">When it begins.</param>
/// <param name="For">How long it lasts.</param>
/// <param name="From">The sender's address.</param>
/// <param name="To">The receiver's address.</param>
/// <param name="Kind">The kind of message that is affected; null for all.</param>
/// <param name="Delay">How much later messages arrive; null if they are lost.</param>
internal sealed record BadLink(TimeSpan At, TimeSpan For, int From, int To, MessageKind? Kind, TimeSpan? Delay)
    : Incident(At, For)
{
    public override string ToString() =>
        $"{(Kind is null ? "all" : Kind)} from {From} to {To} {(Delay is { } late ? $"{late.TotalMilliseconds} ms late" : "lost")} {When}";
}

/// <summary>Replicas crash, lose everything that was not durable, and start again from their disks.</summary>
/// <param name="At">When they crash.</param>
/// <param name="For">How long they are down.</param>
/// <param name="Replicas">The replicas.</param>
internal sealed record Outage(TimeSpan At, TimeSpan For, ReplicaSet Replicas) : Incident(At, For)
{
    public override string ToString() => $"{Replicas} down {When}";
}

/// <summary>The primary of that moment is cut off or goes down.</summary>
/// <param name="At">When it begins.</param>
/// <param name="For">How long it lasts.</param>
/// <param name="GoesDown">True if it goes down; false if it is cut off.</param>
internal sealed record PrimaryLost(TimeSpan At, TimeSpan For, bool GoesDown) : Incident(At, For)
{
    /// <summary>
    /// True if connections to the primary are refused, as when a process is killed or a firewall rejects them.
    /// </summary>
    public bool IsNoticed { get; init; }

    /// <summary>How long before its failure the primary resigns; null if it does not resign.</summary>
    public TimeSpan? Notice { get; init; }

    public override string ToString() =>
        $"the primary {(Notice is { } notice ? $"resigns, and {notice.TotalMilliseconds} ms later " : "")}"
        + $"{(GoesDown ? "down" : "cut off")}{(IsNoticed ? ", refusing," : "")} {When}";
}

/// <summary>The processes of some replicas are suspended, as on a machine that sleeps. Messages to them wait.</summary>
/// <param name="At">When it begins.</param>
/// <param name="For">How long it lasts.</param>
/// <param name="Replicas">The replicas.</param>
internal sealed record Pause(TimeSpan At, TimeSpan For, ReplicaSet Replicas) : Incident(At, For)
{
    public override string ToString() => $"{Replicas} stand still {When}";
}

/// <summary>Somebody sets a replica's wall clock wrong, and later right again.</summary>
/// <param name="At">When it begins.</param>
/// <param name="For">How long the clock is wrong.</param>
/// <param name="Replica">The replica.</param>
/// <param name="By">How far the clock is set forward; negative for back.</param>
internal sealed record ClockSet(TimeSpan At, TimeSpan For, ReplicaId Replica, TimeSpan By) : Incident(At, For)
{
    public override string ToString() => $"the clock of {Replica} set by {By.TotalSeconds} s {When}";
}

/// <summary>
/// A machine loses power while its disk is working, and maybe others with it. Each starts again from what is then on
/// its disk.
/// </summary>
/// <param name="At">When the operations of its disk start to count.</param>
/// <param name="For">How long the machines are down.</param>
/// <param name="Trigger">The replica whose disk operations are counted.</param>
/// <param name="With">The replicas that lose power at the same moment.</param>
/// <param name="Operation">
/// The operation at which it happens, from 0. Writes, flushes, changes of file names and flushes of names all count.
/// </param>
/// <param name="IsAfter">True if it happens right after that operation; false if right before it.</param>
/// <param name="Outcome">What becomes of data that was not flushed.</param>
/// <param name="Again">At which operation of the restart the trigger's disk crashes again; null if it does not.</param>
/// <param name="IsNewStart">True if this is the crash during the restart.</param>
internal sealed record PowerLost(
    TimeSpan At,
    TimeSpan For,
    ReplicaId Trigger,
    ReplicaSet With,
    long Operation,
    bool IsAfter,
    CrashOutcome Outcome,
    long? Again = null,
    bool IsNewStart = false
) : Incident(At, For)
{
    public override string ToString() =>
        $"{With.With(Trigger)} without power {(IsAfter ? "after" : "before")} operation {Operation} of {Trigger}'s disk, {Outcome}, "
        + $"{(Again is { } again ? $"and at operation {again} of its new start, " : "")}{When}";
}

/// <summary>Rows on the disk of a running replica are damaged. The replica still counts as correct.</summary>
/// <param name="At">When the damage happens.</param>
/// <param name="For">How long the replica is down afterwards; zero if it keeps running.</param>
/// <param name="Replica">
/// The replica. A run damages only one replica, so that other correct replicas still have each row.
/// </param>
/// <param name="PerMille">The share of damaged rows, in thousandths.</param>
internal sealed record RowsSpoiled(TimeSpan At, TimeSpan For, ReplicaId Replica, int PerMille) : Incident(At, For)
{
    public override string ToString() =>
        $"{PerMille}‰ of the rows of {Replica} spoiled{(For > TimeSpan.Zero ? ", and then down" : "")} {When}";
}

/// <summary>The next replica that reports a transfer or a repair as done crashes right after that.</summary>
/// <param name="At">The earliest time at which a report triggers the crash.</param>
/// <param name="For">How long the replicas are down.</param>
/// <param name="With">The replicas that crash at the same moment.</param>
internal sealed record CrashAfterReport(TimeSpan At, TimeSpan For, ReplicaSet With) : Incident(At, For)
{
    public override string ToString() => $"the next replica that reports a fetched state down, with {With}, {When}";
}
