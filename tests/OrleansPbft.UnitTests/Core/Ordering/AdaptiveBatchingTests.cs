namespace OrleansPbft.Core.Tests;

/// <summary>
/// The leader delays a batch while requests of many sessions keep arriving, and a faulty client can hardly exploit that
/// delay.
/// </summary>
public sealed class AdaptiveBatchingTests
{
    private static readonly TimeSpan Step = TimeSpan.FromMicroseconds(250);

    /// <summary>
    /// The primary admits eight requests per millisecond, as when it verifies their signatures. A batch takes three
    /// milliseconds.
    /// </summary>
    [Fact]
    public void Requests_that_stream_in_from_many_sessions_share_one_batch()
    {
        var cluster = Cluster();
        var stream = new Queue<Request>(
            Enumerable.Range(1, 100).Select(client => Make.Request(1, session: client, client))
        );
        List<long> batches = [];

        for (var i = 0; i < 1000; i++)
        {
            cluster.ForgetAll();
            for (var taken = 0; taken < 2 && stream.TryDequeue(out var request); taken++)
                cluster.Submit(request, to: 0);
            cluster.Pass(Step, step: Step);
            batches.AddRange(
                cluster.Events(0, ProtocolEventKind.Proposed).Select(static proposed => proposed.Requests)
            );
            foreach (var reply in cluster.RepliesOf(1))
                stream.Enqueue(Next(reply));
        }

        Assert.Equal([100, 100, 100], batches[^3..]);
    }

    /// <summary>
    /// The faulty client invents sessions, and sends a request just before each batching delay would end, to slow down
    /// the other clients.
    /// </summary>
    [Fact]
    [Trait("Category", "Nightly")]
    [Trait("Category", "Sweep")]
    public void A_client_that_trickles_requests_costs_the_others_about_half_their_throughput()
    {
        Assert.InRange(Answers(isAttacked: true) / (double)Answers(isAttacked: false), 0.45, 1);

        static int Answers(bool isAttacked)
        {
            var cluster = Cluster();
            var requests = Enumerable
                .Range(1, 64)
                .Select(static session => Make.Request(1, session, 2 + (session % 8)))
                .ToArray();
            var answers = 0;
            for (var i = 0; i < 3000; i++)
            {
                cluster.ForgetAll();
                foreach (var request in requests)
                    cluster.Submit(request, to: 0);
                if (isAttacked && i % 10 == 0)
                    cluster.Submit(Make.Request(1, session: 1_000_000 + i), to: 0);
                cluster.Pass(Step, step: Step);
                requests =
                [
                    .. cluster.RepliesOf(1).Where(static reply => reply.Request.Client != Make.Client(1)).Select(Next),
                ];
                if (i >= 1000)
                    answers += requests.Length;
            }

            return answers;
        }
    }

    private static ClusterUnderTest Cluster() =>
        new(configure: static o => o with { CheckpointInterval = 128, LogWindow = 256 }) { Latency = 4 * Step };

    private static Request Next(Reply reply) =>
        Make.Request(
            reply.Request.Number + 1,
            reply.Request.Session.Value & int.MaxValue,
            (int)reply.Request.Client.Value
        );
}
