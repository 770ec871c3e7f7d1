using System.Text.Json;
using System.Threading.Channels;
using Microsoft.Extensions.Logging.Testing;
using OrleansPbft.Client;
using OrleansPbft.Testing;
using OrleansPbft.Tests;

namespace OrleansPbft.ReplicatedGrains.Tests;

/// <summary>A call of an observer is an event for the client that has made the observer.</summary>
public sealed class ObserverTests
{
    private static CancellationToken Cancelled => TestContext.Current.CancellationToken;

    [Fact]
    public Task An_observer_gets_the_committed_calls_in_order() =>
        ObserveAsync(new ReplicatedGrainTester(typeof(ObservedGrain)).GetGrainFactory());

    [Theory]
    [Trait("Category", "Long")]
    [InlineData(false)]
    [InlineData(true)]
    public async Task An_observer_gets_the_committed_calls_in_order_from_a_silo(bool isThroughOrleans)
    {
        var builder = HostTests.Builder(1);
        builder.ConfigureSilo(
            static (_, silo) => HostTests.AddGrain(silo.AddPbftLocalCluster(), typeof(ObservedGrain))
        );
        await using var cluster = builder.Build();
        await cluster.DeployAsync(Cancelled);
        await using var client = await PbftClient.ConnectAsync(
            new PbftClientOptions { Key = KeyPair.Create() }.UseOrleans(cluster.Client),
            Cancelled
        );

        await ObserveAsync(isThroughOrleans ? cluster.Client : client.GetGrainFactory());
    }

    [Fact]
    public async Task A_client_neither_reads_nor_passes_the_observers_of_another()
    {
        var grains = new ReplicatedGrainTester(typeof(ObservedGrain));
        var ada = grains.SignInAs("ada");
        grains.Run(
            new("ObservedGrain", "a", "Subscribe", [JsonSerializer.SerializeToElement("/1")]),
            isReadOnly: false
        );
        await grains.GetGrain<IObservedGrain>("a").Notify("first");
        Assert.Single(CallsFor(ada));

        grains.SignInAs("eve");

        Assert.Empty(CallsFor(ada));
        var refusal = Assert.Throws<PbftOperationException>(() =>
            grains.Run(
                new("ObservedGrain", "a", "Subscribe", [JsonSerializer.SerializeToElement($"{ada}/2")]),
                isReadOnly: false
            )
        );
        Assert.Contains("another client", refusal.Message, StringComparison.Ordinal);
        grains.Run(
            new("ObservedGrain", "a", "Unsubscribe", [JsonSerializer.SerializeToElement("/1")]),
            isReadOnly: false
        );
        await grains.GetGrain<IObservedGrain>("a").Notify("first");
        grains.Client = ada;
        Assert.Equal(2, CallsFor(ada).Count);

        IReadOnlyList<GrainEventDocument> CallsFor(ClientId client) =>
            grains
                .Run(GrainCall.ReadEvents(ObserverCall.Log, $"{client}", after: null), isReadOnly: true)
                .Deserialize<EventPage>(GrainClient.Json)!
                .Events;
    }

    [Fact]
    public async Task A_call_does_not_store_the_version_of_an_assembly()
    {
        var grains = new ReplicatedGrainTester(typeof(ObservedGrain));
        grains.Run(
            new("ObservedGrain", "a", "Subscribe", [JsonSerializer.SerializeToElement("/1")]),
            isReadOnly: false
        );

        await grains.GetGrain<IObservedGrain>("a").Notify("first");

        Assert.Contains(
            $"{typeof(IMessageObserver).FullName}, {typeof(IMessageObserver).Assembly.GetName().Name}\"",
            grains.Export(),
            StringComparison.Ordinal
        );
    }

    [Fact]
    public async Task An_observer_that_has_got_a_lost_call_is_reported_and_gets_the_later_calls()
    {
        var (tester, log) = (new ReplicatedGrainTester(typeof(ObservedGrain)), new FakeLogger());
        var grains = tester.GetGrainFactory(log);
        var (grain, observer) = (grains.GetGrain<IObservedGrain>("a"), new MessageObserver());
        await grain.Subscribe(grains.CreateObjectReference<IMessageObserver>(observer));
        await grain.Notify("survivor");
        var backup = tester.Export();
        await grain.Notify("lost");
        Assert.Equal(("survivor", "lost"), (await observer.NextAsync(), await observer.NextAsync()));

        tester.Import(backup);

        await HostTests.EventuallyAsync(() => Task.FromResult(log.Collector.Count > 0));
        Assert.IsType<PbftEventsExpiredException>(log.LatestRecord.Exception);
        await grain.Notify("later");
        Assert.Equal("later", await observer.NextAsync());
    }

    private static async Task ObserveAsync(IGrainFactory grains)
    {
        var (grain, observer) = (grains.GetGrain<IObservedGrain>("a"), new MessageObserver());
        var reference = grains.CreateObjectReference<IMessageObserver>(observer);
        await grain.Subscribe(reference);
        await grain.Subscribe(reference);

        await grain.Notify("first");
        await Assert.ThrowsAsync<ArgumentException>(() => grain.Notify(""));
        await grain.Unsubscribe(reference);
        await grain.Notify("missed");
        await grain.Subscribe(reference);
        await grain.Notify("second");

        Assert.Equal(("first", "second"), (await observer.NextAsync(), await observer.NextAsync()));
    }

    private sealed class MessageObserver : IMessageObserver
    {
        private readonly Channel<string> _messages = Channel.CreateUnbounded<string>();

        public Task<string> NextAsync() => _messages.Reader.ReadAsync(Cancelled).InTime();

        public Task OnMessage(string message) => _messages.Writer.WriteAsync(message).AsTask();
    }
}

public interface IMessageObserver : IGrainObserver
{
    Task OnMessage(string message);
}

public interface IObservedGrain : IReplicatedGrain, IGrainWithStringKey
{
    Task Subscribe(IMessageObserver observer);

    Task Unsubscribe(IMessageObserver observer);

    Task Notify(string message);
}

public sealed class ObservedGrain : ReplicatedGrain, IObservedGrain
{
    private readonly HashSet<IMessageObserver> _observers = [];

    public Task Subscribe(IMessageObserver observer) => Task.FromResult(_observers.Add(observer));

    public Task Unsubscribe(IMessageObserver observer) => Task.FromResult(_observers.Remove(observer));

    public async Task Notify(string message)
    {
        foreach (var observer in _observers)
            await observer.OnMessage(message);
        ArgumentException.ThrowIfNullOrEmpty(message);
    }
}
