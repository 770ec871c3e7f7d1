using OrleansPbft.Tests;

namespace OrleansPbft.Core.Tests;

/// <summary>
/// Whatever a Byzantine primary does with its terms, 64 clients keep half of their throughput over a minute.
/// </summary>
/// <remarks>
/// The first f replicas are Byzantine, so their terms follow each other. They never resign, and suspect nobody.
/// </remarks>
public sealed class ThroughputFloorTests
{
    private const int Clients = 64;
    private static readonly TimeSpan Latency = TimeSpan.FromMilliseconds(20);

    public enum Attack
    {
        /// <summary>
        /// The primary ignores clients, and orders forwarded requests just before the backups' time-out.
        /// </summary>
        Slow,

        /// <summary>
        /// The primary answers just before clients would retransmit, so no backup ever holds a request.
        /// </summary>
        SlowUnnoticed,

        /// <summary>
        /// The primary answers Busy, which delays the clients' retransmission to the backups, and is slow after that.
        /// </summary>
        Busy,

        /// <summary>The primary sends its NEW-VIEW just before the time-out, and is slow after that.</summary>
        LateAndSlow,

        /// <summary>The primary sends nothing during its term.</summary>
        Silent,

        /// <summary>The primary serves only one client.</summary>
        Censoring,
    }

    public static IEnumerable<TheoryDataRow<int, Attack>> Attacks =>
        Enum.GetValues<Attack>()
            .SelectMany(static attack =>
                new TheoryDataRow<int, Attack>[]
                {
                    new TheoryDataRow<int, Attack>(4, attack).NightlyUnless(attack is Attack.Slow or Attack.Censoring),
                    new(7, attack) { Traits = { ["Category"] = ["Nightly"] } },
                }
            );

    [Theory]
    [Trait("Category", "Long")]
    [MemberData(nameof(Attacks))]
    public void Clients_keep_half_of_their_throughput(int replicas, Attack attack)
    {
        var faulty = new ClusterSize(replicas).MaxFaulty;
        var unharmed = new ClosedLoopClients(Cluster(replicas, neverResigning: replicas), Clients);
        unharmed.Run(seconds: 0.4);
        var healthy = unharmed.Run(seconds: 3);
        var cluster = Cluster(replicas, neverResigning: faulty);
        var clients = new ClosedLoopClients(cluster, Clients);
        cluster.Loses = (from, to, input) =>
            (
                from >= 0
                && from < faulty
                && (input.Kind == InputKind.Suspect || (attack == Attack.Silent && Leads(from)))
            ) || (to < faulty && input.Kind == InputKind.Request && Drops(input.Request, from, to));
        cluster.Holds = (from, to, input) =>
            (attack, input.Kind) switch
            {
                (Attack.Slow or Attack.Busy or Attack.LateAndSlow, InputKind.Request) when to < faulty =>
                    UntilMultipleOf(milliseconds: 1800),
                (Attack.SlowUnnoticed, InputKind.Request) when to < faulty && Leads(to) => TimeSpan.FromMilliseconds(
                    400
                ),
                (Attack.LateAndSlow, InputKind.NewView) when from < faulty => TimeSpan.FromMilliseconds(1800),
                _ => default,
            };

        var fraction = clients.Run(seconds: 60) / healthy;

        Assert.InRange(fraction, 0.5, 0.99);

        bool Leads(int replica) => cluster[replica].Replica.View.Number % replicas == replica;

        TimeSpan UntilMultipleOf(int milliseconds) =>
            TimeSpan.FromMicroseconds((1000L * milliseconds) - (cluster.Now.Microseconds % (1000L * milliseconds)));

        bool Drops(Request request, int from, int to)
        {
            if (attack == Attack.Busy && from < 0)
            {
                clients.Inject(
                    Reply.Refuse(
                        request,
                        cluster[to].Replica.View,
                        ReplyStatus.Busy,
                        RetryHint.Encode(TimeSpan.FromMinutes(1)),
                        new(to)
                    )
                );
            }

            return attack == Attack.Censoring
                ? request.Id.Client != Make.Client(1)
                : attack != Attack.SlowUnnoticed && from < 0;
        }
    }

    /// <summary>
    /// The victim asks once. Its request waits at the backups, so it waits for f terms and no longer.
    /// </summary>
    [Theory]
    [InlineData(4)]
    [InlineData(7)]
    public void A_censored_request_is_executed_under_the_next_correct_primary(int replicas)
    {
        var faulty = new ClusterSize(replicas).MaxFaulty;
        var cluster = Cluster(replicas, neverResigning: faulty);
        var colluder = new ClosedLoopClients(cluster, count: 1);
        var censored = Make.Request(1, session: 2);
        cluster.Loses = (_, to, input) =>
            to < faulty && input.Kind == InputKind.Request && input.Request.Id == censored.Id;
        cluster.Submit(censored);

        colluder.Run(seconds: 5 * faulty);
        Assert.Empty(cluster[3].Service.Applied);
        colluder.Run(seconds: 0.5 * faulty);

        Assert.Single(cluster[3].Service.Applied);
        Assert.Equal(new View(faulty), cluster[3].Replica.View);
    }

    private static ClusterUnderTest Cluster(int replicas, int neverResigning)
    {
        var started = 0;
        return new(replicas, o =>
            o with
            {
                CheckpointInterval = 128,
                LogWindow = 256,
                PrimaryTerm = started++ < neverResigning ? TimeSpan.FromDays(1) : o.PrimaryTerm,
            }
        )
        {
            Latency = Latency,
        };
    }
}
