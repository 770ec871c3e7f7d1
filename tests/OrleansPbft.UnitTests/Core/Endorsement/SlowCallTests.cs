using OrleansPbft.Simulator.Drafts;
using OrleansPbft.Tests;

namespace OrleansPbft.Core.Tests;

/// <summary>
/// Under a correct primary, a slow call delays other clients by its own duration and at most 2 s more, at any moment of
/// a term. A faulty primary gains at most one trial's duration in its view.
/// </summary>
[Trait("Category", "Long")]
public sealed class SlowCallTests(ITestOutputHelper output)
{
    private const int Slow = 0;
    private const int Other = 1;

    private static readonly ReadOnlyMemory<byte> Call = ServiceAddress.Add("call"u8.ToArray(), 1, 2);
    private static readonly ReadOnlyMemory<byte> Differ = ServiceAddress.Add("differ"u8.ToArray(), 1, 2);

    private static readonly TimeSpan Pause = Seconds(0.7);

    /// <summary>The seeds for four and seven replicas.</summary>
    private static readonly ulong[] Seeds = [0, 3];

    /// <summary>Which replicas run the slow call, and when.</summary>
    public enum Job
    {
        /// <summary>All replicas try the call at once.</summary>
        SmallDraft,

        /// <summary>f + 1 replicas begin before the others. A poll for scheduled work is such a draft.</summary>
        LargeDraft,

        /// <summary>Nobody has called since the term began.</summary>
        LargeDraftAfterPause,

        /// <summary>A checkpoint becomes stable during the trial, at which a primary may resign.</summary>
        DraftAfterCheckpoint,

        /// <summary>The primary and f backups run a read. They try it late, when the client has had it ordered.</summary>
        ReadAtPrimary,

        /// <summary>f + 1 backups run that read, and no batch waits for it before its own draft.</summary>
        ReadAtBackups,

        /// <summary>f replicas restart during the trial, and repeat it when the others have nearly finished.</summary>
        RepeatedTrial,

        /// <summary>f + 1 replicas have the call in quarantine, and refuse it at once.</summary>
        RefusedBySome,
    }

    public static IEnumerable<TheoryDataRow<Job, ulong>> Jobs =>
        from job in Enum.GetValues<Job>()
        from seed in Seeds
        select new TheoryDataRow<Job, ulong>(job, seed).NightlyUnless(seed == Seeds[0]);

    [Theory, MemberData(nameof(Jobs))]
    public void A_slow_call_delays_others_by_its_duration_and_at_most_two_seconds_more(Job job, ulong seed)
    {
        (CallTiming Timing, ReadOnlyMemory<byte> Operation)[] calls =
        [
            (new(Seconds(3)), Call),
            (new(Seconds(9)), Call),
            (new(Seconds(9)), Differ),
            (new(Seconds(11), IsAbandoned: true), Call),
        ];
        // A run up to a checkpoint is costly, and only the last fifth of a term is special then.
        var moments = job == Job.DraftAfterCheckpoint ? [Seconds(3.5), Seconds(4.5)] : Moments(until: 7);

        var runs = (
            from call in calls
            from moment in moments
            let run = Run(seed, job, call.Timing, call.Operation, moment)
            select (call.Timing, moment, Excess: run.Delay - call.Timing.Duration, run.Causes)
        ).ToList();

        var worst = runs.MaxBy(static run => run.Excess);
        output.WriteLine($"{worst.Excess} more than {worst.Timing} at {worst.moment}.");
        Assert.InRange(worst.Excess, TimeSpan.Zero, Seconds(2));

        // A backup whose term has begun anew takes the primary's resignation for a shutdown.
        var causes = runs.SelectMany(static run => run.Causes).ToHashSet();
        if (job is Job.LargeDraftAfterPause or Job.RepeatedTrial)
            causes.Remove(SuspicionCause.PrimaryResigned);
        Assert.Equal([SuspicionCause.TermEnded], causes);
    }

    /// <summary>Each of these calls ends a term, and the next primary may be the last to finish its trial.</summary>
    [Fact]
    public void The_slow_calls_of_one_organisation_delay_another_one_at_a_time()
    {
        using var cluster = NewCluster(seed: 0, organisation: client => client != Other);
        cluster.TimingOf = (replica, client) =>
            client == Other
                ? default
                : new(Seconds(replica == cluster.Size.PrimaryOf(cluster.View.Next).Index ? 9 : 8), Calls: 1);
        List<TimeSpan> delays = [];
        for (var client = 0; client < DraftCluster.Clients; client++)
            KeepCalling(cluster, client, client == Other ? delays : [], Instant.Never);

        cluster.Pass(Seconds(120));

        Assert.InRange(delays.Max(), Seconds(8), Seconds(9 + 2));
    }

    /// <summary>A replica may run one read before a trial, and another before it executes that batch.</summary>
    [Fact]
    public void One_slow_read_after_another_causes_no_suspicion_of_the_primary()
    {
        using var cluster = NewCluster(seed: 0);
        cluster.TimingOf = (replica, _) =>
            new(((IReplicaState)cluster.Replicas[replica].Machine).RunningJob is ReadJob ? Seconds(9) : default);
        KeepCalling(cluster, Other, [], Instant.Never);

        for (var reads = 0; reads < 30; reads++)
        {
            cluster.Call(Slow, [Call], isRead: true, static _ => { });
            cluster.Pass(Seconds(1));
        }

        Assert.Equal([SuspicionCause.TermEnded], cluster.Suspicions);
    }

    [Theory]
    [InlineData(1, false)]
    [InlineData(9, false)]
    [InlineData(0, true)]
    [InlineData(9, false, true)]
    public void A_faulty_primary_gains_at_most_one_trial(int seconds, bool isRefused, bool equivocates = false)
    {
        var trial = isRefused ? TimeLimits.LongestJob : Seconds(seconds);

        var gains = Seeds.SelectMany(seed => Moments(until: 8).Select(moment => Attack(seed, moment))).ToList();

        output.WriteLine($"The primary has gained {gains.Max()}.");
        Assert.InRange(gains.Max(), trial / 2, trial + Seconds(0.05));

        TimeSpan Attack(ulong seed, TimeSpan moment)
        {
            using var cluster = NewCluster(seed);
            var waited = new LastTrialAttack(cluster, new(Seconds(seconds), isRefused), moment)
            {
                Equivocates = equivocates,
            }.Run();
            return waited - cluster.Options.ViewChangeTimeout - cluster.Options.PrimaryTerm;
        }
    }

    /// <returns>The longest wait of the other client, and why replicas have suspected a view.</returns>
    private static (TimeSpan Delay, HashSet<SuspicionCause> Causes) Run(
        ulong seed,
        Job job,
        CallTiming timing,
        ReadOnlyMemory<byte> operation,
        TimeSpan moment
    )
    {
        using var cluster = NewCluster(seed);
        var size = cluster.Size;
        cluster.TimingOf = (replica, client) =>
            client != Slow ? new(Seconds(0.02))
            : job == Job.RefusedBySome && replica >= size.Replicas - size.WeakQuorum ? new(default, IsAbandoned: true)
            : timing;
        var isRead = job is Job.ReadAtPrimary or Job.ReadAtBackups;
        var isSmall = job is Job.SmallDraft or Job.DraftAfterCheckpoint or Job.RefusedBySome;
        ReadOnlyMemory<byte>[] operations =
        [
            .. Enumerable.Repeat(operation, isSmall ? 1 : cluster.Options.LargeDraftCalls),
        ];
        if (job == Job.ReadAtBackups)
            UseFirstExecutors(cluster);
        List<TimeSpan> delays = [];
        var isOver = false;

        if (job == Job.DraftAfterCheckpoint)
        {
            ApproachCheckpoint(cluster, moment);
        }
        else
        {
            var until = cluster.Time.Now.Plus(job == Job.LargeDraftAfterPause ? TimeSpan.Zero : moment);
            KeepCalling(cluster, Other, delays, until);
            cluster.Pass(moment);
        }

        cluster.Call(Slow, operations, isRead, _ => cluster.Time.After(Seconds(3), () => isOver = true));
        if (job == Job.ReadAtBackups)
            cluster.Pass(new ClientSessionOptions { Cluster = size }.RetransmitAfter); // until the read is ordered
        cluster.Pass(Seconds(0.005));
        KeepCalling(cluster, Other + 1, delays, Instant.Never);
        if (job == Job.RepeatedTrial)
            cluster.Time.After(timing.Duration / 2, () => RestartBackups(cluster));
        while (!isOver)
            Assert.True(cluster.Time.RunNext(cluster.Time.Now.Plus(Seconds(60))), "The slow call does not end.");

        cluster.Call(Other + 2, _ => isOver = false); // so no earlier call is still waiting
        while (isOver)
            Assert.True(cluster.Time.RunNext(cluster.Time.Now.Plus(Seconds(60))), "The last call does not end.");
        cluster.Pass(Seconds(0.1));
        return (delays.Max(), cluster.Suspicions);
    }

    /// <summary>A client's first large read goes to the first f + 1 replicas, and its second read to the next.</summary>
    private static void UseFirstExecutors(DraftCluster cluster)
    {
        var timingOf = cluster.TimingOf;
        cluster.TimingOf = static (_, _) => default;
        cluster.Call(Slow, [Call, Call], isRead: true, static _ => { });
        cluster.Pass(Seconds(0.1));
        cluster.TimingOf = timingOf;
    }

    /// <summary>Returns at the given moment, during the trial of the last batch before a checkpoint.</summary>
    private static void ApproachCheckpoint(DraftCluster cluster, TimeSpan moment)
    {
        var batches = cluster.Options.CheckpointInterval;
        while (cluster.Executed.Count < batches - 1)
        {
            cluster.Call(Other, static _ => { });
            cluster.Pass(moment / batches);
        }

        cluster.Call(Other, static _ => { });
        cluster.Pass(Seconds(0.01));
    }

    private static void RestartBackups(DraftCluster cluster)
    {
        foreach (var backup in cluster.Replicas.TakeLast(cluster.Size.MaxFaulty))
        {
            backup.Crash();
            backup.Restart();
        }
    }

    private static void KeepCalling(DraftCluster cluster, int client, List<TimeSpan> delays, Instant until)
    {
        var began = cluster.Time.Now;
        cluster.Call(client, _ =>
        {
            delays.Add(cluster.Time.Now.Since(began));
            if (cluster.Time.Now.Plus(Pause) < until)
                cluster.Time.After(Pause, () => KeepCalling(cluster, client, delays, until));
        });
    }

    /// <summary>The moments just before each fifth of a second.</summary>
    private static TimeSpan[] Moments(int until) =>
        [.. Enumerable.Range(1, 5 * until).Select(static step => Seconds((step / 5.0) - 0.02))];

    private static TimeSpan Seconds(double seconds) => TimeSpan.FromSeconds(seconds);

    private static DraftCluster NewCluster(ulong seed, Func<int, bool>? organisation = null)
    {
        HashSet<ClientId> keys = [];
        byte replicas = 0;
        var cluster = new DraftCluster(seed, () => new Service(replicas++, keys), Call);
        keys.UnionWith(
            Enumerable.Range(0, DraftCluster.Clients).Where(organisation ?? (_ => false)).Select(cluster.Wire.ClientOf)
        );
        return cluster;
    }

    /// <param name="noise">The result of <see cref="Differ"/>.</param>
    private sealed class Service(byte noise, HashSet<ClientId> organisation)
        : FakeEndorsedService("Slow/1"),
            IClientList
    {
        public int PermanentClients => 1;

        public void SetPermanent(IEnumerable<(ClientId Client, string Name)> clients) =>
            throw new NotSupportedException("This cluster has no configuration.");

        public ClientId AllowedBy(ClientId client) => organisation.Contains(client) ? new(UInt128.MaxValue) : default;

        public bool Allows(ClientId client) => true;

        public bool IsInherited(ClientId client) => false;

        public void RemoveInherited(ClientId client) =>
            throw new NotSupportedException("This cluster has no configuration.");

        protected override byte[] Query(StateTable table, ReadOnlySpan<byte> operation) =>
            operation.SequenceEqual("differ"u8) ? [noise] : [];
    }
}
