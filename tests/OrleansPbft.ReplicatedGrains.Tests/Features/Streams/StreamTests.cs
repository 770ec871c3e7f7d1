using System.Threading.Channels;
using Microsoft.Extensions.DependencyInjection;
using Orleans.Concurrency;
using Orleans.Providers.Streams.Common;
using Orleans.Streams;
using Orleans.Streams.Core;
using OrleansPbft.Testing;
using OrleansPbft.Tests;

namespace OrleansPbft.ReplicatedGrains.Tests;

/// <summary>Each subscriber of a stream gets each committed item once and in order, or an error.</summary>
public sealed class StreamTests
{
    private readonly ReplicatedGrainTester _grains = new(
        typeof(ProducerGrain),
        typeof(UnreadableProducerGrain),
        typeof(ExplicitSubscriberGrain),
        typeof(ImplicitSubscriberGrain),
        typeof(ImplicitObserverGrain)
    );

    private static CancellationToken Cancelled => TestContext.Current.CancellationToken;

    private IProducerGrain Producer => _grains.GetGrain<IProducerGrain>("jazz");

    private IExplicitSubscriberGrain Subscriber => _grains.GetGrain<IExplicitSubscriberGrain>("ada");

    [Fact]
    public async Task Replicated_subscribers_get_committed_items_once_and_in_order()
    {
        await Producer.Send("before");
        await Subscriber.Subscribe("jazz");
        await Subscriber.Subscribe("jazz");

        await Producer.Send("a", "b");
        await Assert.ThrowsAsync<InvalidOperationException>(() => Producer.SendAndFail("lost"));
        await _grains.GetGrain<IProducerGrain>("rock").Send("other");
        await Producer.Send("c");
        _grains.RunScheduledWork();
        _grains.RunScheduledWork();

        Assert.Equal("a b c", await Subscriber.Received());
        Assert.Equal("before a b c", await _grains.GetGrain<IImplicitSubscriberGrain>("jazz").Received());
        Assert.Equal("before a b c", await _grains.GetGrain<IImplicitObserverGrain>("jazz").Received());
        Assert.Equal("other", await _grains.GetGrain<IImplicitSubscriberGrain>("rock").Received());
    }

    [Fact]
    public async Task A_pending_item_goes_only_to_grains_that_subscribed_earlier_and_are_still_subscribed()
    {
        var subscribers = "abcde".Select(key => _grains.GetGrain<IExplicitSubscriberGrain>($"{key}")).ToArray();
        foreach (var subscriber in subscribers.Where(static (_, index) => index != 2))
            await subscriber.Subscribe("jazz");
        await Producer.Send("early");

        await subscribers[0].Unsubscribe();
        await subscribers[2].Subscribe("jazz");
        await subscribers[3].Subscribe("jazz"); // again
        await Producer.Send("late");
        _grains.RunScheduledWork();

        Assert.Equal(
            ["", "early late", "late", "early late", "early late"],
            await Task.WhenAll(subscribers.Select(static subscriber => subscriber.Received()))
        );
    }

    [Fact]
    public async Task A_subscriber_that_fails_on_an_item_gets_the_error_before_the_next_item()
    {
        await Subscriber.Subscribe("jazz");
        await Producer.Send("a", "invalid", "b");

        Assert.Throws<PbftOperationException>(_grains.RunScheduledWork);

        Assert.Equal("a error b", await Subscriber.Received());
        Assert.Equal("a invalid b", await _grains.GetGrain<IImplicitSubscriberGrain>("jazz").Received());
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task A_subscription_ends_by_its_handle_or_with_its_grain(bool isDeleted)
    {
        await Subscriber.Subscribe("jazz");
        await Producer.Send("under way");

        await (isDeleted ? Subscriber.Delete() : Subscriber.Unsubscribe());
        await Producer.Send("later");
        _grains.RunScheduledWork();

        Assert.Equal("", await Subscriber.Received());
        Assert.DoesNotContain("~subscri", _grains.Export(), StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_lambda_cannot_be_stored_and_a_read_cannot_publish()
    {
        Assert.Contains(
            "cannot be a lambda",
            (await Assert.ThrowsAsync<PbftOperationException>(Subscriber.SubscribeWithLambda)).Message,
            StringComparison.Ordinal
        );
        Assert.Contains(
            "ReadOnly",
            (await Assert.ThrowsAsync<PbftOperationException>(Producer.SendInRead)).Message,
            StringComparison.Ordinal
        );
    }

    [Fact]
    public async Task An_upgrade_must_keep_the_callback_of_a_subscription()
    {
        await Subscriber.Subscribe("jazz");

        var refusal = Assert.Throws<InvalidDataException>(() =>
            _grains.Import(_grains.Export().Replace("OnItem", "OnRenamed", StringComparison.Ordinal))
        );

        Assert.Contains("no longer has the callback OnRenamed", refusal.Message, StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_client_resumes_after_its_token()
    {
        await Producer.Send("before");
        var (first, second) = (new Inbox(), new Inbox());
        var subscription = await StreamOf(_grains, "jazz").SubscribeAsync(first);
        await Producer.Send("a", "b");
        await _grains.GetGrain<IProducerGrain>("rock").Send("other");
        var a = await first.NextAsync();
        await subscription.UnsubscribeAsync();
        await Producer.Send("c");

        subscription = await StreamOf(_grains, "jazz").SubscribeAsync(second, a.Token);

        Assert.Equal(("a", "b", "c"), (a.Item, (await second.NextAsync()).Item, (await second.NextAsync()).Item));
        await subscription.UnsubscribeAsync();
    }

    [Fact]
    public async Task A_client_that_may_not_read_a_publisher_gets_an_error_in_place_of_its_item()
    {
        await Producer.Send("before");
        await _grains.GetGrain<IUnreadableProducerGrain>("jazz").Send("secret");
        await Producer.Send("after");
        var inbox = new Inbox();

        await StreamOf(_grains, "jazz").SubscribeAsync(inbox, new EventSequenceTokenV2(0, 0));

        Assert.Equal("before", (await inbox.NextAsync()).Item);
        var advice = (await Assert.ThrowsAsync<UnauthorizedAccessException>(inbox.NextAsync)).Message.Split(
            '(',
            ',',
            ')'
        );
        var token = new EventSequenceTokenV2(
            long.Parse(advice[^3], provider: null),
            int.Parse(advice[^2], provider: null)
        );
        var subscription = await StreamOf(_grains, "jazz").SubscribeAsync(inbox, token);
        Assert.Equal("after", (await inbox.NextAsync()).Item);
        await subscription.UnsubscribeAsync();
    }

    [Fact]
    public async Task An_item_that_is_being_handled_does_not_come_again_after_a_resumption()
    {
        var (begun, released, inbox) = (new TaskCompletionSource(), new TaskCompletionSource(), new Inbox());
        var first = await StreamOf(_grains, "jazz")
            .SubscribeAsync(
                (_, _) =>
                {
                    begun.SetResult();
                    return released.Task;
                },
                static failure => Task.FromException(failure)
            );
        await Producer.Send("a", "b");
        await begun.Task.InTime();

        var second = await first.ResumeAsync(inbox);
        released.SetResult();

        Assert.Equal("b", (await inbox.NextAsync()).Item);
        await second.UnsubscribeAsync();
    }

    [Fact]
    [Trait("Category", "Nightly")]
    public async Task Subscribers_cannot_make_the_largest_item_too_expensive()
    {
        for (var i = 0; i < Subscriptions.MaxSubscribers; i++)
            await _grains.GetGrain<IExplicitSubscriberGrain>($"{i}".PadLeft(1000)).Subscribe("jazz");

        await Assert.ThrowsAsync<PbftOperationException>(() => Subscriber.Subscribe("jazz"));
        await Producer.Send(new string('a', 16_000));
        _grains.RunScheduledWork();
        for (var i = 0; i < Subscriptions.MaxSubscribers; i++)
            Assert.Equal(
                16_000,
                (await _grains.GetGrain<IExplicitSubscriberGrain>($"{i}".PadLeft(1000)).Received()).Length
            );
    }

    [Fact]
    [Trait("Category", "Nightly")]
    public async Task A_slow_client_gets_an_error_for_its_gap_and_a_quiet_stream_resumes()
    {
        var quiet = new Inbox();
        var subscription = await StreamOf(_grains, "folk").SubscribeAsync(quiet);
        await _grains.GetGrain<IProducerGrain>("folk").Send("first");
        var first = await quiet.NextAsync();
        await subscription.UnsubscribeAsync();
        var (slow, released) = (new Inbox(), new TaskCompletionSource());
        await StreamOf(_grains, "jazz")
            .SubscribeAsync(
                async (item, token) =>
                {
                    await slow.OnNextAsync(item, token);
                    await released.Task;
                },
                slow.OnErrorAsync
            );
        await Producer.Send("a");
        await slow.NextAsync();
        await Producer.Send("missed");

        for (var bytes = 0; bytes <= EventLog.MaxBytes; bytes += 15 * 15_000)
            await _grains.GetGrain<IProducerGrain>("rock").Repeat(new('x', 15_000), 15);
        released.SetResult();

        var gap = await Assert.ThrowsAsync<PbftEventsExpiredException>(slow.NextAsync);
        await Producer.Send("kept");
        await _grains.GetGrain<IProducerGrain>("folk").Send("second");
        Assert.Equal("kept", (await ReadNextAsync("jazz", gap.ResumeAfter.ToStreamToken())).Item);
        Assert.Equal("second", (await ReadNextAsync("folk", first.Token)).Item);
    }

    [Fact]
    public async Task A_subscription_has_a_token_before_its_first_item_and_after_each()
    {
        await Producer.Send("before");
        var subscription = await StreamOf(_grains, "jazz").SubscribeAsync(new Inbox());
        var start = subscription.GetCurrentToken();
        await Producer.Send("a");

        var (item, token) = await ReadNextAsync("jazz", start);

        Assert.Equal("a", item);
        await HostTests.EventuallyAsync(() => Task.FromResult(subscription.GetCurrentToken().Equals(token)));
        await subscription.UnsubscribeAsync();
    }

    [Fact]
    public async Task The_token_of_a_lost_item_is_refused_and_that_of_a_surviving_item_resumes()
    {
        await Producer.Send("survivor");
        var backup = _grains.Export();
        await Producer.Send("lost");
        var survivor = await ReadNextAsync("jazz", new EventSequenceTokenV2(0, 0));
        var lost = await ReadNextAsync("jazz", survivor.Token);

        _grains.Import(backup);
        await Producer.Send("new");

        var refusal = await Assert.ThrowsAsync<PbftEventsExpiredException>(() => ReadNextAsync("jazz", lost.Token));
        await Producer.Send("later");
        Assert.Equal("later", (await ReadNextAsync("jazz", refusal.ResumeAfter.ToStreamToken())).Item);
        Assert.Equal("new", (await ReadNextAsync("jazz", survivor.Token)).Item);
    }

    [Fact]
    [Trait("Category", "Long")]
    public async Task The_replicas_wake_a_subscriber_only_for_its_own_stream()
    {
        using var silo = await HostTests.StartAsync(typeof(ProducerGrain));
        var (grains, inbox) = (silo.Services.GetRequiredService<IGrainFactory>(), new Inbox());
        await using var client = await PbftClient.ConnectAsync(
            new PbftClientOptions { Key = KeyPair.Create() }.UseOrleans(
                silo.Services.GetRequiredService<IClusterClient>()
            ),
            TestContext.Current.CancellationToken
        );
        var (counted, began) = (new CountedClient(client, new()), TimeProvider.System.GetTimestamp());
        var subscription = await StreamOf(counted, "jazz").SubscribeAsync(inbox);

        for (var i = 0; i < 20; i++)
        {
            await grains.GetGrain<IProducerGrain>("rock").Send("other");
            await Task.Delay(50, Cancelled);
        }

        // The subscriber reads once for its position, once for the first page, and once whenever a long poll has timed
        // out.
        Assert.InRange(
            counted.Reads.Value,
            1,
            2 + (TimeProvider.System.GetElapsedTime(began) / Core.TimeLimits.LongPoll)
        );
        await SendAsync().InTime(); // would time out if each item waited for a long poll to expire
        await subscription.UnsubscribeAsync();
        await silo.StopAsync(Cancelled);

        async Task SendAsync()
        {
            for (var i = 0; i < 20; i++)
            {
                await grains.GetGrain<IProducerGrain>("jazz").Send($"{i}");
                Assert.Equal($"{i}", (await inbox.NextAsync()).Item);
            }
        }
    }

    [Fact]
    [Trait("Category", "Long")]
    public async Task Ordinary_grains_and_orleans_clients_subscribe()
    {
        var builder = HostTests.Builder(1);
        builder.ConfigureSilo(
            static (_, silo) =>
                HostTests.AddGrain(silo.AddPbftLocalCluster().AddPbftStreams("provider"), typeof(ProducerGrain))
        );
        await using var cluster = builder.Build();
        await cluster.DeployAsync(Cancelled);
        var (subscriber, inbox) = (cluster.Client.GetGrain<IOrdinarySubscriberGrain>("jazz"), new Inbox());
        await subscriber.Subscribe();
        await using var web = await PbftClient.ConnectAsync(
            new PbftClientOptions().UseOrleans(cluster.Client),
            Cancelled
        );
        var subscription = await StreamOf(web, "jazz").SubscribeAsync(inbox);

        await cluster.Client.GetGrain<IProducerGrain>("jazz").Send("a", "b");

        Assert.Equal(("a", "b"), ((await inbox.NextAsync()).Item, (await inbox.NextAsync()).Item));
        await HostTests.EventuallyAsync(async () => await subscriber.Received() == "a b");
        await subscription.UnsubscribeAsync();
    }

    private static IAsyncStream<string> StreamOf(IPbftClient client, string topic) =>
        client.GetStreamProvider().GetStream<string>("items", topic);

    private async Task<(string Item, StreamSequenceToken? Token)> ReadNextAsync(
        string topic,
        StreamSequenceToken? after
    )
    {
        var inbox = new Inbox();
        var subscription = await StreamOf(_grains, topic).SubscribeAsync(inbox, after);
        var next = await inbox.NextAsync();
        await subscription.UnsubscribeAsync();
        return next;
    }

    internal sealed class CountedClient(IPbftClient client, System.Runtime.CompilerServices.StrongBox<int> reads)
        : IFakeClient
    {
        public System.Runtime.CompilerServices.StrongBox<int> Reads => reads;

        public IPbftClient For(string service) => new CountedClient(client.For(service), reads);

        public Task<BundleAnswer> SubmitAsync(
            IReadOnlyList<ReadOnlyMemory<byte>> operations,
            CancellationToken cancellationToken
        ) => client.SubmitAsync(operations, cancellationToken);

        public Task<BundleAnswer> QueryAsync(
            IReadOnlyList<ReadOnlyMemory<byte>> operations,
            CancellationToken cancellationToken
        )
        {
            Interlocked.Increment(ref reads.Value);
            return client.QueryAsync(operations, cancellationToken);
        }

        public Task<Receipt> GetReceiptAsync(long ledgerIndex, CancellationToken cancellationToken) =>
            client.GetReceiptAsync(ledgerIndex, cancellationToken);

        Task IPbftClient.WaitAsync(ReadOnlyMemory<byte> operation, CancellationToken cancellationToken) =>
            client.WaitAsync(operation, cancellationToken);
    }

    private sealed class Inbox : IAsyncObserver<string>
    {
        private readonly Channel<Task<(string, StreamSequenceToken?)>> _items = Channel.CreateUnbounded<
            Task<(string, StreamSequenceToken?)>
        >();

        public async Task<(string Item, StreamSequenceToken? Token)> NextAsync() =>
            await await _items.Reader.ReadAsync(Cancelled).InTime();

        [Trusted]
        public Task OnNextAsync(string item, StreamSequenceToken? token = null) =>
            _items.Writer.WriteAsync(Task.FromResult((item, token))).AsTask();

        [Trusted]
        public Task OnErrorAsync(Exception ex) =>
            _items.Writer.WriteAsync(Task.FromException<(string, StreamSequenceToken?)>(ex)).AsTask();
    }
}

public interface IProducerGrain : IReplicatedGrain, IGrainWithStringKey
{
    Task Send(params string[] items);

    Task Repeat(string item, int times);

    Task SendAndFail(string item);

    [ReadOnly]
    Task SendInRead();
}

[AllowRead(GrainData.Events)]
public sealed class ProducerGrain : ReplicatedGrain, IProducerGrain
{
    private IAsyncStream<string> Items => this.GetStreamProvider("provider").GetStream<string>("items", Key);

    public Task Send(params string[] items) => Items.OnNextBatchAsync(items);

    public Task Repeat(string item, int times) => Items.OnNextBatchAsync(Enumerable.Repeat(item, times));

    public async Task SendAndFail(string item)
    {
        await Items.OnNextAsync(item);
        throw new InvalidOperationException("The call has failed.");
    }

    public Task SendInRead() => Items.OnNextAsync("read");
}

public interface IUnreadableProducerGrain : IReplicatedGrain, IGrainWithStringKey
{
    Task Send(string item);
}

public sealed class UnreadableProducerGrain : ReplicatedGrain, IUnreadableProducerGrain
{
    public Task Send(string item) =>
        this.GetStreamProvider("provider").GetStream<string>(StreamId.Create("items", Key)).OnNextAsync(item);
}

public interface IReceiver
{
    Task<string> Received();
}

public interface IExplicitSubscriberGrain : IReplicatedGrain, IGrainWithStringKey, IReceiver
{
    Task Subscribe(string topic);

    Task SubscribeWithLambda();

    Task Unsubscribe();

    Task Delete();
}

/// <summary>Subscribes explicitly, with two of its methods.</summary>
public sealed class ExplicitSubscriberGrain : ReplicatedGrain, IExplicitSubscriberGrain
{
    private readonly List<string> _received = [];
    private StreamSubscriptionHandle<string>? _subscription;

    public async Task Subscribe(string topic) =>
        _subscription = await this.GetStreamProvider("provider")
            .GetStream<string>("items", topic)
            .SubscribeAsync(OnItem, OnError);

    public Task SubscribeWithLambda() =>
        this.GetStreamProvider("provider")
            .GetStream<string>("items", "jazz")
            .SubscribeAsync((item, token) => OnItem(item, token));

    public Task Unsubscribe() => _subscription!.UnsubscribeAsync();

    public Task Delete()
    {
        DeleteGrain();
        return Task.CompletedTask;
    }

    public Task<string> Received() => Task.FromResult(string.Join(' ', _received));

    private Task OnItem(string item, StreamSequenceToken? token)
    {
        _received.Add(item);
        return item == "invalid" ? throw new InvalidOperationException("The item is invalid.") : Task.CompletedTask;
    }

    private Task OnError(Exception failure)
    {
        _received.Add(
            failure.Message.Contains("The item is invalid.", StringComparison.Ordinal) ? "error" : failure.Message
        );
        return Task.CompletedTask;
    }
}

public interface IImplicitSubscriberGrain : IReplicatedGrain, IGrainWithStringKey, IReceiver;

/// <summary>Subscribes implicitly, as Orleans' documentation shows it.</summary>
[ImplicitStreamSubscription("items")]
public sealed class ImplicitSubscriberGrain : ReplicatedGrain, IImplicitSubscriberGrain, IStreamSubscriptionObserver
{
    private readonly List<string> _received = [];

    public Task OnSubscribed(IStreamSubscriptionHandleFactory handleFactory) =>
        handleFactory
            .Create<string>()
            .ResumeAsync(
                (item, _) =>
                {
                    if (item.Length < 100)
                        _received.Add(item);
                    return Task.CompletedTask;
                }
            );

    public Task<string> Received() => Task.FromResult(string.Join(' ', _received));
}

public interface IImplicitObserverGrain : IReplicatedGrain, IGrainWithStringKey, IReceiver;

/// <summary>Subscribes implicitly, and is its own observer.</summary>
[ImplicitStreamSubscription("items")]
public sealed class ImplicitObserverGrain : ReplicatedGrain, IImplicitObserverGrain, IAsyncObserver<string>
{
    private readonly List<string> _received = [];

    public Task OnNextAsync(string item, StreamSequenceToken? token = null)
    {
        _received.Add(item);
        return Task.CompletedTask;
    }

    public Task OnErrorAsync(Exception ex) => Task.CompletedTask;

    public Task<string> Received() => Task.FromResult(string.Join(' ', _received));
}

public interface IOrdinarySubscriberGrain : IGrainWithStringKey
{
    Task Subscribe();

    Task<string> Received();
}

/// <summary>An ordinary grain.</summary>
public sealed class OrdinarySubscriberGrain : Grain, IOrdinarySubscriberGrain
{
    private readonly List<string> _received = [];

    public Task Subscribe() =>
        this.GetStreamProvider("provider")
            .GetStream<string>("items", this.GetPrimaryKeyString())
            .SubscribeAsync(
                (item, _) =>
                {
                    _received.Add(item);
                    return Task.CompletedTask;
                }
            );

    public Task<string> Received() => Task.FromResult(string.Join(' ', _received));
}
