namespace OrleansPbft.Server.Tests;

public sealed class JobThreadsTests
{
    [Fact]
    public void No_job_waits_for_another_while_threads_are_started_and_reused()
    {
        var (threads, limit) = (new JobThreads(), TimeSpan.FromMinutes(1));
        for (var round = 0; round < 100; round++)
        {
            var jobs = 1 + (round % 7);
            var allRunning = new Barrier(jobs + 1); // not disposed of, because the jobs leave it later
            for (var job = 0; job < jobs; job++)
                threads.Start(() => allRunning.SignalAndWait(limit));

            Assert.True(allRunning.SignalAndWait(limit, TestContext.Current.CancellationToken));
        }
    }
}
