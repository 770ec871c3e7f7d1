using OrleansPbft.Core;
using OrleansPbft.Node;
using OrleansPbft.Simulator.Cluster;
using OrleansPbft.Simulator.Network;

namespace OrleansPbft.Simulator;

/// <summary>Draws plans for swarm testing. Each seed gets other sizes, rates and faults, so that a
/// bug that hides at one setting shows at another.</summary>
internal static class PlanGenerator
{
    // The checkpoint interval in a third of the runs. Short runs do not reach it, so the log is not truncated and a
    // lagging replica can catch up without a state transfer.
    private const int IntervalNeverReached = 128;

    // How far drift alone may put a proposal's timestamp off at the end of a run. This is well below MaxTimestampSkew.
    private const double MaxDriftSeconds = 8;

    // The header of a result of the key-value store: outcome, version, and the length of the value.
    private const int ResultHeaderBytes = 13;

    private static readonly FaultKind[] FaultsOfPrimaries =
    [
        FaultKind.OrderTwice,
        FaultKind.ReplayRequests,
        FaultKind.SpoilRequests,
        FaultKind.InventTimestamps,
    ];

    private static readonly TimeSpan LongPhase = TimeSpan.FromSeconds(3);
    private static readonly TimeSpan LivenessPhase = TimeSpan.FromSeconds(90);

    public static SimulationPlan Draw(ulong seed, PlanChanges changes) =>
        changes.IsCalm == true ? Calm(DrawAny(seed, changes)) : DrawAny(seed, changes);

    /// <summary>
    /// Reduces a plan to the faults that must not cause a view change: one faulty backup or client, full queues, slow
    /// disks, and simultaneous pauses of all replicas.
    /// </summary>
    private static SimulationPlan Calm(SimulationPlan plan)
    {
        var usual = new ProtocolOptions { Cluster = plan.Options.Cluster };
        var faults = plan.Faults.Where(fault => fault.Key.Index > 0 && plan.FaultyClients == 0).Take(1).ToDictionary();
        var pauses = plan
            .Incidents.Where(static entry => entry.Incident is Pause)
            .Select(entry => (entry.Number, (Incident)((Pause)entry.Incident with { Replicas = usual.Cluster.All })))
            .ToArray();
        var sound = plan.Loops.Where((_, i) => !plan.Faults.ContainsKey(new(i))).First();
        return plan with
        {
            Options = plan.Options with
            {
                RequestTimeout = usual.RequestTimeout,
                PrimaryTerm = TimeSpan.FromDays(1),
                StatusInterval = usual.StatusInterval,
                HeartbeatInterval = usual.HeartbeatInterval,
                SilenceTimeout = usual.SilenceTimeout,
            },
            FaultyClients = Math.Min(1, plan.FaultyClients),
            Faults = faults,
            Incidents = pauses,
            DiskLoss = null,
            Conditions = plan.Conditions with { DropPerMille = 0, TailPerMille = 0, CorruptPerMille = 0 },
            Loops =
            [
                .. plan.Loops.Select(
                    (loop, i) =>
                        (plan.Faults.ContainsKey(new(i)) && !faults.ContainsKey(new(i)) ? sound : loop) with
                        {
                            Pauses = [.. pauses.Select(static pause => pause.Item2)],
                            ClocksSet = [],
                        }
                ),
            ],
        };
    }

    private static SimulationPlan DrawAny(ulong seed, PlanChanges changes)
    {
        var random = new Prng(seed);
        var drawnReplicas = random.Pick(1, 4, 4, 4, 4, 4, 5, 5, 6, 6, 7, 7, 8, 9, 10);
        if (changes.Replicas is 2 or 3)
            throw new ArgumentException($"A cluster of {changes.Replicas} tolerates nothing. Take 1, or 4 and more.");
        var cluster = new ClusterSize(changes.Replicas ?? drawnReplicas);
        if (changes.Byzantine > cluster.Replicas)
            throw new ArgumentException($"{changes.Byzantine} of {cluster.Replicas} replicas cannot be faulty.");

        // Everything is drawn, even if it is then replaced, and each part has its own generator. So changing one value
        // does not change the others.
        var isSigned = random.Chance(60);
        var isAuthenticated = changes.HasMacs is not null || isSigned;
        var drawnClients = random.Between(1, isSigned ? 3 : 6);
        var clients = changes.Clients ?? drawnClients;
        var options = DrawOptions(random.Fork(), cluster, clients);
        var drawnFaults = DrawFaults(random.Fork(), cluster, isAuthenticated, changes.Byzantine);
        if (changes is { HasMacs: true, Byzantine: null })
            DrawSpoiler(new(seed ^ 0x2545F4914F6CDD1D), drawnFaults);
        var faults = changes.Faults is null ? drawnFaults : changes.ReadFaults(cluster);
        var rest = random.Fork();
        var drawnPhase = rest.Between(TimeSpan.FromMilliseconds(500), TimeSpan.FromSeconds(3));
        var drawnBundle = rest.Between(1, 3);
        var drawnRequests = rest.Between(10, isSigned ? 15 : 40);
        var drawnAfter = rest.Between(3, 8);
        var drawnFaultyClients = rest.Pick(0, 0, 0, 0, 0, 0, 1, 2);
        var drawnInFlight = rest.Between(1, 16);
        var spreads = rest.Chance(800);
        var reads = rest.Pick(0, 200, 500);
        var maxValueBytes = rest.Pick(0, 10, 200, 8000);
        var safetyPhase = changes.Milliseconds is { } ms ? TimeSpan.FromMilliseconds(ms) : drawnPhase;
        var bundle = changes.Bundle ?? drawnBundle;
        var kept = changes.Incidents is null ? null : changes.ReadIncidents();
        var incidents = DrawIncidents(random.Fork(), options, clients, safetyPhase);
        DrawResignations(new(seed ^ 0xFA2E_3E11), incidents);
        incidents.AddRange(DrawStandstills(new(seed ^ 0xC10C_57E9), options, safetyPhase));
        incidents.AddRange(DrawSpoiledRows(new(seed ^ 0x5B01_1ED0), cluster, drawnFaults, safetyPhase));
        var isDurable = changes.IsDurable == true;
        // A separate generator, so that the rest of a seed's plan is the same with and without journals.
        var disks = new DiskPlanGenerator(new(seed ^ 0x9E6C63D0876A9A47));
        if (isDurable && changes.Faults is null && changes.Byzantine is null)
            disks.DrawDamage(faults, cluster);
        if (isDurable)
            incidents.AddRange(disks.DrawCrashes(cluster, safetyPhase));
        (int Number, Incident Incident)[] numbered =
        [
            .. incidents
                .Select(static (incident, i) => (i, incident))
                .Where(entry => kept is null || kept.Contains(entry.i)),
        ];
        var storage = new Prng(seed ^ 0x1EAF_B17E);
        // Faulty clients bundle two operations.
        if (maxValueBytes > 1000)
            options = WithResultsThatJustFit(options, Math.Max(bundle, 2), maxValueBytes);
        return new(
            seed,
            changes,
            options with
            {
                RangeBytes = storage.Pick(512, 2048, 8192, ProtocolOptions.DefaultRangeBytes),
                MinHistoryBytes = storage.Pick(0, 16 << 10, ProtocolOptions.DefaultMinHistoryBytes),
                ChunkBytes = storage.Pick(maxValueBytes > 1000 ? 32 << 10 : 2048, Chunks.MaxBytes),
                MinPrefetchedRows = seed % 4 == 3 ? 1 : options.MinPrefetchedRows,
            }
        )
        {
            IsSigned = (isAuthenticated && changes.IsPlain != true) || faults.Values.Any(Cluster.Faults.NeedsTags),
            Clients = clients,
            FaultyClients = changes.FaultyClients ?? drawnFaultyClients,
            RequestsPerClient = changes.Requests ?? RequestsFor(changes, clients, bundle) ?? drawnRequests,
            RequestsAfterHealing = changes.RequestsAfterHealing ?? drawnAfter,
            ReadsPerMille = changes.ReadsPerMille ?? reads,
            SpreadsRequests = spreads || changes.Milliseconds > LongPhase.TotalMilliseconds,
            MaxInFlight = Math.Min(changes.InFlight ?? drawnInFlight, options.SessionWindow),
            MaxOperationsPerRequest = bundle,
            MaxValueBytes = maxValueBytes,
            SafetyPhase = safetyPhase,
            ComparesEveryState = rest.Chance(500),
            Faults = faults,
            FaultsBegin = rest.Chance(500) ? TimeSpan.Zero : rest.Between(TimeSpan.Zero, drawnPhase / 2),
            Incidents = numbered,
            Conditions = Changed(DrawConditions(random.Fork(), isAuthenticated, options), changes),
            ClientOptions = new()
            {
                Cluster = cluster,
                Window = options.SessionWindow,
                RetransmitAfter = rest.Between(TimeSpan.FromMilliseconds(50), TimeSpan.FromMilliseconds(1000)),
                MaxRetransmitAfter = TimeSpan.FromSeconds(2),
            },
            StateWriting = TimeSpan.FromMilliseconds(new Prng(seed ^ 0x57A7_E0DD).Pick(0, 20, 100, 500, 2000)),
            DiskLoss = DiskLoss.Draw(seed, options, faults, drawnPhase, changes.LosesDisk),
            Loops =
            [
                .. DrawLoops(random.Fork(), cluster, faults, safetyPhase, changes.HasEqualClocks == true)
                    .Select(
                        (loop, i) =>
                            loop with
                            {
                                LeaderMishapsPerMille = new Prng(seed ^ 0x1EAD_E250).Pick(0, 0, 30, 200),
                                LeaderMishapsUntil = safetyPhase,
                                LeaderSeed = seed + (ulong)i,
                                Pauses =
                                [
                                    .. numbered
                                        .Select(static entry => entry.Incident)
                                        .OfType<Pause>()
                                        .Where(pause => pause.Replicas.Contains(new(i))),
                                ],
                                ClocksSet =
                                [
                                    .. numbered
                                        .Select(static entry => entry.Incident)
                                        .OfType<ClockSet>()
                                        .Where(set =>
                                            set.Replica == new ReplicaId(i) && !faults.ContainsKey(set.Replica)
                                        ),
                                ],
                            }
                    ),
            ],
            Disks = isDurable ? disks.DrawConditions() : null,
        };
    }

    /// <summary>The requests per client: as many as the wanted number of operations needs, or some per
    /// second of a long run. Null to leave it as drawn.</summary>
    private static int? RequestsFor(PlanChanges changes, int clients, int bundle)
    {
        if (changes.Operations is { } operations)
            return Math.Max(1, (int)Math.Ceiling(operations * 2.0 / (1 + bundle) / clients));
        return changes.Milliseconds > LongPhase.TotalMilliseconds
            ? Math.Min(20_000, changes.Milliseconds.Value / 250)
            : null;
    }

    /// <summary>Sets the limit so that results come close to it. A replica that measured them
    /// differently would refuse some that the others accept.</summary>
    private static ProtocolOptions WithResultsThatJustFit(ProtocolOptions options, int bundle, int maxValueBytes) =>
        options with
        {
            MaxOperationsPerRequest = 64,
            MaxResultBytes = OperationResults.MinBytes(bundle) + (bundle * (maxValueBytes + ResultHeaderBytes)),
        };

    private static NetworkConditions Changed(NetworkConditions drawn, PlanChanges changes) =>
        drawn with
        {
            DropPerMille = changes.DropPerMille ?? drawn.DropPerMille,
            DuplicatePerMille = changes.DuplicatePerMille ?? drawn.DuplicatePerMille,
            TailPerMille = changes.TailPerMille ?? drawn.TailPerMille,
            MaxDelay = changes.HasSteadyLinks == true ? drawn.MinDelay : drawn.MaxDelay,
            CorruptPerMille = changes.IsPlain == true ? 0 : drawn.CorruptPerMille,
        };

    private static ProtocolOptions DrawOptions(Prng random, ClusterSize cluster, int clients)
    {
        var interval = random.Chance(330) ? IntervalNeverReached : random.Pick(1, 2, 4, 8, 16);
        var window = interval * random.Between(2, 4);
        var requestTimeout = random.Between(TimeSpan.FromMilliseconds(150), TimeSpan.FromMilliseconds(1200));
        var statusInterval = random.Between(TimeSpan.FromMilliseconds(20), TimeSpan.FromMilliseconds(250));
        var batchDelay = TimeSpan.FromMilliseconds(random.Pick(0, 1, 5));
        return new()
        {
            Cluster = cluster,
            CheckpointInterval = interval,
            LogWindow = window,
            MaxBatchSize = random.Pick(1, 2, 8, 64),
            MaxBatchDelay = batchDelay,
            Pipeline = Math.Min(random.Pick(1, 2, 4, 8), window),
            SessionWindow = random.Pick(1, 2, 4, 16),
            MaxSessions = random.Chance(100) ? Math.Max(8, 4 * clients) : 256,
            MaxSessionLifetime = TimeSpan.FromSeconds(random.Pick(20, 60, 600)),
            MaxPendingRequests = random.Chance(200) ? random.Between(2, 8) : 4096,
            BusyRetryAfter = random.Between(TimeSpan.FromMilliseconds(5), TimeSpan.FromMilliseconds(50)),
            RequestTimeout = requestTimeout,
            PrimaryTerm = requestTimeout * random.Pick(1, 2.5),
            StatusInterval = statusInterval,
            HeartbeatInterval = 4 * statusInterval,
            ViewChangeTimeout = random.Between(TimeSpan.FromMilliseconds(100), TimeSpan.FromSeconds(1)),
            MaxViewChangeTimeout = TimeSpan.FromSeconds(8),
            SilenceTimeout = requestTimeout * random.Pick(0.375, 0.375, 10),
            MaxClientWork = random.Chance(150) ? 1 : Work.OfClientInBatch,
        };
    }

    private static NetworkConditions DrawConditions(Prng random, bool isSigned, ProtocolOptions options)
    {
        var minDelay = random.Between(TimeSpan.FromMicroseconds(50), TimeSpan.FromMicroseconds(2000));
        return new()
        {
            MinDelay = minDelay,
            MaxDelay = minDelay + random.Between(TimeSpan.Zero, TimeSpan.FromMilliseconds(random.Pick(0, 1, 20))),
            TailPerMille = random.Pick(0, 0, 5, 30),
            DropPerMille = random.Pick(0, 0, 10, 50, options.CheckpointInterval == IntervalNeverReached ? 150 : 20),
            DuplicatePerMille = random.Pick(0, 20, 150),
            CorruptPerMille = isSigned ? random.Pick(10, 50) : 0,
        };
    }

    private static SortedDictionary<ReplicaId, FaultKind> DrawFaults(
        Prng random,
        ClusterSize cluster,
        bool isSigned,
        int? byzantine
    )
    {
        var faults = new SortedDictionary<ReplicaId, FaultKind>();
        if (byzantine is { } wanted)
        {
            while (faults.Count < wanted)
                faults.TryAdd(new(random.Between(0, cluster.Replicas - 1)), random.Pick(Cluster.Faults.Lies));
            return faults;
        }

        var count = random.Chance(700) ? cluster.MaxFaulty : random.Between(0, cluster.MaxFaulty);

        // Faults that only a primary can show would otherwise be rare.
        if (count > 0 && random.Chance(250))
            faults.Add(new(0), random.Pick(FaultsOfPrimaries));
        else if (count > 0 && random.Chance(100))
            faults.Add(new(1), FaultKind.WrongNewViews);
        while (faults.Count < count)
        {
            var kind = Cluster.Faults.Draw(random, isSigned);

            // The primaries of the first views are faulty more often than others, because their behaviour has more
            // effect.
            var replica = random.Chance(500)
                ? random.Between(0, Math.Min(2, cluster.Replicas - 1))
                : random.Between(0, cluster.Replicas - 1);
            faults.TryAdd(new(replica), kind);
        }

        return faults;
    }

    /// <summary>
    /// Sometimes gives one faulty replica the fault <see cref="FaultKind.SpoilRequests"/>. Used in runs with MACs.
    /// </summary>
    private static void DrawSpoiler(Prng random, SortedDictionary<ReplicaId, FaultKind> faults)
    {
        if (faults.Count > 0 && random.Chance(250))
            faults[random.Pick<ReplicaId>([.. faults.Keys])] = FaultKind.SpoilRequests;
    }

    private static List<Incident> DrawIncidents(Prng random, ProtocolOptions options, int clients, TimeSpan safetyPhase)
    {
        var cluster = options.Cluster;
        var incidents = new List<Incident>();
        if (cluster.Replicas > 1 && random.Chance(600))
        {
            // Long enough to be noticed, and early enough to disturb the run, because most runs should change their
            // view.
            var span = random.Between(options.RequestTimeout / 2, 3 * options.RequestTimeout);
            incidents.Add(
                new PrimaryLost(random.Between(TimeSpan.Zero, safetyPhase / 2), span, GoesDown: random.Chance(300))
            );
        }

        var every = Math.Max(1, (int)(safetyPhase.TotalSeconds / 3));
        for (var i = random.Pick(0, 1, 1, 3, 5) * every; i > 0; i--)
        {
            var at = random.Between(TimeSpan.Zero, safetyPhase);
            var span = random.Between(TimeSpan.FromMilliseconds(20), TimeSpan.FromMilliseconds(random.Pick(500, 2000)));
            var some = ReplicaSet.Empty;
            for (var k = random.Between(1, Math.Max(1, cluster.MaxFaulty)); k > 0; k--)
                some = some.With(new(random.Between(0, cluster.Replicas - 1)));
            incidents.Add(
                random.Between(0, 9) switch
                {
                    < 3 => new Partition(at, span, some),
                    < 5 => new PrimaryLost(at, span, GoesDown: false),
                    // A single replica has nobody to learn from.
                    < 6 when cluster.Replicas > 1 => new PrimaryLost(at, span, GoesDown: true),
                    < 7 when cluster.Replicas > 1 => new Outage(at, span, some),
                    < 8 when cluster.Replicas > 1 && random.Chance(300) => new Outage(at, span, cluster.All),
                    _ => DrawLink(random, at, span, cluster, clients),
                }
            );
        }

        return incidents;
    }

    /// <summary>Draws whether each primary that is lost resigns first, and whether the others notice at once.</summary>
    private static void DrawResignations(Prng random, List<Incident> incidents)
    {
        for (var i = 0; i < incidents.Count; i++)
        {
            if (incidents[i] is not PrimaryLost lost)
                continue;
            incidents[i] = lost with
            {
                IsNoticed = random.Chance(300),
                Notice = random.Chance(200) ? TimeSpan.FromMicroseconds(random.Pick(0, 100, 5000, 50_000)) : null,
            };
        }
    }

    /// <summary>
    /// Draws processes that are suspended, and clocks that are set. Both last longer than a request may take, so that a
    /// replica could wrongly blame others for the delay.
    /// </summary>
    private static IEnumerable<Incident> DrawStandstills(Prng random, ProtocolOptions options, TimeSpan safetyPhase)
    {
        var last = options.Cluster.Replicas - 1;
        for (var i = random.Pick(0, 0, 1, 2); i > 0; i--)
        {
            var some = ReplicaSet.Empty.With(new(random.Between(0, last)));
            if (random.Chance(300))
                some = some.With(new(random.Between(0, last)));
            yield return new Pause(
                random.Between(TimeSpan.Zero, safetyPhase),
                random.Between(options.RequestTimeout / 4, 3 * options.RequestTimeout),
                some
            );
        }

        if (!random.Chance(200))
            yield break;
        var by = TimeSpan.FromSeconds(random.Pick(-300, -5, 5, 300));
        yield return new ClockSet(
            random.Between(TimeSpan.Zero, safetyPhase / 2),
            random.Between(TimeSpan.FromMilliseconds(50), safetyPhase / 2),
            new(random.Between(0, last)),
            by
        );
    }

    /// <summary>
    /// Draws damage to the rows of one correct replica. Prefers the lowest id, because that replica has the smallest
    /// cache and so reads damaged rows most often.
    /// </summary>
    private static IEnumerable<Incident> DrawSpoiledRows(
        Prng random,
        ClusterSize cluster,
        SortedDictionary<ReplicaId, FaultKind> faults,
        TimeSpan safetyPhase
    )
    {
        ReplicaId[] correct =
        [
            .. cluster.All.ToIndexes().Select(static index => new ReplicaId(index)).Except(faults.Keys),
        ];
        if (correct.Length < 2)
            yield break;

        var replica = random.Chance(600) ? correct[0] : random.Pick<ReplicaId>(correct);
        for (var i = random.Pick(0, 2, 3, 5); i > 0; i--)
            yield return new RowsSpoiled(
                random.Between(TimeSpan.Zero, safetyPhase),
                TimeSpan.FromMilliseconds(random.Pick(0, 0, 0, 50)),
                replica,
                random.Pick(20, 100, 500, 1000)
            );
    }

    private static BadLink DrawLink(Prng random, TimeSpan at, TimeSpan span, ClusterSize cluster, int clients)
    {
        var to = random.Between(0, cluster.Replicas - 1);
        var from = (to + random.Between(1, cluster.Replicas + clients - 1)) % (cluster.Replicas + clients);
        MessageKind? kind = random.Chance(500)
            ? null
            : random.Pick(
                MessageKind.PrePrepare,
                MessageKind.Prepare,
                MessageKind.Commit,
                MessageKind.Checkpoint,
                MessageKind.Suspect,
                MessageKind.ViewChange,
                MessageKind.NewView,
                MessageKind.Status
            );
        TimeSpan? delay = random.Chance(500)
            ? null
            : random.Between(TimeSpan.FromMilliseconds(5), TimeSpan.FromMilliseconds(300));
        return new(at, span, from, to, kind, delay);
    }

    private static LoopOptions[] DrawLoops(
        Prng random,
        ClusterSize cluster,
        SortedDictionary<ReplicaId, FaultKind> faults,
        TimeSpan safetyPhase,
        bool hasEqualClocks
    )
    {
        var loops = new LoopOptions[cluster.Replicas];
        // A slow disk needs many inputs per flush. Otherwise the cluster could not meet the drawn time-outs, and the
        // protocol would promise no progress.
        var flush = TimeSpan.FromMicroseconds(random.Pick(0, 50, 5000));
        var inputs = flush > TimeSpan.FromMilliseconds(1) ? random.Pick(16, 64) : random.Pick(1, 8, 64);
        var maxDrift = (int)Math.Min(50_000, MaxDriftSeconds / (safetyPhase + LivenessPhase).TotalSeconds * 1_000_000);
        var drifts = random.Chance(500);
        for (var i = 0; i < loops.Length; i++)
        {
            var fault = faults.GetValueOrDefault(new(i));
            var offset = random.Between(TimeSpan.FromSeconds(-2), TimeSpan.FromSeconds(2));
            var drift = random.Between(-maxDrift, maxDrift);
            var farOff = TimeSpan.FromMinutes(random.Pick(-5, 5));
            loops[i] = new()
            {
                EnvelopesPerIteration = inputs,
                WakeTime = TimeSpan.FromMicroseconds(random.Between(1, 100)),
                FlushTime = fault == FaultKind.Slow ? 100 * flush : flush,
                JobTime = 10 * flush, // several batches, so that certificates and view changes overtake checkpoints
                ClockOffset =
                    fault == FaultKind.ClockFarOff ? farOff
                    : hasEqualClocks ? TimeSpan.Zero
                    : offset,
                ClockDriftPerMillion = drifts && !hasEqualClocks ? drift : 0,
            };
        }

        return loops;
    }
}
