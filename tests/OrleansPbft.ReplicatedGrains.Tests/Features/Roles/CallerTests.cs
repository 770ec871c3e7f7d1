using Microsoft.AspNetCore.Authorization;
using Orleans.Concurrency;
using Orleans.Streams;
using OrleansPbft.Client;
using OrleansPbft.Services;
using OrleansPbft.Testing;
using OrleansPbft.Tests;

namespace OrleansPbft.ReplicatedGrains.Tests;

/// <summary>
/// Tests each case in docs/guides/authorization.md#the-caller-on-each-path: no caller acts with rights that were not
/// delegated to it. <see cref="HttpCallerTests"/> has the cases that need a silo.
/// </summary>
public sealed class CallerTests
{
    internal const string AdaName = "ada@bank";
    internal const string AsAda = "ada@bank by web [teller]";
    private const string AsServer = "web by web [admin]";
    private const string AsNobody = "nobody";

    internal static readonly UserGrant Grant = new("bank", ["teller"]);

    private readonly ReplicatedGrainTester _server = new(typeof(CallerEchoGrain), typeof(AllowedSubscriberGrain));
    private readonly IPbftClient _ada;

    public CallerTests()
    {
        _server.SignInAs("web", "admin");
        _server.AllowUsers(Grant);
        _ada = ForUser(_server, "ada");
    }

    private static CancellationToken Cancelled => TestContext.Current.CancellationToken;

    private ICallerEchoGrain Own => _ada.GetGrain<ICallerEchoGrain>(AdaName);

    private ICallerEchoGrain Other => _server.GetGrain<ICallerEchoGrain>("other");

    [Fact]
    public async Task A_client_calls_as_its_key_or_as_its_user()
    {
        Assert.Equal(AsServer, await Other.Who());
        Assert.Equal(AsAda, await Own.Who());
    }

    [Fact]
    public async Task A_nested_call_has_the_caller_of_the_transaction_whoever_has_passed_the_reference()
    {
        await _server.GetGrain<ICallerEchoGrain>(AdaName).Keep(Other);

        Assert.Equal($"{AsAda} from {AdaName}", await Own.AskKept());
    }

    [Theory]
    [InlineData("nothing", AsAda)]
    [InlineData("role", "ada@bank by web []")]
    [InlineData("grant", AsNobody)]
    [InlineData("domain", AsNobody)]
    [InlineData("server", AsNobody)]
    public async Task A_one_way_call_has_only_the_unrevoked_rights_of_its_user(string revoked, string expected)
    {
        await Own.Tell("other");

        await RevokeAsync(revoked);
        _server.RunScheduledWork();

        Assert.Equal([$"{expected} from {AdaName}"], await Other.Seen());
    }

    [Fact]
    public async Task A_one_way_call_has_only_the_unrevoked_roles_of_its_client()
    {
        await Other.Tell("other");

        _server.SignInAs("web");
        _server.SignInAs("poller", "admin");
        _server.RunScheduledWork();

        Assert.Equal(["web by web [] from other"], await Other.Seen());
    }

    [Fact]
    public async Task A_method_that_reschedules_itself_ends_when_the_server_of_its_user_is_removed()
    {
        await Own.Recur();

        await RevokeAsync("server");

        Assert.Contains(
            "the role teller",
            Assert.Throws<PbftOperationException>(_server.RunScheduledWork).Message,
            StringComparison.Ordinal
        );
        Assert.Equal([AsAda], await _server.GetGrain<ICallerEchoGrain>(AdaName).Seen());
    }

    [Theory]
    [InlineData(true, AsServer)]
    [InlineData(false, AsNobody)]
    public void A_one_way_call_has_no_caller_once_its_client_is_removed(bool isListed, string expected)
    {
        var list = new ClientRegister([(ExecutedGrains.Authority, "authority"), (_server.Client, "web")]);
        var grains = new ExecutedGrains(typeof(CallerEchoGrain)) { Service = { ListedClients = list } };
        grains.Call(GrainCall.SetRoles($"{_server.Client}", "web", ["admin"]));
        grains.Call(ExecutedGrains.CallOf<CallerEchoGrain>(nameof(ICallerEchoGrain.Tell), "a"), _server.Client);

        if (!isListed)
            list.SetPermanent([(ExecutedGrains.Authority, "authority")]);
        grains.Call(GrainCall.Remind);

        Assert.Equal(
            $"[\"{expected} from a\"]",
            $"{grains.Call(ExecutedGrains.CallOf<CallerEchoGrain>(nameof(ICallerEchoGrain.Seen)))}"
        );
    }

    [Theory]
    [InlineData("nothing", AsServer)]
    [InlineData("role", "web by web []")]
    [InlineData("key", AsNobody)]
    public void A_one_way_call_of_an_inherited_key_has_the_rights_that_are_left(string removed, string expected)
    {
        var list = new ClientRegister([(ExecutedGrains.Authority, "authority"), (_server.Client, "web")]);
        var grains = new ExecutedGrains(typeof(CallerEchoGrain)) { Service = { ListedClients = list } };
        grains.Call(GrainCall.SetRoles($"{_server.Client}", "web", ["admin"]));
        grains.Call(ExecutedGrains.CallOf<CallerEchoGrain>(nameof(ICallerEchoGrain.Tell), "a"), _server.Client);
        var earlier = list.ReadAll();
        list.SetPermanent([(ExecutedGrains.Authority, "authority")]);
        KeyInheritance.Default.Apply(list, earlier, mayLackRevocations: false);

        if (removed == "role")
            grains.Call(GrainCall.SetRoles($"{_server.Client}", "web", []));
        else if (removed == "key")
            list.RemoveInherited(_server.Client);
        grains.Call(GrainCall.Remind);

        Assert.Equal(
            $"[\"{expected} from a\"]",
            $"{grains.Call(ExecutedGrains.CallOf<CallerEchoGrain>(nameof(ICallerEchoGrain.Seen)))}"
        );
    }

    [Fact]
    public async Task A_reminder_and_a_callback_of_the_outbox_have_no_caller()
    {
        await Own.Schedule();

        _server.AnswerOutbox<Knock, int>(static (_, _) => 0);

        Assert.Equal([AsNobody, AsNobody], await Own.Seen());
    }

    [Fact]
    public async Task An_item_of_a_stream_has_no_caller()
    {
        await _ada.GetGrain<ICallerEchoGrain>("other").Follow(AdaName);
        await Other.Refollow(AdaName); // the server itself may not read this stream

        await Own.Announce();
        _server.RunScheduledWork();

        Assert.Equal([$"{AsNobody} from {AdaName}"], await Other.Seen());
    }

    [Theory]
    [InlineData("eve", "nothing")]
    [InlineData("ada", "grant")]
    public async Task A_grain_gets_an_error_for_an_item_that_the_creator_of_its_subscription_may_not_read(
        string user,
        string revoked
    )
    {
        await ForUser(_server, user).GetGrain<ICallerEchoGrain>("other").Follow(AdaName);
        await _ada.GetGrain<ICallerEchoGrain>("other").Refollow(AdaName);
        await Own.Announce();

        await RevokeAsync(revoked);

        var refusal = Assert.Throws<PbftOperationException>(_server.RunScheduledWork);
        Assert.Contains("[AllowSubscribers(typeof(ICallerEchoGrain))]", refusal.Message, StringComparison.Ordinal);
        Assert.Equal([$"error for {AsNobody}"], await Other.Seen());
    }

    [Fact]
    public async Task An_allowed_subscriber_gets_items_regardless_of_the_creator_of_its_subscription()
    {
        var subscriber = ForUser(_server, "eve").GetGrain<IAllowedSubscriberGrain>("c");
        await subscriber.Follow(AdaName);

        await Own.Announce();
        _server.RunScheduledWork();

        Assert.Equal(1, await subscriber.Items());
    }

    [Fact]
    public async Task Clients_and_references_that_are_derived_from_a_users_client_keep_the_user()
    {
        ICallerEchoGrain[] derived =
        [
            _ada.For(GrainCall.Service).GetGrain<ICallerEchoGrain>("a"),
            new StreamTests.CountedClient(_ada, new()).GetGrain<ICallerEchoGrain>("a"),
            _ada.GetGrainFactory().GetGrain<ICallerEchoGrain>("a"),
            Own.WithCallId("id"),
            Own.AsReference<ICallerEchoGrain>(),
            await Own.Keep(Other),
        ];

        foreach (var reference in derived)
            Assert.Equal(AsAda, await reference.Who());
        var raw = await _ada.SubmitAsync(
            [ExecutedGrains.CallOf<CallerEchoGrain>(nameof(ICallerEchoGrain.Who)).Encode()],
            Cancelled
        );
        Assert.Equal($"\"{AsAda}\"", $"{raw.Results[0]}");
    }

    [Fact]
    public async Task A_users_client_reads_as_the_user_and_so_do_the_references_in_events_and_items()
    {
        var inbox = new Inbox();
        var subscription = await _ada.GetStreamProvider()
            .GetStream<ICallerEchoGrain>("news", AdaName)
            .SubscribeAsync(inbox);

        await Own.Announce();

        Assert.Equal(AsAda, await inbox.WhoAsync());
        var published = await _ada.WatchAsync<ICallerEchoGrain>(AdaName, cancellationToken: Cancelled)
            .FirstAsync(Cancelled);
        Assert.True(published.TryGet<Announced>(out var announced));
        Assert.Equal(AsAda, await announced.By.Who());
        Assert.NotNull(await _ada.GetStateAsync<ICallerEchoGrain>(AdaName, Cancelled));
        await Assert.ThrowsAsync<UnauthorizedAccessException>(() =>
            _ada.GetStateAsync<ICallerEchoGrain>("web", Cancelled)
        );
        await subscription.UnsubscribeAsync();
    }

    [Fact]
    public async Task A_reference_that_an_observer_receives_calls_as_the_creator_of_the_observer()
    {
        foreach (var (client, expected) in new[] { (_server, AsServer), (_ada, AsAda) })
        {
            var inbox = new Inbox();
            await client
                .GetGrain<ICallerEchoGrain>("a")
                .Greet(client.GetGrainFactory().CreateObjectReference<IGreeted>(inbox));
            Assert.Equal(expected, await inbox.WhoAsync());
        }

        var ofAllUsers = await _ada.QueryAsync(
            [GrainCall.ReadEvents(ObserverCall.Log, null, null).Encode()],
            Cancelled
        );
        Assert.Equal(ExecutionStatus.Rejected, ofAllUsers.Results[0].Status);
    }

    [Fact]
    public Task A_users_client_cannot_call_for_another_user() =>
        Assert.ThrowsAsync<UnauthorizedAccessException>(ForUser(_ada, "bob").GetGrain<ICallerEchoGrain>("a").Who);

    internal static IPbftClient ForUser(IPbftClient server, string name) =>
        server.ForUser(UserTests.User(name, "teller", "admin"), Grant.Domain);

    private async Task RevokeAsync(string what)
    {
        var web = _server.Client;
        _server.Client = TestReplica.Authority;
        await (
            what switch
            {
                "role" => _server.AllowUsersAsync(web, new(Grant.Domain, []), Cancelled),
                "domain" => _server.AllowUsersAsync(web, new("shop", Grant.Roles), Cancelled),
                "grant" => _server.AllowUsersAsync(web, null, Cancelled),
                "server" => _server.RemoveRolesAsync(web, Cancelled),
                _ => Task.CompletedTask,
            }
        );
    }

    private sealed class Inbox : IGreeted, IAsyncObserver<ICallerEchoGrain>
    {
        private readonly TaskCompletionSource<ICallerEchoGrain> _first = new(
            TaskCreationOptions.RunContinuationsAsynchronously
        );

        public async Task<string> WhoAsync() => await (await _first.Task.WaitAsync(SafetyNet.Limit, Cancelled)).Who();

        public Task OnGreeted(ICallerEchoGrain by) => Task.FromResult(_first.TrySetResult(by));

        public Task OnNextAsync(ICallerEchoGrain item, StreamSequenceToken? token = null) => OnGreeted(item);

        public Task OnErrorAsync(Exception ex) => Task.FromResult(_first.TrySetException(ex));
    }

    public interface IGreeted : IGrainObserver
    {
        Task OnGreeted(ICallerEchoGrain by);
    }

    public interface ICallerEchoGrain : IReplicatedGrain, IGrainWithStringKey
    {
        Task<string> Who();

        Task<string[]> Seen();

        Task<ICallerEchoGrain> Keep(ICallerEchoGrain other);

        Task<string> AskKept();

        Task Tell(string other);

        [OneWay]
        Task Note();

        [OneWay]
        [Authorize(Roles = "teller")]
        Task Recur();

        Task Schedule();

        Task Follow(string key);

        Task Refollow(string key);

        Task Announce();

        Task Greet(IGreeted observer);
    }

    public interface IAllowedSubscriberGrain : IReplicatedGrain, IGrainWithStringKey
    {
        Task Follow(string key);

        Task<int> Items();
    }

    public sealed record Knock(int Times) : IOutboxRequest<int>;

    public sealed record Announced(ICallerEchoGrain By);

    [KeepHistory]
    [AllowRead(GrainData.Events | GrainData.State | GrainData.History, OwnerOnly = true)]
    [AllowSubscribers(typeof(IAllowedSubscriberGrain))]
    public sealed class CallerEchoGrain
        : ReplicatedGrain,
            ICallerEchoGrain,
            IRemindable,
            IAsyncObserver<ICallerEchoGrain>
    {
        private readonly List<string> _seen = [];
        private ICallerEchoGrain? _kept;

        [Indexed, AllowRead(GrainData.Keys, OwnerOnly = true)]
        public (string Owner, int Count) Notes => (Key, _seen.Count);

        private ICallerEchoGrain Self => GrainFactory.GetGrain<ICallerEchoGrain>(Key);

        public Task<string> Who()
        {
            var sender = CallingGrain is null ? "" : $" from {CallingGrain.GetPrimaryKeyString()}";
            var roles = (IsInRole("teller") ? "teller" : "") + (IsInRole("admin") ? "admin" : "");
            try
            {
                _ = Caller;
                return Task.FromResult($"{CallerName} by {ClientName} [{roles}]{sender}");
            }
            catch (OperationRejectedException)
            {
                return Task.FromResult($"{AsNobody}{CallerName}{roles}{sender}");
            }
        }

        public Task<string[]> Seen() => Task.FromResult(_seen.ToArray());

        public Task<ICallerEchoGrain> Keep(ICallerEchoGrain other) => Task.FromResult(_kept = other);

        public Task<string> AskKept() => _kept!.Who();

        public Task Tell(string other) => GrainFactory.GetGrain<ICallerEchoGrain>(other).Note();

        public async Task Note() => _seen.Add(await Who());

        public Task Recur() => Task.WhenAll(Note(), _seen.Count < 10 ? Self.Recur() : Task.CompletedTask);

        public Task Schedule()
        {
            Outbox.Send(Outbox.Members[0], new Knock(1), OnAnswer, TimeSpan.FromHours(1));
            return RegisterOrUpdateReminder("note", TimeSpan.Zero, Timeout.InfiniteTimeSpan);
        }

        public Task Follow(string key) => News(key).SubscribeAsync(this);

        public async Task Refollow(string key) =>
            await (await News(key).GetAllSubscriptionHandles())[0].ResumeAsync(this);

        public Task Announce()
        {
            Publish(new Announced(Self));
            return News(Key).OnNextAsync(Self);
        }

        public Task Greet(IGreeted observer) => observer.OnGreeted(Self);

        public Task ReceiveReminder(string reminderName, TickStatus status) => Note();

        public Task OnNextAsync(ICallerEchoGrain item, StreamSequenceToken? token = null) => Note();

        public async Task OnErrorAsync(Exception ex) => _seen.Add($"error for {await Who()}");

        private Task OnAnswer(OutboxResult<int> result) => Note();

        private IAsyncStream<ICallerEchoGrain> News(string key) =>
            this.GetStreamProvider("any").GetStream<ICallerEchoGrain>("news", key);
    }

    public sealed class AllowedSubscriberGrain : ReplicatedGrain, IAllowedSubscriberGrain
    {
        private int _items;

        public Task Follow(string key) =>
            this.GetStreamProvider("any").GetStream<ICallerEchoGrain>("news", key).SubscribeAsync(OnItem);

        public Task<int> Items() => Task.FromResult(_items);

        private Task<int> OnItem(ICallerEchoGrain item, StreamSequenceToken? token) => Task.FromResult(_items++);
    }
}
