using System.Text.Json;
using Microsoft.AspNetCore.Authorization;
using Orleans.Concurrency;
using Orleans.Streams;
using Orleans.Streams.Core;
using OrleansPbft.Testing;

namespace OrleansPbft.ReplicatedGrains.Tests;

public interface IKeptPurse : IReplicatedGrain, IGrainWithStringKey
{
    [AllowAnonymous]
    Task Pay(string receiver, int cents);

    [AllowAnonymous]
    Task PayAsTeller(string receiver, int cents);

    [AllowAnonymous]
    Task Announce(string stream, int cents, int padding);

    [AllowAnonymous]
    Task Subscribe(bool handlesErrors);

    [AllowAnonymous]
    Task Freeze(bool isFrozen);

    [AllowAnonymous]
    Task Close();

    [AllowAnonymous]
    Task ReceiveLater(int cents);

    [OneWay, GrainsOnly]
    Task Receive(int cents);

    [OneWay, Authorize(Roles = "teller")]
    Task ReceiveFromTeller(int cents);

    [ReadOnly, AllowAnonymous]
    Task<string> Log();
}

/// <summary>A one-way call or a stream item that fails, and that no error handler takes, stays stored.</summary>
public sealed class FailedWorkTests
{
    private readonly ReplicatedGrainTester _tester = new(typeof(KeptPurse));

    private IKeptPurse Ada => _tester.GetGrain<IKeptPurse>("ada");

    private IKeptPurse Bob => _tester.GetGrain<IKeptPurse>("bob");

    private static CancellationToken Cancelled => TestContext.Current.CancellationToken;

    [Fact]
    public async Task A_failed_payment_is_shown_to_both_grains_and_arrives_once_when_it_is_retried()
    {
        await Bob.Freeze(true);
        await Ada.Pay("bob", 30);
        Assert.Throws<PbftOperationException>(_tester.RunScheduledWork);
        _tester.Time += TimeSpan.FromDays(400);
        _tester.RunScheduledWork();
        var (sent, received) = (await WaitingAsync("ada"), await WaitingAsync("bob"));
        var again = Assert.Throws<PbftOperationException>(() => _tester.RetryFailedWork());
        var thrown = _tester.LastFailure;

        await Bob.Freeze(false);
        await Ada.Pay("bob", 5);
        _tester.RunScheduledWork();
        int[] retried = [_tester.RetryFailedWork(), _tester.RetryFailedWork()];

        Assert.Equal(sent, received);
        Assert.Matches("""failed":\[\{"id":"[0-9.]+","method":"KeptPurse.Receive","since":"2026-01-01T12""", sent);
        Assert.Equal("KeptPurse.Receive has failed again. The purse is frozen.", again.Message);
        Assert.IsType<InvalidOperationException>(thrown);
        Assert.Equal([1, 0], retried);
        Assert.Equal("5 30", await Bob.Log());
        Assert.DoesNotContain("~failed", _tester.Export(), StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_retry_has_the_rights_that_the_stored_caller_has_now_and_is_in_the_history()
    {
        var teller = _tester.SignInAs("tess", "teller");
        await Ada.PayAsTeller("bob", 30);
        _tester.SignInAs("tess");
        Assert.Throws<PbftOperationException>(_tester.RunScheduledWork);

        _tester.SignInAs("operator", "teller");
        var refusal = Assert.Throws<PbftOperationException>(() => _tester.RetryFailedWork());
        _tester.SignInAs("tess", "teller");
        _tester.SignInAs("operator");
        _tester.RetryFailedWork();

        Assert.Contains("the client tess", refusal.Message, StringComparison.Ordinal);
        Assert.Equal("30", await Bob.Log());
        var entry = Assert.Single(
            (await _tester.GetHistoryAsync<IKeptPurse>("bob", cancellationToken: Cancelled)).Entries
        );
        Assert.Equal((HistoryCause.OneWayCall, teller), (entry.Cause, entry.Caller?.Client));
    }

    [Theory]
    [InlineData("no handler", "1 2")]
    [InlineData("resumed without a handler", "1 2")]
    [InlineData("a handler that throws", "-1 -2")]
    [InlineData("a handler", "error error")]
    public async Task A_failed_item_is_kept_unless_an_error_handler_takes_it(string subscription, string log)
    {
        var isImplicit = subscription.StartsWith("resumed", StringComparison.Ordinal);
        if (!isImplicit)
            await Bob.Subscribe(handlesErrors: subscription != "no handler");
        await Bob.Freeze(true);
        foreach (var cents in (int[])[1, 2])
            await Ada.Announce(isImplicit ? "implicit" : "explicit", log[0] == '-' ? -cents : cents, padding: 0);
        Assert.Throws<PbftOperationException>(_tester.RunScheduledWork);
        var waiting = await WaitingAsync("bob");

        await Bob.Freeze(false);
        var retried = _tester.RetryFailedWork();

        Assert.Equal(log, await Bob.Log());
        Assert.Equal(subscription == "a handler" ? 0 : 2, retried);
        Assert.Equal(retried > 0, waiting.Contains("KeptPurse.OnNextAsync", StringComparison.Ordinal));
        Assert.Equal("", await WaitingAsync("ada"));
    }

    [Theory]
    [InlineData("ada", "has erased its history")]
    [InlineData("bob", "was deleted after")]
    public async Task An_item_that_was_erased_or_has_no_subscriber_can_only_be_discarded(string closed, string reason)
    {
        await Ada.Freeze(false);
        await Bob.Subscribe(handlesErrors: false);
        await Bob.Freeze(true);
        await Ada.Announce("explicit", 1, padding: 0);
        Assert.Throws<PbftOperationException>(_tester.RunScheduledWork);
        await Bob.Freeze(false);
        await _tester.GetGrain<IKeptPurse>(closed).Close();

        var refusal = Assert.Throws<PbftOperationException>(() => _tester.RetryFailedWork());

        Assert.Contains(reason, refusal.Message, StringComparison.Ordinal);
        Assert.Equal(("", 1), (await Bob.Log(), _tester.DiscardFailedWork()));
    }

    [Fact]
    public async Task A_later_grain_of_the_key_neither_sees_nor_gets_a_failed_call_of_the_deleted_one()
    {
        await Bob.Freeze(true);
        await Ada.Pay("bob", 30);
        Assert.Throws<PbftOperationException>(_tester.RunScheduledWork);
        await Bob.Close();
        await Bob.Freeze(true);
        var seen = await WaitingAsync("bob");
        await Ada.Pay("bob", 5);
        Assert.Throws<PbftOperationException>(_tester.RunScheduledWork);
        await Bob.Freeze(false);

        var refusal = Assert.Throws<PbftOperationException>(() => _tester.RetryFailedWork());

        Assert.StartsWith("KeptPurse/bob was deleted after this work had failed", refusal.Message);
        Assert.Contains("KeptPurse.Receive", await WaitingAsync("ada"));
        Assert.Equal(("", "5", 1), (seen, await Bob.Log(), _tester.DiscardFailedWork()));
        Assert.DoesNotContain("~failed", _tester.Export(), StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_full_state_keeps_a_call_and_counts_items_in_one_gap()
    {
        await Bob.Subscribe(handlesErrors: false);
        await Bob.Freeze(true);
        await Ada.Pay("bob", 30);
        foreach (var cents in (int[])[1, 2, 3])
            await Ada.Announce("explicit", cents, padding: 0);
        _tester.IsStateFull = true;
        Assert.Throws<PbftOperationException>(_tester.RunScheduledWork);
        _tester.IsStateFull = false;
        await Bob.Freeze(false);

        _tester.IsStateFull = true;
        var retried = _tester.RetryFailedWork();
        var waiting = await WaitingAsync("bob");
        var discarded = _tester.DiscardFailedWork();

        Assert.Equal((1, "30", 1), (retried, await Bob.Log(), discarded));
        Assert.Matches("""gaps":\[\{"id":"[0-9.]+","missed":3,""", waiting);
        Assert.DoesNotContain("~failed", _tester.Export(), StringComparison.Ordinal);
    }

    [Fact]
    public async Task Failed_work_outlasts_an_upgrade_that_cannot_run_it()
    {
        await Bob.Freeze(true);
        await Ada.Pay("bob", 30);
        Assert.Throws<PbftOperationException>(_tester.RunScheduledWork);
        await Bob.Freeze(false);
        var (without, restored) = (
            new ReplicatedGrainTester(typeof(CounterGrain)),
            new ReplicatedGrainTester(typeof(KeptPurse))
        );

        without.Import(_tester.Export(), "*");
        without.RunScheduledWork();
        Assert.Throws<PbftOperationException>(() => without.RetryFailedWork());
        restored.Import(without.Export());

        Assert.Equal(1, restored.RetryFailedWork());
        Assert.Equal("30", await restored.GetGrain<IKeptPurse>("bob").Log());
    }

    [Fact]
    public async Task FormatVersion_1_gets_no_rows_that_its_other_builds_do_not_know()
    {
        _tester.FormatVersion = 1;
        await Bob.Subscribe(handlesErrors: false);
        await Bob.Freeze(true);
        await Ada.Pay("bob", 30);
        await Ada.Announce("explicit", 1, padding: 0);

        Assert.Throws<PbftOperationException>(_tester.RunScheduledWork);

        Assert.DoesNotMatch("~failed|~due/", _tester.Export());
    }

    private async Task<string> WaitingAsync(string key) =>
        await _tester.GetStateAsync<IKeptPurse>(key, Cancelled) is { ValueKind: JsonValueKind.Object } state
        && state.TryGetProperty("$waiting", out var waiting)
            ? waiting.GetRawText()
            : "";

    [KeepHistory]
    [AllowRead(GrainData.State | GrainData.History)]
    [AllowSubscribers(typeof(IKeptPurse))]
    [ImplicitStreamSubscription("implicit")]
    internal sealed class KeptPurse : ReplicatedGrain, IKeptPurse, IStreamSubscriptionObserver, IRemindable
    {
        private readonly List<string> _log = [];
        private bool _isFrozen;

        public Task Pay(string receiver, int cents) => GrainFactory.GetGrain<IKeptPurse>(receiver).Receive(cents);

        public Task PayAsTeller(string receiver, int cents) =>
            GrainFactory.GetGrain<IKeptPurse>(receiver).ReceiveFromTeller(cents);

        public Task Announce(string stream, int cents, int padding) =>
            StreamOf(stream).OnNextAsync($"{cents}{new string(' ', padding)}");

        public Task Subscribe(bool handlesErrors) =>
            handlesErrors
                ? StreamOf("explicit").SubscribeAsync(OnItem, OnError)
                : StreamOf("explicit").SubscribeAsync(OnItem);

        public Task OnSubscribed(IStreamSubscriptionHandleFactory handleFactory) =>
            handleFactory.Create<string>().ResumeAsync(OnItem);

        public Task Freeze(bool isFrozen) => Task.FromResult(_isFrozen = isFrozen);

        public Task Close()
        {
            DeleteGrain();
            EraseHistory();
            return Task.CompletedTask;
        }

        public Task Receive(int cents) => OnItem($"{cents}", token: null);

        public Task ReceiveFromTeller(int cents) => Receive(cents);

        public Task ReceiveLater(int cents) =>
            RegisterOrUpdateReminder($"{cents}", TimeSpan.Zero, Timeout.InfiniteTimeSpan);

        public Task ReceiveReminder(string reminderName, TickStatus status) => OnItem(reminderName, token: null);

        public Task<string> Log() => Task.FromResult(string.Join(' ', _log));

        private IAsyncStream<string> StreamOf(string name) =>
            this.GetStreamProvider("any").GetStream<string>(name, "bob");

        private Task OnItem(string cents, StreamSequenceToken? token)
        {
            if (_isFrozen)
                throw new InvalidOperationException(cents[0] == '-' ? "A debit." : "The purse is frozen.");
            _log.Add(cents.TrimEnd());
            return Task.CompletedTask;
        }

        private Task OnError(Exception failure)
        {
            _log.Add(failure.Message.EndsWith("A debit.", StringComparison.Ordinal) ? throw failure : "error");
            return Task.CompletedTask;
        }
    }
}
