namespace OrleansPbft.Core.Tests;

/// <summary>
/// A faulty primary censors a victim client. Colluding clients fill the backups' pools to get
/// the victim's only request evicted.
/// </summary>
public sealed class OnlyRequestEvictedTests
{
    private const int Victim = 1000;
    private const int Large = 256 << 10; // MaxRequestBytes; 256 of them fill MaxPendingBytes
    private const int Colluders = 256;

    /// <summary>
    /// The primary's term ends even if no backup holds the request, and the victim's retransmission then succeeds.
    /// </summary>
    /// <param name="bytes">
    /// The size of the requests that fill the room: the same as the censored one, or smaller, so that only the censored
    /// one is evicted.
    /// </param>
    /// <param name="later">
    /// The size of the request that the last colluder sends once the room is full. 0 if it sends none (control).
    /// </param>
    [Theory]
    [Trait("Category", "Nightly")]
    [Trait("Category", "Sweep")]
    [InlineData(Large, 0)]
    [InlineData(Large, 10)]
    [InlineData(Large - 1, 0)]
    [InlineData(Large - 1, Large - 1)]
    public void A_censored_request_executes_under_the_next_primary_even_if_others_try_to_evict_it(int bytes, int later)
    {
        var step = TimeSpan.FromMilliseconds(5);
        var cluster = new ClusterUnderTest(configure: static o =>
            o with
            {
                CheckpointInterval = 128,
                LogWindow = 256,
                MaxPendingBytes = 64 << 20,
            }
        )
        {
            Latency = step,
        };
        Assert.Equal((64 << 20, Large), (cluster[1].Options.MaxPendingBytes, cluster[1].Options.MaxRequestBytes));
        cluster.WarmUp(Victim, step);
        var colluders = new HonestClients(cluster, first: 1, Colluders);
        cluster.Forget();

        // 1. The primary hears neither the victim nor what backups forward. It always serves the colluders.
        cluster.Loses = static (from, to, input) =>
            to == 0 && input.Kind == InputKind.Request && (from > 0 || input.Request.Id.Client == Make.Client(Victim));
        colluders.Ask();
        cluster.Pass(TimeSpan.FromSeconds(0.3), AskAgain, step);

        // 2. The victim asks all replicas, and its request is admitted.
        var wanted = Of(Victim, Large);
        cluster.SubmitToBackups(wanted);
        cluster.Pass(2 * step, AskAgain, step);
        Assert.Equal(1, cluster[1].Replica.Pending);

        // 3. All colluders but one fill the room, each with one request. Then the last colluder comes.
        for (var client = 1; client < Colluders; client++)
            cluster.SubmitToBackups(Of(client, bytes));
        cluster.Pass(2 * step, AskAgain, step);
        Assert.Equal(Colluders, cluster[1].Replica.Pending);
        if (later > 0)
            cluster.SubmitToBackups(Of(Colluders, later));

        // 4. The victim asks again, as clients do.
        var began = cluster.Now;
        for (var second = 1; second <= 8 && !IsExecuted(); second++)
        {
            cluster.Pass(TimeSpan.FromSeconds(1), () => AskAgain() || IsExecuted(), step);
            if (second is 1 or 3 or 7)
                cluster.SubmitToBackups(wanted);
        }

        Assert.True(IsExecuted(), $"after {cluster.Now.Since(began)}: {cluster}; {cluster[1].Replica.Pending} wait");
        Assert.Equal(new View(1), cluster[1].Replica.View);

        static Request Of(int client, int bytes) => new(Make.Id(1, session: 2, client), [new byte[1]], new byte[bytes]);

        bool IsExecuted() => cluster[1].State.Answer(wanted, default, default) is not null;

        bool AskAgain()
        {
            foreach (var member in cluster.Members)
                member.Journal.Clear(); // no restarts here
            return colluders.AskAgain();
        }
    }
}
