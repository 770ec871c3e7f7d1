using System.Runtime.CompilerServices;
using OrleansPbft.Core;
using OrleansPbft.Security;

namespace OrleansPbft.Server.Tests;

public sealed class ReplyRouterTests
{
    private static readonly Envelope Reply = new(new byte[] { 1 }, origin: 2);

    [Fact]
    public void A_reply_reaches_all_listeners_of_its_client_and_no_others()
    {
        var router = new ReplyRouter();
        var one = new Sink();
        var two = new Sink();
        var stranger = new Sink();
        router.Register(Client(1), one);
        router.Register(Client(1), one); // registering twice does not duplicate replies
        router.Register(Client(1), two);
        router.Register(Client(2), stranger);

        Assert.True(router.Route(Client(1), new(2), Reply));
        Assert.False(router.Route(Client(3), new(2), Reply));

        Assert.Equal([new ReplicaId(2)], one.From);
        Assert.Equal([new ReplicaId(2)], two.From);
        Assert.Empty(stranger.From);
    }

    [Fact]
    public void An_unregistered_listener_gets_no_replies_and_is_forgotten()
    {
        var router = new ReplyRouter();
        var sink = new Sink();
        router.Register(Client(1), sink);

        router.Unregister(Client(1), sink);
        router.Unregister(Client(1), sink);

        Assert.False(router.Route(Client(1), new(0), Reply));
        Assert.Empty(sink.From);
        Assert.Equal(0, router.Count);
    }

    [Fact]
    public void An_unregistered_listener_is_not_kept_in_memory()
    {
        var router = new ReplyRouter();

        var listener = RegisterAndUnregister(router);
        GC.Collect();

        Assert.False(listener.IsAlive);
        GC.KeepAlive(router);
    }

    [Fact]
    public void A_listener_beyond_the_limit_replaces_the_oldest()
    {
        var router = new ReplyRouter();
        var sinks = Enumerable.Range(0, ReplyRouter.MaxSinks + 1).Select(static _ => new Sink()).ToArray();

        foreach (var sink in sinks)
            router.Register(Client(1), sink);
        router.Route(Client(1), new(0), Reply);

        Assert.Empty(sinks[0].From);
        Assert.All(sinks[1..], static sink => Assert.Single(sink.From));
    }

    [Fact]
    public void Clients_beyond_the_limit_replace_quiet_clients_and_not_an_active_client()
    {
        var router = new ReplyRouter(maxClients: 30);
        router.Register(Client(0), new Sink());

        for (var client = 1; client <= 300; client++)
        {
            router.Register(Client(client), new Sink());
            Assert.True(router.Route(Client(0), new(0), Reply));
        }

        Assert.False(router.Route(Client(100), new(0), Reply));
        Assert.True(router.Route(Client(300), new(0), Reply));
        Assert.Equal(30, router.Count);
    }

    [Fact]
    public void Processes_that_share_a_key_get_only_their_own_replies_on_their_latest_connection()
    {
        using var key = KeyPair.Create();
        using var macs = SessionKeys.OfClient(default, replicas: 4, key);
        var (router, limits) = (new ReplyRouter(), new WireLimits(new() { Cluster = new(4) }));
        var sinks = Enumerable.Range(0, 3 * ReplyRouter.MaxSinks).Select(static _ => new Sink()).ToArray();
        var moved = new Sink();

        foreach (var (process, sink) in sinks.Index())
            Assert.True(router.TryRegisterRequest(RequestOf(process).Envelope, sink));
        foreach (var process in Enumerable.Range(0, sinks.Length))
            Answer(process);
        Assert.False(router.TryRegisterRequest(RequestOf(0, macs).Envelope, moved));
        Answer(0);

        Assert.All(sinks.Append(moved), static sink => Assert.Single(sink.From));

        Core.Request RequestOf(int process, SessionKeys? sessions = null) =>
            new ClientSigner(default, key, limits, sessions: sessions).SignRequest(new(process + 1), 1, [new byte[1]]);

        void Answer(int process)
        {
            var reply = new Reply(
                View.Initial,
                RequestOf(process).Id,
                SequenceNumber.Zero,
                ReplyStatus.Busy,
                default,
                new(0)
            );
            var signed = new ReplicaSigner(default, new(0), key).SignReplies([reply])[0];
            Assert.True(router.Route(key.ClientId, new(0), new(signed, origin: 0)));
        }
    }

    [MethodImpl(MethodImplOptions.NoInlining)] // so that no local variable of the caller refers to the listener
    private static WeakReference RegisterAndUnregister(ReplyRouter router)
    {
        var sink = new Sink();
        router.Register(Client(1), sink);
        router.Unregister(Client(1), sink);
        return new(sink);
    }

    private static ClientId Client(int id) => new((UInt128)id);

    private sealed class Sink : IReplySink
    {
        public List<ReplicaId> From { get; } = [];

        public void Send(ReplicaId from, in Envelope envelope) => From.Add(from);
    }
}
