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
        ObserveAsync(new ReplicatedGrainTester(typeof(Doorbell)).GetGrainFactory());

    [Theory]
    [Trait("Category", "Long")]
    [InlineData(false)]
    [InlineData(true)]
    public async Task The_same_holds_in_a_silo(bool isThroughOrleans)
    {
        var builder = HostTests.Builder(1);
        builder.ConfigureSilo(static (_, silo) => HostTests.AddGrain(silo.AddPbftLocalCluster(), typeof(Doorbell)));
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
        var grains = new ReplicatedGrainTester(typeof(Doorbell));
        var ada = grains.SignInAs("ada");
        grains.Run(new("Doorbell", "front", "Subscribe", [JsonSerializer.SerializeToElement("/1")]), isReadOnly: false);
        await grains.GetGrain<IDoorbell>("front").Ring("postman");
        Assert.Single(CallsFor(ada));

        grains.SignInAs("eve");

        Assert.Empty(CallsFor(ada));
        var refusal = Assert.Throws<PbftOperationException>(() =>
            grains.Run(
                new("Doorbell", "front", "Subscribe", [JsonSerializer.SerializeToElement($"{ada}/2")]),
                isReadOnly: false
            )
        );
        Assert.Contains("another client", refusal.Message, StringComparison.Ordinal);
        grains.Run(
            new("Doorbell", "front", "Unsubscribe", [JsonSerializer.SerializeToElement("/1")]),
            isReadOnly: false
        );
        await grains.GetGrain<IDoorbell>("front").Ring("postman");
        grains.Client = ada;
        Assert.Equal(2, CallsFor(ada).Count);

        IReadOnlyList<GrainEventDocument> CallsFor(ClientId client) =>
            grains
                .Run(GrainCall.ReadEvents(EventLog.Observers, $"{client}", after: null), isReadOnly: true)
                .Deserialize<EventPage>(GrainClient.Json)!
                .Events;
    }

    [Fact]
    public async Task A_call_does_not_store_the_version_of_an_assembly()
    {
        var grains = new ReplicatedGrainTester(typeof(Doorbell));
        grains.Run(new("Doorbell", "front", "Subscribe", [JsonSerializer.SerializeToElement("/1")]), isReadOnly: false);

        await grains.GetGrain<IDoorbell>("front").Ring("postman");

        Assert.Contains(
            $"{typeof(IResident).FullName}, {typeof(IResident).Assembly.GetName().Name}\"",
            grains.Export(),
            StringComparison.Ordinal
        );
    }

    [Fact]
    public async Task An_observer_that_has_got_a_lost_call_is_reported_and_gets_the_later_calls()
    {
        var (tester, log) = (new ReplicatedGrainTester(typeof(Doorbell)), new FakeLogger());
        var grains = tester.GetGrainFactory(log);
        var (bell, resident) = (grains.GetGrain<IDoorbell>("front"), new Resident());
        await bell.Subscribe(grains.CreateObjectReference<IResident>(resident));
        await bell.Ring("survivor");
        var backup = tester.Export();
        await bell.Ring("lost");
        Assert.Equal(("survivor", "lost"), (await resident.NextAsync(), await resident.NextAsync()));

        tester.Import(backup);

        await HostTests.EventuallyAsync(() => Task.FromResult(log.Collector.Count > 0));
        Assert.IsType<PbftEventsExpiredException>(log.LatestRecord.Exception);
        await bell.Ring("later");
        Assert.Equal("later", await resident.NextAsync());
    }

    private static async Task ObserveAsync(IGrainFactory grains)
    {
        var (bell, resident) = (grains.GetGrain<IDoorbell>("front"), new Resident());
        var reference = grains.CreateObjectReference<IResident>(resident);
        await bell.Subscribe(reference);
        await bell.Subscribe(reference);

        await bell.Ring("postman");
        await Assert.ThrowsAsync<ArgumentException>(() => bell.Ring(""));
        await bell.Unsubscribe(reference);
        await bell.Ring("missed");
        await bell.Subscribe(reference);
        await bell.Ring("baker");

        Assert.Equal(("postman", "baker"), (await resident.NextAsync(), await resident.NextAsync()));
    }

    private sealed class Resident : IResident
    {
        private readonly Channel<string> _visitors = Channel.CreateUnbounded<string>();

        public Task<string> NextAsync() => _visitors.Reader.ReadAsync(Cancelled).InTime();

        public Task OnRing(string visitor) => _visitors.Writer.WriteAsync(visitor).AsTask();
    }
}

public interface IResident : IGrainObserver
{
    Task OnRing(string visitor);
}

public interface IDoorbell : IReplicatedGrain, IGrainWithStringKey
{
    Task Subscribe(IResident resident);

    Task Unsubscribe(IResident resident);

    Task Ring(string visitor);
}

public sealed class Doorbell : ReplicatedGrain, IDoorbell
{
    private readonly HashSet<IResident> _residents = [];

    public Task Subscribe(IResident resident) => Task.FromResult(_residents.Add(resident));

    public Task Unsubscribe(IResident resident) => Task.FromResult(_residents.Remove(resident));

    public async Task Ring(string visitor)
    {
        foreach (var resident in _residents)
            await resident.OnRing(visitor);
        ArgumentException.ThrowIfNullOrEmpty(visitor);
    }
}
