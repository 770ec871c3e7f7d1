namespace OrleansPbft.Core;

/// <summary>
/// The time limits on the application's code, and all limits that depend on them. None of them can change a result, so
/// replicas need not agree on them. The time-outs of views are options of the cluster.
/// </summary>
internal static class TimeLimits
{
    // Jobs, which run the application's code.

    /// <summary>A job begins no further read after this time, because batches wait for the job's end.</summary>
    public static readonly TimeSpan ReadSlice = TimeSpan.FromMilliseconds(1);

    /// <summary>A trial skips the rest of its draft after this time, so that other clients get their turn.</summary>
    public static readonly TimeSpan TrialSlice = TimeSpan.FromSeconds(1);

    /// <summary>A read of many calls ends after one to two turns, before its client would have it ordered.</summary>
    public static readonly TimeSpan Turn = TrialSlice / 4;

    /// <summary>A single call of this duration is long. Shorter delays also come from the collector and the kernel.</summary>
    public static readonly TimeSpan LongCall = TimeSpan.FromMilliseconds(40);

    /// <summary>A read is abandoned once a batch has waited for it this long.</summary>
    public static readonly TimeSpan BatchBehindRead = TrialSlice;

    // The watchdog.

    /// <summary>The watchdog's resolution. A pause of the whole process counts as one tick.</summary>
    public static readonly TimeSpan WatchdogTick = TimeSpan.FromMilliseconds(250);

    /// <summary>A call or a read is abandoned after this time, and then ends at the next row that it reads.</summary>
    public static readonly TimeSpan Call = TimeSpan.FromSeconds(10);

    /// <summary>A call that still runs this long after <see cref="Call"/> hangs.</summary>
    public static readonly TimeSpan HangGrace = TimeSpan.FromSeconds(2);

    /// <summary>The longest time for which a job occupies a replica, unless the process or its disk stalls.</summary>
    public static readonly TimeSpan LongestJob = TrialSlice + Call + HangGrace + WatchdogTick;

    /// <summary>
    /// How much older than the allowed clock skew a proposal with outcomes may be. A replica may have to finish an
    /// earlier job before its trial.
    /// </summary>
    public static readonly TimeSpan Endorsement = TimeSpan.FromSeconds(30);

    /// <summary>How long requests may wait while nothing is executed, before a replica reports a stall.</summary>
    public static readonly TimeSpan Stall = TimeSpan.FromSeconds(15);

    // Shares of a replica's time.

    /// <summary>How much of a replica's time an idle client or peer may use at once for its requests.</summary>
    public static readonly TimeSpan RequestBurst = TimeSpan.FromMilliseconds(100);

    /// <summary>A busy client asks again within this time after an answer.</summary>
    public static readonly TimeSpan ThinkTime = TimeSpan.FromMilliseconds(10);

    /// <summary>How much of a replica's time an idle peer may use at once for its other messages.</summary>
    public static readonly TimeSpan MessageBurst = TimeSpan.FromMilliseconds(500);

    /// <summary>The longest wait for a client after its last charge, unless the work itself took longer.</summary>
    public static readonly TimeSpan ClientThrottle = TimeSpan.FromSeconds(5);

    /// <summary>The longest wait that one charge causes for a peer, unless the work itself took longer.</summary>
    public static readonly TimeSpan PeerThrottle = 2 * ClientThrottle;

    /// <summary>
    /// A peer's waits for several charges add up to at most this multiple of the longest single wait. They must add up,
    /// or a peer could submit many costly requests before the first is charged, and wait only once for all of them.
    /// </summary>
    public const int MaxThrottles = 4;

    /// <summary>
    /// The longest time for which a silent client still counts as active. A busy client that falls silent may only be
    /// waiting for other replicas that an attacker keeps busy.
    /// </summary>
    public static readonly TimeSpan ClientActivity = 3 * TrialSlice;

    // Polls for scheduled work.

    /// <summary>How much longer each silo stands by than the silo before it.</summary>
    public static readonly TimeSpan PollStagger = TimeSpan.FromMilliseconds(500);

    /// <summary>
    /// The extra wait for a poll that is under way. It is limited, because a faulty primary may never order that poll.
    /// </summary>
    public static readonly TimeSpan PollPatience = 3 * TrialSlice;

    // Connections.

    /// <summary>A connection on which nothing has arrived for this long is dead. A silo sends something every second or two.</summary>
    public static readonly TimeSpan Silence = TimeSpan.FromSeconds(5);

    // Callers. Each waits longer than the one that it calls, so that the innermost error reaches the user.

    /// <summary>How long a client waits for a change before it asks again. A replica keeps the read twice as long.</summary>
    public static readonly TimeSpan LongPoll = TimeSpan.FromSeconds(10);

    /// <summary>The default time-out of a call: in the client library, in a silo's own clients and in the console.</summary>
    public static readonly TimeSpan Client = TimeSpan.FromSeconds(20);

    /// <summary>How long the console waits for a silo that makes a call on its behalf.</summary>
    public static readonly TimeSpan CallThroughSilo = Client + TimeSpan.FromSeconds(5);

    // TimeLimitsTests asserts the relations to the defaults of the cluster's options and of Orleans.
    static TimeLimits()
    {
        Invariant.RequireAbove(BatchBehindRead, ReadSlice + WatchdogTick, "one pause abandons no quick read");
        Invariant.RequireAbove(BatchBehindRead, 2 * Turn, "a read of short calls ends before it is abandoned");
        Invariant.RequireAbove(Turn, LongCall, "a turn has room for several short calls");
        Invariant.RequireAbove(RequestBurst, LongCall, "one short call throttles no client");
        Invariant.RequireAbove(HangGrace, 2 * WatchdogTick, "one pause does not make a slow call hang");
        Invariant.RequireAbove(
            Client,
            ClientThrottle + BatchBehindRead + WatchdogTick + LongestJob,
            "a throttled caller behind a slow read still gets the watchdog's answer"
        );
        Invariant.RequireAbove(Endorsement, 2 * LongestJob, "the slowest trial ends before its batch is too old");
        Invariant.RequireAbove(Stall, LongestJob, "one hanging call does not make the silos unready");
        Invariant.RequireAbove(Client, Silence + LongestJob, "a call outlasts a dead connection");
        Invariant.RequireAbove(Client, LongPoll, "a long poll ends before its call");
    }
}
