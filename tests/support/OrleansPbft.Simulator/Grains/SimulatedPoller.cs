using OrleansPbft.Client;
using OrleansPbft.Core;
using OrleansPbft.GrainStore;
using OrleansPbft.ReplicatedGrains;
using OrleansPbft.Simulator.Epochs;

namespace OrleansPbft.Simulator.Grains;

/// <summary>Polls for scheduled work whenever the <see cref="PollSchedule"/> of a silo's process says so.</summary>
internal sealed class SimulatedPoller(EpochRun run, SimulatedSilo silo, EpochClient client)
{
    private WorkClock? _clock;
    private PollSchedule _schedule = null!; // set with the clock
    private (Task Changed, Instant Until) _pause = (Task.CompletedTask, default);

    public void Tick(ReplicaProbe replica)
    {
        if (_clock != silo.Process!.Reminders)
            _schedule = new(_clock = silo.Process.Reminders);
        if (client.IsBusy || (!_pause.Changed.IsCompleted && run.Time.Now < _pause.Until))
            return;

        var rank = PollSchedule.RankOf(
            replica.Id,
            replica.Host.Monitor.Primary,
            replica.File.Current.Membership.Cluster.Replicas
        );
        var (wait, changed) = _schedule.Next(
            run.Clock.GetUtcNow(),
            rank,
            replica.Host.Loop.Shares.Clients.ScheduledWorkDelay
        );

        // A faulty silo polls when nothing is due, and hardly ever when it should.
        if (replica.IsFaulty ? !run.Random.Chance(10) : wait > TimeSpan.Zero)
            return;
        if (rank > 0 && !replica.IsFaulty)
            run.Report.Count(GrainWitness.PollsByBackups);
        var items = _schedule.CountItems(replica.File.Current.Options);
        client.Call(GrainCall.Service, [.. Enumerable.Repeat(GrainCall.Remind.Encode(), items)], (results, sequence) =>
        {
            _schedule.OnPolled(results);
            _pause = (changed, run.Time.Now.Plus(TimeLimits.PollStagger));
            foreach (var result in results.Where(static result => !AccountCalls.MustResend(result)))
            {
                if (AccountCalls.LacksEndorsements(result))
                    run.Grains!.Outcomes.PollFailed(sequence);
                else
                    run.Checker.Require(result.Status == ExecutionStatus.Done, $"Results: a poll returned {result}.");
            }
        });
    }
}
