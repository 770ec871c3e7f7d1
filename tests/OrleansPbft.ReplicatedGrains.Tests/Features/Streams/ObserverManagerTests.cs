using System.Threading.Channels;
using Orleans.Concurrency;
using OrleansPbft.Testing;
using OrleansPbft.Tests;

namespace OrleansPbft.ReplicatedGrains.Tests;

public sealed class ObserverManagerTests
{
    private readonly ReplicatedGrainTester _tester = new(typeof(ObserverManagerGrain));
    private readonly IGrainFactory _grains;
    private readonly IObserverManagerGrain _grain;

    public ObserverManagerTests()
    {
        _grains = _tester.GetGrainFactory();
        _grain = _grains.GetGrain<IObserverManagerGrain>("a");
    }

    [Fact]
    public async Task A_subscription_lasts_until_it_expires_by_the_agreed_time()
    {
        var (ada, bob) = (new Listener(_grains), new Listener(_grains));
        await _grain.Subscribe(ada.Reference);
        await _grain.Subscribe(bob.Reference);

        _tester.Time += TimeSpan.FromMinutes(4);
        await _grain.Subscribe(ada.Reference);
        await _grain.Announce("both");
        _tester.Time += TimeSpan.FromMinutes(2);
        await _grain.Announce("renewed");
        Assert.Equal(1, await _grain.Count());
        await _grain.Subscribe(bob.Reference);
        await _grain.Announce("back");

        await ada.ExpectAsync("both", "renewed", "back");
        await bob.ExpectAsync("both", "back");
    }

    [Fact]
    public async Task A_notification_that_is_too_large_fails_the_call_and_removes_no_observer()
    {
        var ada = new Listener(_grains);
        await _grain.Subscribe(ada.Reference);

        var refusal = await Assert.ThrowsAsync<PbftOperationException>(() =>
            _grain.Announce(new('x', EventLog.MaxEventBytes))
        );
        await _grain.Announce("short");

        Assert.Contains($"{EventLog.MaxEventBytes}", refusal.Message, StringComparison.Ordinal);
        await ada.ExpectAsync("short");
    }

    [Fact]
    public async Task Subscriptions_survive_an_export_in_the_documented_form()
    {
        await _grain.Subscribe(new Listener(_grains).Reference);
        var (export, imported) = (_tester.Export(), new ReplicatedGrainTester(typeof(ObserverManagerGrain)));

        imported.Import(export);

        Assert.Equal(1, await imported.GetGrain<IObserverManagerGrain>("a").Count());
        Assert.Matches(
            """{"subscriptions":{("[^"]+"):{"observer":\1,"renewed":"2026-[^"]+Z"}},"expirationDuration":"00:05:00"}""",
            export
        );
    }

    [Fact]
    public void An_identity_has_one_observer_and_a_notification_may_change_the_subscriptions()
    {
        var manager = new ReplicatedObserverManager<string, int>(TimeSpan.MaxValue);
        manager.Subscribe("ada", 1);
        manager.Subscribe("ada", 2);
        manager.Subscribe("bob", 3);

        manager.Notify(observer => manager.Subscribe($"after {observer}", 4), static observer => observer != 3);
        manager.Unsubscribe("bob");

        Assert.Equal("[ada, 2] [after 2, 4]", string.Join(' ', manager.Observers));
        manager.Clear();
        Assert.Empty(manager);
    }

    [Fact]
    public void The_failure_of_an_async_notification_is_thrown_although_its_task_is_discarded()
    {
        var manager = new ReplicatedObserverManager<string, int>(TimeSpan.MaxValue);
        manager.Subscribe("ada", 1);

        Assert.Throws<FormatException>(Announce);

        void Announce() => _ = manager.Notify(static observer => Task.FromException(new FormatException()));
    }

    private sealed class Listener : IMessageObserver
    {
        private readonly Channel<string> _heard = Channel.CreateUnbounded<string>();

        public Listener(IGrainFactory grains) => Reference = grains.CreateObjectReference<IMessageObserver>(this);

        public IMessageObserver Reference { get; }

        public Task OnMessage(string message) => _heard.Writer.WriteAsync(message).AsTask();

        public async Task ExpectAsync(params string[] messages)
        {
            foreach (var message in messages)
                Assert.Equal(message, await _heard.Reader.ReadAsync(TestContext.Current.CancellationToken).InTime());
        }
    }
}

public interface IObserverManagerGrain : IReplicatedGrain, IGrainWithStringKey
{
    Task Subscribe(IMessageObserver observer);

    Task Announce(string message);

    [ReadOnly]
    Task<int> Count();
}

public sealed class ObserverManagerGrain : ReplicatedGrain, IObserverManagerGrain
{
    private readonly ReplicatedObserverManager<IMessageObserver> _observers = new(TimeSpan.FromMinutes(5));

    public Task Subscribe(IMessageObserver observer)
    {
        _observers.Subscribe(observer, observer);
        return Task.CompletedTask;
    }

    public Task Announce(string message)
    {
        _ = _observers.Notify(observer => observer.OnMessage(message)); // not awaited, as is usual in Orleans
        return Task.CompletedTask;
    }

    public Task<int> Count() => Task.FromResult(_observers.Count);
}
