using OrleansPbft.Services;
using OrleansPbft.Simulator;

namespace OrleansPbft.Core.Tests;

/// <summary>
/// A client is removed from the list of allowed clients while its requests are in flight. The primary rejects these
/// requests, and the backups must not suspect it for that.
/// </summary>
public sealed class RemovedClientTests
{
    private const int Operator = 1;
    private const int Alice = 2;

    private readonly List<ClientRegister> _lists = [];

    /// <summary>f + 1 backups have a request that the primary refuses. Nobody lies, so no view should end.</summary>
    [Theory]
    [Trait("Category", "Long")]
    [InlineData(4)]
    [InlineData(7)]
    public void Removing_a_client_causes_no_view_change(int replicas)
    {
        var cluster = Start(replicas, held: Enumerable.Range(0, replicas).TakeLast(((replicas - 1) / 3) + 1));

        for (var i = 0; i < 600; i++)
            Work(cluster, i, TimeSpan.FromMilliseconds(50));

        Assert.Equal(View.Initial, cluster[0].Replica.View);
    }

    /// <summary>
    /// Only one backup has the request. If it suspected every primary for that, one Byzantine replica could end views
    /// at will.
    /// </summary>
    [Fact]
    public void A_backup_does_not_suspect_for_ever()
    {
        var cluster = Start(replicas: 4, held: [3]);

        for (var i = 0; i < 600; i++)
        {
            if (i % 10 == 0)
                cluster.Suspect(cluster[0].Replica.View, 1);
            Work(cluster, i, TimeSpan.FromMilliseconds(100));
        }

        Assert.Empty(cluster.BroadcastBy<Suspect>(3));
        Assert.Equal(View.Initial, cluster[0].Replica.View);
    }

    /// <summary>No other request makes progress here, so a request that kept waiting would end the view.</summary>
    [Fact]
    public void The_request_of_a_removed_client_stops_waiting()
    {
        var cluster = Start(replicas: 4, held: [2, 3]);
        Assert.Equal(1, cluster[3].Replica.Pending);

        cluster.Pass(2 * cluster[3].Options.RequestTimeout);

        Assert.Equal((0, View.Initial), (cluster[3].Replica.Pending, cluster[3].Replica.View));
    }

    /// <summary>
    /// The refusal is not final, so the client must not be told that its session has expired. The client would then
    /// repeat the operation in a new session, and both requests could execute.
    /// </summary>
    [Fact]
    public void A_request_that_was_refused_is_executed_at_most_once_when_its_client_is_allowed_again()
    {
        var state = new ReplicatedState(new() { Cluster = new(4) }, new(42), new Counter(), CreateList(0));
        var output = new EffectBuffer();
        Execute(Make.Ping(client: Operator));
        Execute(Allow(1));
        Execute(Make.Ping(client: Alice));
        Execute(Remove(2));
        var payment = Ask(1, Alice, session: 2, To(0, Counter.Add(100)));
        Assert.Equal(ReplyStatus.NotListed, Execute(payment));
        var before = state.Services[0].State.Root;

        Execute(Allow(3));

        Assert.Equal(ReplyStatus.Executed, Execute(payment)); // a faulty replica kept it, and forwards it
        var paid = state.Services[0].State.Root;
        Execute(Remove(4));
        Execute(Allow(5));
        Assert.Equal(ReplyStatus.Executed, Execute(payment));
        Assert.NotEqual(before, paid);
        Assert.Equal(paid, state.Services[0].State.Root);

        ReplyStatus Execute(Request request)
        {
            output.Clear();
            state.Execute(state.LastExecuted.Next, Make.Batch(Make.Noon, request), View.Initial, new(0), output);
            return output.Effects[0].ReplyMessage.Status;
        }
    }

    /// <summary>
    /// After a crash of all replicas, an acknowledged removal may be back in the prepared state, and not yet executed.
    /// </summary>
    [Fact]
    public void A_read_that_waits_for_the_removal_of_its_client_is_not_answered()
    {
        var cluster = new ClusterUnderTest(4, createSecond: CreateList);
        cluster.Submit(Allow(1));
        cluster.Drop(MessageKind.Commit, to: 3);
        cluster.Submit(Remove(2));
        cluster.Give(3, Input.Of(Make.Read(1, Alice)));
        cluster.Give(3, Input.Of(Make.Read(1, Operator)));

        cluster.AllowAll();
        cluster.Pass(cluster[3].Options.RequestTimeout);

        var answers = cluster.Log.Where(static entry => entry.Effect.Kind == EffectKind.AnswerRead);
        Assert.Equal([Make.Client(Operator)], answers.Select(static entry => entry.Effect.ReadReplyMessage.Client));
    }

    private ClientRegister CreateList(int replica)
    {
        _lists.Add(new([(Make.Client(Operator), "operator")]) { RequiresConsent = false });
        return _lists[^1];
    }

    /// <summary>
    /// Makes a cluster that has just removed Alice. Some backups still have a request of hers, which reached the
    /// primary after that.
    /// </summary>
    private ClusterUnderTest Start(int replicas, IEnumerable<int> held)
    {
        var cluster = new ClusterUnderTest(
            replicas,
            static o => o with { CheckpointInterval = 64, LogWindow = 128, PrimaryTerm = TimeSpan.FromDays(1) },
            createSecond: CreateList
        );
        var forwards = true;
        cluster.Loses = (from, to, input) =>
            input.Kind == InputKind.Request
            // The real verifier rejects the requests of clients that are not on the list.
            && (!_lists[to].Allows(input.Request.Id.Client) || (!forwards && from >= 0));
        cluster.Submit(Make.Ping(client: Operator));
        cluster.Submit(Allow(1));
        cluster.Submit(Make.Ping(client: Alice));
        forwards = false;
        foreach (var replica in held)
            cluster.Submit(Ask(1, Alice, session: 2, To(0, [1])), replica);
        cluster.Settle();
        cluster.Submit(Remove(2));
        forwards = true;
        cluster.Settle();
        Assert.All(_lists, static list => Assert.False(list.Allows(Make.Client(Alice))));
        cluster.Forget();
        return cluster;
    }

    private static void Work(ClusterUnderTest cluster, int turn, TimeSpan time)
    {
        cluster.Submit(Ask(3 + turn, Operator, session: 1, To(0, [1])));
        cluster.Pass(time);
    }

    private static Request Allow(long number) => Change(number, new AllowClient($"{Make.Client(Alice)}", "alice"));

    private static Request Remove(long number) => Change(number, new RemoveClient($"{Make.Client(Alice)}"));

    private static Request Change(long number, ClientCommand command) =>
        Ask(number, Operator, session: 1, To(1, command.Encode()));

    private static ReadOnlyMemory<byte> To(int service, byte[] operation) =>
        ServiceAddress.Add(operation, service, services: 2);

    private static Request Ask(long number, int client, long session, ReadOnlyMemory<byte> operation) =>
        new(Make.Id(number, session, client), [operation], Make.Bytes($"request {client} {session} {number}"));
}
