using OrleansPbft.Core;
using OrleansPbft.Core.Tests;
using OrleansPbft.Simulator.Drafts;

namespace OrleansPbft.Simulator.Tests;

/// <summary>Attacks on the timing of drafts, and what the defences cost, with four to seven replicas.</summary>
public sealed class DraftTimingTests(ITestOutputHelper output) : DraftTestBase
{
    /// <summary>More than the messages of a call take.</summary>
    private static readonly TimeSpan Messages = TimeSpan.FromMilliseconds(15);

    public static TheoryData<string> HeldBatches => [.. Enum.GetNames<HeldBatch>()];

    [Theory, MemberData(nameof(HeldBatches))]
    [Trait("Category", "Long")]
    public void A_primary_cannot_hold_back_a_batch_and_commit_it_later(string held) =>
        ForEachSeed(cluster => new HoldBackAttack(cluster, Enum.Parse<HeldBatch>(held)).Run());

    [Theory]
    [Trait("Category", "Long")]
    [InlineData(1, 1900, 0)]
    [InlineData(1, 0, 1900)]
    [InlineData(1000, 0, 0)]
    [InlineData(1000, 0, 1900)]
    public void A_primary_gains_time_only_in_proportion_to_a_trial(int trialMs, int firstDelayMs, int lastDelayMs) =>
        ForEachSeed(cluster =>
        {
            var waited = new StallAttack(cluster, Ms(trialMs), Ms(firstDelayMs), Ms(lastDelayMs)).Run();

            output.WriteLine($"The call has waited for {waited.TotalSeconds:0.00} s.");
            Assert.True(waited > (firstDelayMs == 0 ? cluster.Options.PrimaryTerm : cluster.Options.ViewChangeTimeout));
        });

    [Theory]
    [Trait("Category", "Long")]
    [InlineData(0)]
    [InlineData(400)]
    public void Skipping_neither_fails_a_correct_call_nor_defers_a_bad_call_for_ever(int overduePerMille)
    {
        List<BatchOutcome?> outcomes = [];
        ForEachSeed(cluster =>
        {
            new SkipAttack(cluster).Run(overduePerMille);
            outcomes.AddRange(cluster.Executed.Select(static executed => executed.Batch.Outcome));
        });

        Assert.Contains(outcomes, static outcome => outcome is { FailsNext: true });
        Assert.Contains(outcomes, static outcome => outcome is { Outcomes: [{ IsEmpty: true }, ..] });
    }

    [Theory]
    [InlineData(5)]
    [InlineData(500)]
    public void A_call_succeeds_if_all_but_f_plus_1_replicas_refuse_it(int callMs) =>
        ForEachSeed(cluster =>
        {
            var first = cluster.Random.Between(0, cluster.Size.Replicas - cluster.Size.WeakQuorum);
            cluster.TimingOf = (replica, _) =>
                replica >= first && replica < first + cluster.Size.WeakQuorum
                    ? new(cluster.Random.Between(Ms(callMs), 1.9 * Ms(callMs)))
                    : new(TimeSpan.Zero, IsAbandoned: true);

            Assert.Equal(ExecutionStatus.Done, cluster.CallAndWait().Status);
            Assert.Equal(View.Initial, cluster.View);
        });

    [Theory]
    [InlineData(5, 105)]
    [InlineData(300, 600)]
    [InlineData(800, 1000)]
    [InlineData(1900, 1900)]
    public void Silent_replicas_delay_a_failure_briefly_and_the_primary_stays(int callMs, int answerMs) =>
        ForEachSeed(cluster =>
        {
            foreach (var silent in cluster.Replicas.TakeLast(cluster.Size.MaxFaulty))
                silent.Crash();
            cluster.TimingOf = (replica, _) => replica == 0 ? new(Ms(callMs)) : new(TimeSpan.Zero, IsAbandoned: true);

            var (status, latency) = cluster.CallAndWait();

            output.WriteLine($"The call has failed after {latency.TotalMilliseconds:0} ms.");
            Assert.NotEqual(ExecutionStatus.Done, status);
            Assert.InRange(latency, TimeSpan.Zero, Ms(answerMs) + Messages);
            Assert.Equal(View.Initial, cluster.View);
        });

    [Fact]
    public void Replicas_that_are_down_are_waited_for_once_and_again_after_they_have_endorsed() =>
        ForEachSeed(static cluster =>
        {
            var firstDown = cluster.Size.Replicas - cluster.Size.MaxFaulty;
            var down = cluster.Replicas.Skip(firstDown).ToList();
            cluster.TimingOf = (replica, _) =>
                replica < firstDown ? new(TimeSpan.Zero, IsAbandoned: replica > 0) : new(Messages);
            down.ForEach(static replica => replica.Crash());

            Assert.True(cluster.CallAndWait().Latency > Messages);
            Assert.True(cluster.CallAndWait().Latency < Messages);

            down.ForEach(static replica => replica.Restart());
            cluster.Pass(cluster.Options.RequestTimeout);
            cluster.CallAndWait();
            cluster.Pass(2 * Messages);
            Assert.Equal(ExecutionStatus.Done, cluster.CallAndWait().Status);
        });

    [Theory]
    [InlineData(1)]
    [InlineData(9000)]
    public void A_correct_cluster_orders_a_call_in_one_batch_and_then_stays_quiet(int callMs) =>
        ForEachSeed(cluster =>
        {
            cluster.TimingOf = (_, _) => new(cluster.Random.Between(0.9 * Ms(callMs), Ms(callMs)));

            Assert.InRange(cluster.CallAndWait().Latency, TimeSpan.Zero, Ms(callMs) + Messages);
            var answered = cluster.Time.Now;
            cluster.Pass(2 * cluster.Options.PrimaryTerm);

            Assert.Single(cluster.Executed);
            Assert.True(cluster.LastActivity < answered.Plus(cluster.Options.RequestTimeout));
        });

    [Fact]
    public void False_null_requests_cause_few_empty_batches_and_no_view_change() =>
        ForEachSeed(static cluster =>
        {
            var (options, liar) = (cluster.Options, cluster.Size.Replicas - 1);
            while (cluster.Time.Elapsed < options.PrimaryTerm)
            {
                for (var backup = 1; backup < liar; backup++)
                    cluster.Send(backup, new NullRequest(new(options.LogWindow), new(liar)));
                cluster.Pass(Messages);
            }

            Assert.InRange(
                cluster.Executed.Count,
                1,
                options.Pipeline * (4 * options.PrimaryTerm / options.RequestTimeout)
            );
            Assert.Equal(View.Initial, cluster.View);
        });

    [Fact]
    public void Only_f_plus_1_replicas_try_a_large_draft() =>
        WithLargeDrafts(static cluster =>
        {
            var trials = 0;
            cluster.TimingOf = (_, _) => new(Ms(++trials));

            Assert.Equal(ExecutionStatus.Done, cluster.CallAndWait().Status);
            cluster.Pass(cluster.Options.RequestTimeout);

            Assert.Equal(cluster.Size.WeakQuorum, trials);
            Assert.All(cluster.Replicas, static replica => Assert.Equal(1, replica.Machine.LastExecuted.Value));
        });

    [Fact]
    public void A_large_draft_goes_to_all_at_once_if_a_chosen_replica_refuses_it() =>
        WithLargeDrafts(static cluster =>
        {
            cluster.TimingOf = static (replica, _) => new(TimeSpan.Zero, IsAbandoned: replica == 1);

            var (status, latency) = cluster.CallAndWait();

            Assert.Equal(ExecutionStatus.Done, status);
            Assert.InRange(latency, TimeSpan.Zero, Messages);
        });

    [Fact]
    public void An_endorser_that_is_down_delays_one_large_draft_briefly() =>
        WithLargeDrafts(static cluster =>
        {
            cluster.Replicas[1].Crash();

            var latencies = Enumerable.Range(0, 20).Select(_ => cluster.CallAndWait().Latency).ToList();

            Assert.InRange(Assert.Single(latencies, static latency => latency > Messages), Ms(125), Ms(125) + Messages);
        });

    [Fact]
    public void An_endorser_that_is_down_is_not_chosen_again_for_slow_drafts() =>
        WithLargeDrafts(static cluster =>
        {
            cluster.Replicas[1].Crash();
            cluster.TimingOf = static (_, _) => new(Ms(600));

            var latencies = Enumerable.Range(0, 4).Select(_ => cluster.CallAndWait().Latency).ToList();

            Assert.Single(latencies, static latency => latency > Ms(600) + Messages);
        });

    [Fact]
    public void A_slow_large_draft_does_not_cost_the_primary_its_view() =>
        WithLargeDrafts(static cluster =>
        {
            cluster.TimingOf = static (_, _) => new(Ms(9000));

            Assert.InRange(cluster.CallAndWait().Latency, TimeSpan.Zero, Ms(9500) + Messages); // so no second trial
        });

    private void WithLargeDrafts(Action<DraftCluster> run) => ForEachSeed(run, areDraftsLarge: true);

    private static TimeSpan Ms(int milliseconds) => TimeSpan.FromMilliseconds(milliseconds);

    private void ForEachSeed(Action<DraftCluster> run, bool areDraftsLarge = false)
    {
        for (var seed = 0; seed < NewSeeds.Count("PBFT_SIM_DRAFT_SEEDS", 4); seed++)
        {
            using var cluster = NewCluster((ulong)seed, areDraftsLarge);
            output.WriteLine($"Seed {seed} has {cluster.Size.Replicas} replicas.");
            run(cluster);
        }
    }
}
