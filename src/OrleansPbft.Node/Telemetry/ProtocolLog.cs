namespace OrleansPbft.Node;

/// <summary>The log messages of the protocol. Their numbers are in the 2000s.</summary>
internal static partial class ProtocolLog
{
    /// <summary>Logs an event if its kind has a log message.</summary>
    public static void Write(this ILogger log, ReplicaId replica, in ProtocolEvent what)
    {
        switch (what.Kind)
        {
            case ProtocolEventKind.CheckpointStable:
                log.CheckpointStable(replica, what.Sequence, what.Digest);
                break;
            case ProtocolEventKind.TransferStarted:
                log.TransferStarted(replica, what.Sequence);
                break;
            case ProtocolEventKind.TransferCompleted:
                log.TransferCompleted(replica, what.Sequence, what.FetchedBytes);
                break;
            case ProtocolEventKind.StateDamaged:
                log.StateDamaged(replica, what.Sequence, what.Detail);
                break;
            case ProtocolEventKind.StateRepaired:
                log.StateRepaired(replica, what.Sequence, what.FetchedChunks);
                break;
            case ProtocolEventKind.DonorDropped:
                log.DonorDropped(replica, what.About, what.Sequence);
                break;
            case ProtocolEventKind.Suspected:
                log.LogViewChange(
                    new(2008, nameof(ProtocolEventKind.Suspected)),
                    LevelOf(what.SuspicionCause),
                    "{Replica} suspects {View}, whose primary is {Primary}: {Cause}",
                    [replica, what.View, what.About, what.SuspicionCause]
                );
                break;
            case ProtocolEventKind.ViewGivenUp:
                log.LogViewChange(
                    new(2021, nameof(ProtocolEventKind.ViewGivenUp)),
                    LogLevel.Information,
                    "{Replica} has given up {View}, and leaves it once a quorum has",
                    [replica, what.View]
                );
                break;
            case ProtocolEventKind.ViewChangeStarted:
                log.LogViewChange(
                    new(2009, nameof(ProtocolEventKind.ViewChangeStarted)),
                    LogLevel.Information,
                    "{Replica} changes to {View}",
                    [replica, what.View]
                );
                break;
            case ProtocolEventKind.ViewEntered:
                log.LogViewChange(
                    new(2010, nameof(ProtocolEventKind.ViewEntered)),
                    LogLevel.Information,
                    "{Replica} is in {View}, whose primary is {Primary}. It starts after {Start}. Batches proposed again: {Reproposals}",
                    [replica, what.View, what.About, what.Sequence, what.Reproposals]
                );
                break;
            case ProtocolEventKind.StatesDiffer:
                log.StatesDiffer(replica, what.Sequence);
                break;
            case ProtocolEventKind.DifferenceFound:
                log.DifferenceFound(replica, what.Sequence, what.Detail);
                break;
            case ProtocolEventKind.StateDiverged:
                log.StateDiverged(replica, what.Sequence, what.Digest);
                break;
        }
    }

    [LoggerMessage(
        2002,
        LogLevel.Critical,
        "{Replica} has state {Digest} at {Sequence}, but a quorum certified another. It neither votes nor replies until it is repaired. "
            + "If it has a journal, it has kept a copy in a subdirectory diverged-first or diverged-last"
    )]
    private static partial void StateDiverged(
        this ILogger log,
        ReplicaId replica,
        SequenceNumber sequence,
        Digest digest
    );

    [LoggerMessage(
        2018,
        LogLevel.Critical,
        "{Replica} sees that more than f replicas have different states at {Sequence}, and stops serving. Run 'pbft doctor'"
    )]
    private static partial void StatesDiffer(this ILogger log, ReplicaId replica, SequenceNumber sequence);

    [LoggerMessage(
        2019,
        LogLevel.Error,
        "{Replica} had other values at {Sequence} than the others, probably in {Names}. Check this machine's memory and disk"
    )]
    private static partial void DifferenceFound(
        this ILogger log,
        ReplicaId replica,
        SequenceNumber sequence,
        string? names
    );

    /// <summary>Logs a grain call that the replicas did not all compute alike.</summary>
    /// <param name="suppressed">Says how many such problems were left out since the last entry.</param>
    public static void Write(
        this ILogger log,
        ReplicaId replica,
        in ProtocolEvent what,
        CallProblemDocument problem,
        string suppressed
    )
    {
        switch (what.Kind)
        {
            case ProtocolEventKind.NotAgreed:
                log.NotAgreed(replica, problem.Call, what.Sequence, suppressed);
                break;
            case ProtocolEventKind.NotFinished:
                log.NotFinished(replica, problem.Call, what.Sequence, suppressed);
                break;
            case ProtocolEventKind.OutcomesDiffer:
                log.OutcomesDiffer(replica, problem.Call, what.Sequence, problem.Cause);
                break;
            case ProtocolEventKind.Outvoted:
                log.Outvoted(replica, problem.Call, what.Sequence, problem.Cause, suppressed);
                break;
            case ProtocolEventKind.CallAbandoned:
                log.CallAbandoned(replica, problem.Call, problem.Cause, suppressed);
                break;
        }
    }

    [LoggerMessage(
        2080,
        LogLevel.Warning,
        "{Replica} sees no agreement on {Call} at {Sequence}, so the call failed without effect.{Suppressed}"
    )]
    private static partial void NotAgreed(
        this ILogger log,
        ReplicaId replica,
        string call,
        SequenceNumber sequence,
        string suppressed
    );

    [LoggerMessage(
        2084,
        LogLevel.Warning,
        "{Replica} sees that too few replicas could finish {Call} at {Sequence}, so the call failed without effect.{Suppressed}"
    )]
    private static partial void NotFinished(
        this ILogger log,
        ReplicaId replica,
        string call,
        SequenceNumber sequence,
        string suppressed
    );

    [LoggerMessage(2081, LogLevel.Warning, "{Replica} compared the outcomes of {Call} at {Sequence}: {Cause}")]
    private static partial void OutcomesDiffer(
        this ILogger log,
        ReplicaId replica,
        string call,
        SequenceNumber sequence,
        string? cause
    );

    [LoggerMessage(
        2082,
        LogLevel.Warning,
        "{Replica} was outvoted on {Call} at {Sequence}, and applied the agreed outcome: {Cause}.{Suppressed}"
    )]
    private static partial void Outvoted(
        this ILogger log,
        ReplicaId replica,
        string call,
        SequenceNumber sequence,
        string? cause,
        string suppressed
    );

    [LoggerMessage(2083, LogLevel.Warning, "{Replica} could not finish {Call}: {Cause}{Suppressed}")]
    private static partial void CallAbandoned(
        this ILogger log,
        ReplicaId replica,
        string call,
        string? cause,
        string suppressed
    );

    [LoggerMessage(2003, LogLevel.Information, "{Replica} fetches the state at {Sequence} from its peers")]
    private static partial void TransferStarted(this ILogger log, ReplicaId replica, SequenceNumber sequence);

    [LoggerMessage(2005, LogLevel.Debug, "{Replica} has stable checkpoint {Sequence} with digest {Digest}")]
    private static partial void CheckpointStable(
        this ILogger log,
        ReplicaId replica,
        SequenceNumber sequence,
        Digest digest
    );

    [LoggerMessage(2006, LogLevel.Information, "{Replica} has fetched the state at {Sequence}, {Bytes} bytes")]
    private static partial void TransferCompleted(
        this ILogger log,
        ReplicaId replica,
        SequenceNumber sequence,
        long bytes
    );

    [LoggerMessage(
        2023,
        LogLevel.Error,
        "{Replica} has found damage to its state. It verifies all ranges at {Sequence}, and fetches what it lacks. Check this machine's disk and memory. {Cause}"
    )]
    private static partial void StateDamaged(
        this ILogger log,
        ReplicaId replica,
        SequenceNumber sequence,
        string? cause
    );

    [LoggerMessage(
        2024,
        LogLevel.Warning,
        "{Replica} has repaired its state at {Sequence}, with {Chunks} chunks from the others"
    )]
    private static partial void StateRepaired(
        this ILogger log,
        ReplicaId replica,
        SequenceNumber sequence,
        long chunks
    );

    [LoggerMessage(2007, LogLevel.Debug, "{Replica} no longer asks {Donor} for the state at {Sequence}")]
    private static partial void DonorDropped(
        this ILogger log,
        ReplicaId replica,
        ReplicaId donor,
        SequenceNumber sequence
    );

    /// <summary>Logs a replica's view and last sequence number after it has read its journal.</summary>
    public static void Began(
        this ILogger log,
        ReplicaId replica,
        View view,
        ReplicaId primary,
        SequenceNumber sequence
    ) =>
        log.LogViewChange(
            new(2020, nameof(Began)),
            view == default && sequence == default ? LogLevel.Debug : LogLevel.Information, // Debug at a first start
            "{Replica} begins in {View}, whose primary is {Primary}, after {Sequence}",
            replica,
            view,
            primary,
            sequence
        );

    /// <summary>Logs that a view has begun as planned, because the last primary's term was over.</summary>
    public static void Rotated(this ILogger log, ReplicaId replica, View view, ReplicaId primary) =>
        log.LogViewChange(
            new(2022, nameof(Rotated)),
            LogLevel.Debug,
            "{Replica} is in {View} after the planned rotation to {Primary}",
            replica,
            view,
            primary
        );

    // These causes are normal whenever the primary starts or stops. The silo logs a separate warning if the primary
    // stays away.
    private static LogLevel LevelOf(SuspicionCause cause) =>
        cause
            is SuspicionCause.TermEnded
                or SuspicionCause.PrimaryResigned
                or SuspicionCause.PrimaryGone
                or SuspicionCause.PrimarySilent
            ? LogLevel.Information
            : LogLevel.Warning;

    /// <summary>
    /// Logs without the source generator, whose code has 25 methods for each message. JIT-compiling those methods would
    /// take 40 % of a process's first view change. This method is already compiled by then, because <see cref="Began"/>
    /// uses it.
    /// </summary>
#pragma warning disable CA1848, CA2254 // Generated messages are what this avoids. The callers' templates are constant, and they log only a few times in a view.
    private static void LogViewChange(
        this ILogger log,
        EventId id,
        LogLevel level,
        string template,
        params object[] values
    ) => log.Log(level, id, template, values);
#pragma warning restore CA1848, CA2254
}
