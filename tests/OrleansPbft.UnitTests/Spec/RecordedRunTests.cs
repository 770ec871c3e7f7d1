using OrleansPbft.Core;
using OrleansPbft.Simulator;
using OrleansPbft.Simulator.Cluster;
using OrleansPbft.Simulator.Epochs;
using OrleansPbft.Simulator.Tests;

namespace OrleansPbft.Spec.Tests;

/// <summary>
/// Simulates runs within the model's bounds, and records them. <c>eng/check-spec</c> has the model judge them.
/// </summary>
/// <remarks>A run that fails the simulator's own checks is recorded too.</remarks>
[Trait("Category", "Nightly")]
public sealed class RecordedRunTests
{
    private const int CheckpointInterval = 2;

    private static readonly string? Folder = Environment.GetEnvironmentVariable("PBFT_SPEC_RECORDINGS");

    private static readonly int Runs = NewSeeds.Count("PBFT_SPEC_RUNS", byDefault: 15);

    private static readonly PlanChanges Bounds = PlanChanges.Parse(
        "replicas=4,clients=2,faulty-clients=0,requests=6,after=1,reads=0,plain=1,wipe=0"
    );

    [Fact]
    public void Runs_with_a_faulty_replica_and_crashes_are_recorded() =>
        RecordEach(Runs, "faults", static (seed, record) =>
        {
            var drawn = SimulationPlan.Draw(seed, Bounds with { IsDurable = seed % 2 == 0 });
            var plan = drawn with
            {
                Options = drawn.Options with
                {
                    CheckpointInterval = CheckpointInterval,
                    LogWindow = 2 * CheckpointInterval,
                    Pipeline = Math.Min(drawn.Options.Pipeline, 2 * CheckpointInterval),
                },
                Incidents = [.. drawn.Incidents.Where(static entry => entry.Incident is not RowsSpoiled)],
            };
            SimulationRun.Execute(plan, observer: record([.. plan.Faults.Keys]));
        });

    [Fact]
    public void Runs_with_handovers_are_recorded() =>
        RecordEach(1 + (Runs / 5), "epochs", static (seed, record) =>
            EpochRun.Execute(
                EpochPlan.Draw(seed) with
                {
                    Founders = 4,
                    Changes = [EpochChange.RenewKey, EpochChange.RaiseOption],
                    HasThief = false,
                    Byzantine = [],
                    CheckpointInterval = CheckpointInterval,
                    Observer = record([]),
                }
            )
        );

    private static void RecordEach(int runs, string kind, Action<ulong, Func<ReplicaId[], Recording>> simulate)
    {
        Assert.SkipWhen(Folder is null, "eng/check-spec runs it.");
        Assert.All(Enumerable.Range(0, runs).Select(static i => NewSeeds.First + (ulong)i), seed =>
        {
            ActionRecorder? recorder = null;
            try
            {
                simulate(seed, faulty => new(recorder = new(new(4), faulty)));
            }
            finally
            {
                File.WriteAllLines(Path.Combine(Folder, $"{kind}-{seed}.txt"), recorder?.Lines() ?? []);
            }
        });
    }

    /// <summary>Connects a recorder to either kind of run.</summary>
    private sealed class Recording(ActionRecorder recorder) : Observer, IEpochObserver
    {
        public override void OnRestarted(SimulatedReplica replica, IEnumerable<JournalRecord> records) =>
            recorder.OnRecovered(replica.Id, epoch: 0, replica.Machine, records);

        public override void OnStepped(SimulatedReplica replica, in Input input) =>
            recorder.OnStepped(replica.Id, replica.Machine, input);

        public override void OnEffect(SimulatedReplica replica, in Effect effect) =>
            recorder.OnEffect(replica.Id, replica.Machine, effect);

        public void OnRecovered(ReplicaProbe replica, IEnumerable<JournalRecord> records) =>
            recorder.OnRecovered(replica.Id, replica.Epoch, replica.Machine, records);

        public void OnStepped(ReplicaProbe replica, in Input input, ReadOnlySpan<Effect> effects)
        {
            if (input.Kind != InputKind.None)
                recorder.OnStepped(replica.Id, replica.Machine, input);
            foreach (var effect in effects)
                recorder.OnEffect(replica.Id, replica.Machine, effect);
        }
    }
}
