using OrleansPbft.Simulator;
using OrleansPbft.Simulator.Drafts;

namespace OrleansPbft.Core.Tests;

/// <summary>Makes replicas whose second service needs endorsements, and the messages for that service.</summary>
public abstract class DraftTestBase
{
    /// <param name="noise">Replicas with different numbers compute different outcomes.</param>
    private protected static ReplicaUnderTest NewReplica(int self = 1, long noise = 0, SlowTrials? trials = null) =>
        new(self, secondService: new ScriptedService(noise), scheduler: trials);

    private protected static Request Call(long number = 1, int client = 1) =>
        new(
            Make.Id(number, client: client),
            [ServiceAddress.Add(Counter.Add(number), 1, 2)],
            Make.Bytes($"call {number} of {client}")
        );

    private protected static DraftCluster NewCluster(ulong seed, bool areDraftsLarge = false) =>
        new(seed, static () => new ScriptedService(), Call().Operations[0], areDraftsLarge);

    private protected static Draft DraftOf(long sequence, params Request[] requests) =>
        new(View.Initial, new(sequence), Make.Batch(Make.Noon, requests), new(0));

    private protected static EndorsedTrial LastTrialOf(ReplicaUnderTest replica) =>
        ((IReplicaState)replica.Replica).LastTrial!;

    /// <summary>Has a new replica try a draft for sequence number 1.</summary>
    private protected static EndorsedTrial Try(Draft draft, int self, long noise = 0)
    {
        var replica = NewReplica(self, noise);
        replica.Step(draft);
        return LastTrialOf(replica);
    }

    /// <summary>Proposes the outcomes of a trial. The proof is left out, because only the verifier needs it.</summary>
    private protected static PrePrepare ProposalOf(EndorsedTrial trial, bool failsNext = false) =>
        Make.PrePrepare(
            trial.Endorsement.Sequence.Value,
            BatchEncoding.Encode(trial.Draft, new(trial.Endorsement.Base, trial.Outcomes, failsNext, []))
        );

    /// <summary>Shows a replica a certified checkpoint that it cannot reach, so that it fetches the state.</summary>
    private protected static void LeaveBehind(ReplicaUnderTest replica)
    {
        var digest = Make.Digest("a later state");
        var signed = Enumerable.Range(1, 3).Select(sender => new Checkpoint(new(40), digest, new(sender)));
        replica.Step(new StableCheckpoint(new(new(new(40), digest), [.. signed]), new(3)));
        replica.Tick(2 * replica.Options.StatusInterval);
        Assert.Equal(ReplicaCondition.Behind, replica.Replica.Condition);
    }

    /// <summary>Lets a trial last until the test calls <see cref="Finish"/>.</summary>
    private protected sealed class SlowTrials : IReplicaScheduler
    {
        private ServiceJob? _job;

        public bool IsDebugged { get; set; }

        public void Finish(ReplicaUnderTest replica)
        {
            _job!.Run(monitor: null);
            _job.IsDone = true;
            replica.Step(Input.Tick);
        }

        public void Start(ServiceJob job) => _job = job;

        public void Start(Job job) => InlineScheduler.Instance.Start(job);

        public bool TryBeginBatch() => true;

        public bool TryRequeue(Read read) => false;

        public Workload SwitchTo(Workload workload) => default;
    }
}
