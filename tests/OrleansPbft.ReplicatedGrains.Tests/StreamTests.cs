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
        typeof(Radio),
        typeof(PirateRadio),
        typeof(Listener),
        typeof(Recorder),
        typeof(Transcript)
    );

    private static CancellationToken Cancelled => TestContext.Current.CancellationToken;

    private IRadio Jazz => _grains.GetGrain<IRadio>("jazz");

    private IListener Ada => _grains.GetGrain<IListener>("ada");

    [Fact]
    public async Task Replicated_subscribers_get_what_was_committed_once_and_in_order()
    {
        await Jazz.Play("before");
        await Ada.TuneIn("jazz");
        await Ada.TuneIn("jazz");

        await Jazz.Play("a", "b");
        await Assert.ThrowsAsync<InvalidOperationException>(() => Jazz.PlayAndFail("lost"));
        await _grains.GetGrain<IRadio>("rock").Play("other");
        await Jazz.Play("c");
        _grains.RunReminders();
        _grains.RunReminders();

        Assert.Equal("a b c", await Ada.Heard());
        Assert.Equal("before a b c", await _grains.GetGrain<IRecorder>("jazz").Heard());
        Assert.Equal("before a b c", await _grains.GetGrain<ITranscript>("jazz").Heard());
        Assert.Equal("other", await _grains.GetGrain<IRecorder>("rock").Heard());
    }

    [Fact]
    public async Task A_waiting_item_goes_to_the_grains_that_subscribed_before_it_and_still_do()
    {
        var listeners = "abcde".Select(key => _grains.GetGrain<IListener>($"{key}")).ToArray();
        foreach (var listener in listeners.Where(static (_, index) => index != 2))
            await listener.TuneIn("jazz");
        await Jazz.Play("early");

        await listeners[0].TuneOut();
        await listeners[2].TuneIn("jazz");
        await listeners[3].TuneIn("jazz"); // again
        await Jazz.Play("late");
        _grains.RunReminders();

        Assert.Equal(
            ["", "early late", "late", "early late", "early late"],
            await Task.WhenAll(listeners.Select(static listener => listener.Heard()))
        );
    }

    [Fact]
    public async Task A_subscriber_that_fails_on_an_item_is_told_so_before_the_next_one()
    {
        await Ada.TuneIn("jazz");
        await Jazz.Play("a", "noise", "b");

        Assert.Throws<PbftOperationException>(_grains.RunReminders);

        Assert.Equal("a error b", await Ada.Heard());
        Assert.Equal("a noise b", await _grains.GetGrain<IRecorder>("jazz").Heard());
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task A_subscription_ends_by_its_handle_or_with_its_grain(bool isDeleted)
    {
        await Ada.TuneIn("jazz");
        await Jazz.Play("under way");

        await (isDeleted ? Ada.Leave() : Ada.TuneOut());
        await Jazz.Play("later");
        _grains.RunReminders();

        Assert.Equal("", await Ada.Heard());
        Assert.DoesNotContain("~subscri", _grains.Export(), StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_lambda_cannot_be_stored_and_a_read_cannot_publish()
    {
        Assert.Contains(
            "cannot be a lambda",
            (await Assert.ThrowsAsync<PbftOperationException>(Ada.TuneInWithLambda)).Message,
            StringComparison.Ordinal
        );
        Assert.Contains(
            "ReadOnly",
            (await Assert.ThrowsAsync<PbftOperationException>(Jazz.PlayInRead)).Message,
            StringComparison.Ordinal
        );
    }

    [Fact]
    public async Task An_upgrade_must_keep_the_callback_of_a_subscription()
    {
        await Ada.TuneIn("jazz");

        var refusal = Assert.Throws<InvalidDataException>(() =>
            _grains.Import(_grains.Export().Replace("OnSong", "OnTune", StringComparison.Ordinal))
        );

        Assert.Contains("no longer has the callback OnTune", refusal.Message, StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_client_resumes_after_its_token()
    {
        await Jazz.Play("before");
        var (first, second) = (new Inbox(), new Inbox());
        var subscription = await SongsOf(_grains, "jazz").SubscribeAsync(first);
        await Jazz.Play("a", "b");
        await _grains.GetGrain<IRadio>("rock").Play("other");
        var a = await first.NextAsync();
        await subscription.UnsubscribeAsync();
        await Jazz.Play("c");

        subscription = await SongsOf(_grains, "jazz").SubscribeAsync(second, a.Token);

        Assert.Equal(("a", "b", "c"), (a.Item, (await second.NextAsync()).Item, (await second.NextAsync()).Item));
        await subscription.UnsubscribeAsync();
    }

    [Fact]
    public async Task A_client_that_may_not_read_a_publisher_gets_an_error_in_place_of_its_item()
    {
        await Jazz.Play("before");
        await _grains.GetGrain<IPirateRadio>("jazz").Play("secret");
        await Jazz.Play("after");
        var inbox = new Inbox();

        await SongsOf(_grains, "jazz").SubscribeAsync(inbox, new EventSequenceTokenV2(0, 0));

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
        var subscription = await SongsOf(_grains, "jazz").SubscribeAsync(inbox, token);
        Assert.Equal("after", (await inbox.NextAsync()).Item);
        await subscription.UnsubscribeAsync();
    }

    [Fact]
    public async Task An_item_that_is_being_handled_does_not_come_again_after_a_resumption()
    {
        var (begun, released, inbox) = (new TaskCompletionSource(), new TaskCompletionSource(), new Inbox());
        var first = await SongsOf(_grains, "jazz")
            .SubscribeAsync(
                (_, _) =>
                {
                    begun.SetResult();
                    return released.Task;
                },
                static failure => Task.FromException(failure)
            );
        await Jazz.Play("a", "b");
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
            await _grains.GetGrain<IListener>($"{i}".PadLeft(1000)).TuneIn("jazz");

        await Assert.ThrowsAsync<PbftOperationException>(() => Ada.TuneIn("jazz"));
        await Jazz.Play(new string('a', 16_000));
        _grains.RunReminders();
        for (var i = 0; i < Subscriptions.MaxSubscribers; i++)
            Assert.Equal(16_000, (await _grains.GetGrain<IListener>($"{i}".PadLeft(1000)).Heard()).Length);
    }

    [Fact]
    [Trait("Category", "Nightly")]
    public async Task A_slow_client_gets_an_error_for_its_gap_and_a_quiet_stream_resumes()
    {
        var quiet = new Inbox();
        var subscription = await SongsOf(_grains, "folk").SubscribeAsync(quiet);
        await _grains.GetGrain<IRadio>("folk").Play("first");
        var first = await quiet.NextAsync();
        await subscription.UnsubscribeAsync();
        var (slow, released) = (new Inbox(), new TaskCompletionSource());
        await SongsOf(_grains, "jazz")
            .SubscribeAsync(
                async (song, token) =>
                {
                    await slow.OnNextAsync(song, token);
                    await released.Task;
                },
                slow.OnErrorAsync
            );
        await Jazz.Play("a");
        await slow.NextAsync();
        await Jazz.Play("missed");

        for (var bytes = 0; bytes <= EventLog.MaxBytes; bytes += 15 * 15_000)
            await _grains.GetGrain<IRadio>("rock").Repeat(new('x', 15_000), 15);
        released.SetResult();

        var gap = await Assert.ThrowsAsync<PbftEventsExpiredException>(slow.NextAsync);
        await Jazz.Play("kept");
        await _grains.GetGrain<IRadio>("folk").Play("second");
        Assert.Equal("kept", (await ReadNextAsync("jazz", gap.ResumeAfter.ToStreamToken())).Item);
        Assert.Equal("second", (await ReadNextAsync("folk", first.Token)).Item);
    }

    [Fact]
    public async Task A_subscription_has_a_token_before_its_first_item_and_after_each()
    {
        await Jazz.Play("before");
        var subscription = await SongsOf(_grains, "jazz").SubscribeAsync(new Inbox());
        var start = subscription.GetCurrentToken();
        await Jazz.Play("a");

        var (item, token) = await ReadNextAsync("jazz", start);

        Assert.Equal("a", item);
        await HostTests.EventuallyAsync(() => Task.FromResult(subscription.GetCurrentToken().Equals(token)));
        await subscription.UnsubscribeAsync();
    }

    [Fact]
    public async Task The_token_of_a_lost_item_is_refused_and_that_of_a_surviving_item_resumes()
    {
        await Jazz.Play("survivor");
        var backup = _grains.Export();
        await Jazz.Play("lost");
        var survivor = await ReadNextAsync("jazz", new EventSequenceTokenV2(0, 0));
        var lost = await ReadNextAsync("jazz", survivor.Token);

        _grains.Import(backup);
        await Jazz.Play("new");

        var refusal = await Assert.ThrowsAsync<PbftEventsExpiredException>(() => ReadNextAsync("jazz", lost.Token));
        await Jazz.Play("later");
        Assert.Equal("later", (await ReadNextAsync("jazz", refusal.ResumeAfter.ToStreamToken())).Item);
        Assert.Equal("new", (await ReadNextAsync("jazz", survivor.Token)).Item);
    }

    [Fact]
    [Trait("Category", "Long")]
    public async Task The_replicas_wake_a_subscriber_only_for_its_own_stream()
    {
        using var silo = await HostTests.StartAsync(typeof(Radio));
        var (grains, inbox) = (silo.Services.GetRequiredService<IGrainFactory>(), new Inbox());
        await using var client = await PbftClient.ConnectAsync(
            new PbftClientOptions { Key = KeyPair.Create() }.UseOrleans(
                silo.Services.GetRequiredService<IClusterClient>()
            ),
            TestContext.Current.CancellationToken
        );
        var (counted, began) = (new CountedClient(client, new()), TimeProvider.System.GetTimestamp());
        var subscription = await SongsOf(counted, "jazz").SubscribeAsync(inbox);

        for (var i = 0; i < 20; i++)
        {
            await grains.GetGrain<IRadio>("rock").Play("other");
            await Task.Delay(50, Cancelled);
        }

        // The subscriber reads once for its position, once for the first page, and once whenever a long poll has timed
        // out.
        Assert.InRange(
            counted.Reads.Value,
            1,
            2 + (TimeProvider.System.GetElapsedTime(began) / Core.TimeLimits.LongPoll)
        );
        await PlayAsync().InTime(); // would time out if each item waited for a long poll to expire
        await subscription.UnsubscribeAsync();
        await silo.StopAsync(Cancelled);

        async Task PlayAsync()
        {
            for (var i = 0; i < 20; i++)
            {
                await grains.GetGrain<IRadio>("jazz").Play($"{i}");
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
            static (_, silo) => HostTests.AddGrain(silo.AddPbftLocalCluster().AddPbftStreams("radio"), typeof(Radio))
        );
        await using var cluster = builder.Build();
        await cluster.DeployAsync(Cancelled);
        var (fan, inbox) = (cluster.Client.GetGrain<IFan>("jazz"), new Inbox());
        await fan.TuneIn();
        await using var web = await PbftClient.ConnectAsync(
            new PbftClientOptions().UseOrleans(cluster.Client),
            Cancelled
        );
        var subscription = await SongsOf(web, "jazz").SubscribeAsync(inbox);

        await cluster.Client.GetGrain<IRadio>("jazz").Play("a", "b");

        Assert.Equal(("a", "b"), ((await inbox.NextAsync()).Item, (await inbox.NextAsync()).Item));
        await HostTests.EventuallyAsync(async () => await fan.Heard() == "a b");
        await subscription.UnsubscribeAsync();
    }

    private static IAsyncStream<string> SongsOf(IPbftClient client, string station) =>
        client.GetStreamProvider().GetStream<string>("songs", station);

    private async Task<(string Item, StreamSequenceToken? Token)> ReadNextAsync(
        string station,
        StreamSequenceToken? after
    )
    {
        var inbox = new Inbox();
        var subscription = await SongsOf(_grains, station).SubscribeAsync(inbox, after);
        var next = await inbox.NextAsync();
        await subscription.UnsubscribeAsync();
        return next;
    }

    internal sealed class CountedClient(IPbftClient client, System.Runtime.CompilerServices.StrongBox<int> reads)
        : IPbftClient
    {
        public System.Runtime.CompilerServices.StrongBox<int> Reads => reads;

        public IPbftClient For(string service) => new CountedClient(client.For(service), reads);

        public Task<BundleOutcome> SubmitAsync(
            IReadOnlyList<ReadOnlyMemory<byte>> operations,
            CancellationToken cancellationToken
        ) => client.SubmitAsync(operations, cancellationToken);

        public Task<BundleOutcome> QueryAsync(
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

public interface IRadio : IReplicatedGrain, IGrainWithStringKey
{
    Task Play(params string[] songs);

    Task Repeat(string song, int times);

    Task PlayAndFail(string song);

    [ReadOnly]
    Task PlayInRead();
}

[AllowRead(GrainData.Events)]
public sealed class Radio : ReplicatedGrain, IRadio
{
    private IAsyncStream<string> Songs => this.GetStreamProvider("radio").GetStream<string>("songs", Key);

    public Task Play(params string[] songs) => Songs.OnNextBatchAsync(songs);

    public Task Repeat(string song, int times) => Songs.OnNextBatchAsync(Enumerable.Repeat(song, times));

    public async Task PlayAndFail(string song)
    {
        await Songs.OnNextAsync(song);
        throw new InvalidOperationException("The power has failed.");
    }

    public Task PlayInRead() => Songs.OnNextAsync("read");
}

public interface IPirateRadio : IReplicatedGrain, IGrainWithStringKey
{
    Task Play(string song);
}

public sealed class PirateRadio : ReplicatedGrain, IPirateRadio
{
    public Task Play(string song) =>
        this.GetStreamProvider("radio").GetStream<string>(StreamId.Create("songs", Key)).OnNextAsync(song);
}

public interface IHearing
{
    Task<string> Heard();
}

public interface IListener : IReplicatedGrain, IGrainWithStringKey, IHearing
{
    Task TuneIn(string station);

    Task TuneInWithLambda();

    Task TuneOut();

    Task Leave();
}

/// <summary>Subscribes explicitly, with two of its methods.</summary>
public sealed class Listener : ReplicatedGrain, IListener
{
    private readonly List<string> _heard = [];
    private StreamSubscriptionHandle<string>? _subscription;

    public async Task TuneIn(string station) =>
        _subscription = await this.GetStreamProvider("radio")
            .GetStream<string>("songs", station)
            .SubscribeAsync(OnSong, OnError);

    public Task TuneInWithLambda() =>
        this.GetStreamProvider("radio")
            .GetStream<string>("songs", "jazz")
            .SubscribeAsync((song, token) => OnSong(song, token));

    public Task TuneOut() => _subscription!.UnsubscribeAsync();

    public Task Leave()
    {
        DeleteGrain();
        return Task.CompletedTask;
    }

    public Task<string> Heard() => Task.FromResult(string.Join(' ', _heard));

    private Task OnSong(string song, StreamSequenceToken? token)
    {
        _heard.Add(song);
        return song == "noise" ? throw new InvalidOperationException("That is no song.") : Task.CompletedTask;
    }

    private Task OnError(Exception failure)
    {
        _heard.Add(failure.Message.Contains("That is no song.", StringComparison.Ordinal) ? "error" : failure.Message);
        return Task.CompletedTask;
    }
}

public interface IRecorder : IReplicatedGrain, IGrainWithStringKey, IHearing;

/// <summary>Subscribes implicitly, as Orleans' documentation shows it.</summary>
[ImplicitStreamSubscription("songs")]
public sealed class Recorder : ReplicatedGrain, IRecorder, IStreamSubscriptionObserver
{
    private readonly List<string> _heard = [];

    public Task OnSubscribed(IStreamSubscriptionHandleFactory handleFactory) =>
        handleFactory
            .Create<string>()
            .ResumeAsync(
                (song, _) =>
                {
                    if (song.Length < 100)
                        _heard.Add(song);
                    return Task.CompletedTask;
                }
            );

    public Task<string> Heard() => Task.FromResult(string.Join(' ', _heard));
}

public interface ITranscript : IReplicatedGrain, IGrainWithStringKey, IHearing;

/// <summary>Subscribes implicitly, and is its own observer.</summary>
[ImplicitStreamSubscription("songs")]
public sealed class Transcript : ReplicatedGrain, ITranscript, IAsyncObserver<string>
{
    private readonly List<string> _heard = [];

    public Task OnNextAsync(string item, StreamSequenceToken? token = null)
    {
        _heard.Add(item);
        return Task.CompletedTask;
    }

    public Task OnErrorAsync(Exception ex) => Task.CompletedTask;

    public Task<string> Heard() => Task.FromResult(string.Join(' ', _heard));
}

public interface IFan : IGrainWithStringKey
{
    Task TuneIn();

    Task<string> Heard();
}

/// <summary>An ordinary grain.</summary>
public sealed class Fan : Grain, IFan
{
    private readonly List<string> _heard = [];

    public Task TuneIn() =>
        this.GetStreamProvider("radio")
            .GetStream<string>("songs", this.GetPrimaryKeyString())
            .SubscribeAsync(
                (song, _) =>
                {
                    _heard.Add(song);
                    return Task.CompletedTask;
                }
            );

    public Task<string> Heard() => Task.FromResult(string.Join(' ', _heard));
}
