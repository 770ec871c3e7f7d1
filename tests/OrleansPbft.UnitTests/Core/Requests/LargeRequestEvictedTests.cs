namespace OrleansPbft.Core.Tests;

/// <summary>
/// A faulty primary censors a victim client that sends a large request. The backups' pools are not full, but colluding
/// clients use up their shares and try to get the victim's only request evicted.
/// </summary>
[Trait("Category", "Long")]
public sealed class LargeRequestEvictedTests
{
    private const int Victim = 1;
    private const int Small = 180; // bytes: no signed request is much smaller
    private static readonly TimeSpan Step = TimeSpan.FromMilliseconds(5);

    /// <summary>
    /// To admit the first request of a client, a replica evicts the last request of the client that has most.
    /// </summary>
    /// <param name="colluders">
    /// Faulty clients, which share the places evenly: 315 each if there are 12, and 1,365 each if there are 2.
    /// </param>
    /// <param name="bytes">
    /// The size of the victim's request. In the attack, it exceeds the pending bytes of any one colluder.
    /// </param>
    /// <param name="isEvicted">
    /// True if the first colluder, which has requests waiting, sends another request after the victim's request.
    /// False is the control.
    /// </param>
    [Theory]
    [InlineData(12, 64 << 10, false)]
    [InlineData(12, 1 << 10, true)] // control: each colluder has more bytes pending than the victim
    [InlineData(12, 64 << 10, true)]
    [InlineData(2, 256 << 10, true)] // MaxRequestBytes
    public void A_censored_request_executes_under_the_next_primary_even_if_it_is_large(
        int colluders,
        int bytes,
        bool isEvicted
    )
    {
        var cluster = new ClusterUnderTest(configure: static o =>
            o with
            {
                CheckpointInterval = 128,
                LogWindow = 256,
                MaxPendingBytes = 64 << 20,
            }
        )
        {
            Latency = Step,
        };
        Assert.Equal((4096, 64 << 20), (cluster[1].Options.MaxPendingRequests, cluster[1].Options.MaxPendingBytes));
        cluster.WarmUp(Victim, Step);

        // 1. From now on the primary hears neither the victim nor what backups forward.
        var wanted = new Request(Make.Id(1, client: Victim), [new byte[1]], new byte[bytes]);
        cluster.Loses = (from, to, input) =>
            to == 0 && input.Kind == InputKind.Request && (from > 0 || input.Request.Id == wanted.Id);

        // 2. The client asks all replicas: after 1 s, 3 s and 7 s, as ClientSession does.
        var began = cluster.Now;
        var (wait, next, made) = (1.0, 1.0, 0L);
        while (!IsOver() && next < 8)
        {
            if (cluster.Pass(TimeSpan.FromSeconds(next - 0.2) - cluster.Now.Since(began), IsOver, Step))
                break;

            // 3. Just before that, the colluders take their share of the backups' places.
            var ofFirst = new List<Request>();
            for (var i = 0; i < (colluders == 2 ? 1365 : 330); i++)
            {
                ofFirst.Add(Sized(Make.Id(1, 1_000_000 + ++made, 10)));
                cluster.SubmitToBackups(ofFirst[^1]);
                if (i % 256 == 255)
                    Pass(0.005);
            }

            Pass(0.01);
            for (var i = 0; i < (colluders == 2 ? 1365 : 320); i++)
            {
                for (var colluder = 1; colluder < colluders; colluder++)
                    cluster.SubmitToBackups(Sized(Make.Id(1, 1_000_000 + ++made, 10 + colluder)));
                if (i % 32 == 31)
                    Pass(0.005);
            }

            Pass(next - cluster.Now.Since(began).TotalSeconds);
            cluster.Submit(wanted, to: 0);
            cluster.SubmitToBackups(wanted);
            Pass(0.02);

            // 4. The first colluder sends another request. Then the primary has its requests executed, in time.
            if (isEvicted)
                cluster.SubmitToBackups(Sized(Make.Id(1, 1_000_000 + ++made, 10)));
            Pass(0.02);
            foreach (var request in ofFirst)
                cluster.Submit(request, to: 0);
            Pass(0.1);

            wait = Math.Min(8, 2 * wait);
            next += wait;
        }

        cluster.Pass(TimeSpan.FromSeconds(2), IsOver, Step);
        Assert.True(IsOver(), $"after {cluster.Now.Since(began)}: {cluster}; {cluster[1].Replica.Pending} wait");
        Assert.Equal(new View(1), cluster[1].Replica.View);

        bool IsOver() => cluster[1].State.Answer(wanted, default, default) is not null;

        static Request Sized(RequestId id) => new(id, [new byte[1]], new byte[Small]);

        void Pass(double seconds) => cluster.PassUnrecorded(seconds, Step);
    }
}
