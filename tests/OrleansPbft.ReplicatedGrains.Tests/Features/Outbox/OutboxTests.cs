using System.Collections.Concurrent;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;
using OrleansPbft.Admin;
using OrleansPbft.Client;
using OrleansPbft.Server.Tests.Transport;
using OrleansPbft.Testing;
using OrleansPbft.Tests;

namespace OrleansPbft.ReplicatedGrains.Tests;

/// <summary>A request commits with its transaction, and ends in exactly one callback.</summary>
public sealed class OutboxTests
{
    private const string First = "replica-0";

    private readonly ReplicatedGrainTester _grains = new(typeof(Buyer));

    private static CancellationToken Cancelled => TestContext.Current.CancellationToken;

    private IBuyer Ada => _grains.GetGrain<IBuyer>("ada");

    [Fact]
    public async Task Only_a_committed_request_reaches_its_member_and_its_answer_comes_once()
    {
        await Assert.ThrowsAsync<ArgumentOutOfRangeException>(() => Ada.Ask(First, -1));
        var id = await Ada.Ask(First, 7);

        Assert.Equal(0, _grains.AnswerOutbox(static (Quote _, string _) => 0, "replica-1"));
        Assert.False(Answer(id, "replica-1", "1"));
        Assert.Equal(1, _grains.AnswerOutbox(static (Quote quote, string _) => quote.Item * 2));
        Assert.False(Answer(id, First, "1"));
        _grains.Time += TimeSpan.FromDays(1);
        _grains.RunScheduledWork();

        Assert.Equal(["Answered 14 replica-0"], await Ada.Results());
        Assert.DoesNotContain("~outbox", _grains.Export(), StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_handler_of_another_class_with_the_same_name_does_not_get_the_request()
    {
        await Ada.Ask(First, 7);

        Assert.Equal(0, _grains.AnswerOutbox(static (Other.Quote _, string _) => 0));
    }

    [Fact]
    public async Task A_member_can_refuse()
    {
        await Ada.Ask(First, 7);

        _grains.AnswerOutbox<Quote, int>(static (_, _) => throw new OutboxRefusedException("Sold out."));

        Assert.Equal(["Refused Sold out. replica-0"], await Ada.Results());
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task A_request_expires_at_its_deadline_or_when_its_member_leaves(bool hasLeft)
    {
        var id = await Ada.Ask(First, 7);

        if (hasLeft)
            _grains.Members = ["a", "b", "c", "d"];
        else
            _grains.Time += Buyer.Timeout;
        _grains.RunScheduledWork();

        Assert.False(Answer(id, First, "1"));
        Assert.Equal(["Expired 0 "], await Ada.Results());
        Assert.DoesNotContain("~outbox", _grains.Export(), StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("9 5 5", "Answered 5 replica-1,replica-2")]
    [InlineData("9 5 6", null)]
    [InlineData("9 5 6 7", "Disagreed 0 ")]
    public async Task All_members_decide_by_the_answer_that_f_plus_1_share(string answers, string? result)
    {
        var id = await Ada.AskAll(7);

        foreach (var (i, answer) in answers.Split(' ').Index())
        {
            Assert.True(Answer(id, $"replica-{i}", answer));
            Assert.False(Answer(id, $"replica-{i}", answer)); // a liar has one vote
        }

        _grains.RunScheduledWork();
        Assert.Equal(result, (await Ada.Results()).SingleOrDefault());
    }

    [Fact]
    public async Task An_unreadable_answer_is_refused_and_a_failed_callback_is_retried()
    {
        var id = await Ada.Ask(First, 7);
        await Ada.SetBusy(true);

        Assert.Throws<PbftOperationException>(() => Answer(id, First, "\"text\""));
        Assert.Throws<PbftOperationException>(() => _grains.AnswerOutbox(static (Quote _, string _) => 3));
        await Ada.SetBusy(false);
        _grains.Time += Buyer.Timeout;
        _grains.RunScheduledWork();

        Assert.Equal(["Answered 3 replica-0"], await Ada.Results());
    }

    [Fact]
    [Trait("Category", "Nightly")]
    public async Task The_requests_of_one_class_for_one_member_are_limited_without_blocking_others()
    {
        for (var sent = 0; sent < OutboxStore.MaxWaiting; sent += 500)
            await Ada.AskMany(First, 500);

        Assert.Contains(
            $"10000 requests of the class {typeof(Quote)} wait for replica-0",
            (await Assert.ThrowsAsync<PbftOperationException>(() => Ada.Ask(First, 1))).Message,
            StringComparison.Ordinal
        );
        await Ada.AskAll(1);
        _grains.AnswerOutbox(static (Quote _, string _) => 3, "replica-1", "replica-2");
        await Ada.Pay(First, 5);
        _grains.AnswerOutbox(static (Payout _, string _) => "P1");
        Assert.Equal(["Answered 3 replica-1,replica-2", "Answered 2 letters"], await Ada.Results());
    }

    [Fact]
    [Trait("Category", "Long")]
    public async Task A_silo_retries_with_the_same_id_and_nobody_else_can_answer_for_it()
    {
        var (attempts, forged) = (new ConcurrentQueue<(Guid, string, int)>(), new TaskCompletionSource());
        using var silo = await HostTests.StartAsync(typeof(Buyer), add: silo =>
            silo.Services.AddOutboxHandler<Quote, int>(
                async (quote, context) =>
                {
                    attempts.Enqueue((context.Id, context.Member, context.Attempt));
                    await forged.Task;
                    return context.Attempt == 1 ? throw new IOException("The line is busy.") : quote.Item;
                }
            )
        );
        var ada = silo.Services.GetRequiredService<IGrainFactory>().GetGrain<IBuyer>("ada");
        var (id, answer) = (
            await ada.Ask("replica-2", 7),
            new MemberAnswer("replica-2", OutboxStatus.Cancelled, "No.")
        );

        var signature = answer
            .InputFor(id)
            .Sign(silo.Services.GetRequiredService<Server.CurrentEpoch>().Cluster.KeyOf(new(1)));
        var refusal = await Assert.ThrowsAsync<PbftOperationException>(() =>
            silo
                .Services.GetRequiredService<GrainClient>()
                .AskAsync(GrainCall.Answer(id, answer, signature), isReadOnly: false, Cancelled)
        );
        forged.SetResult();

        Assert.Contains("not signed", refusal.Message, StringComparison.Ordinal);
        await HostTests.EventuallyAsync(async () => await ada.Results() is ["Answered 7 replica-2"]);
        Assert.Equal([(id, "replica-2", 1), (id, "replica-2", 2)], attempts);
        await silo.StopAsync(Cancelled);
    }

    [Theory]
    [InlineData((int)'я', 2800, "Answered 2800 letters")] // more than 16 KiB as JSON
    [InlineData((int)'<', 16_381, "Answered 16381 letters")]
    [InlineData((int)'x', 16_382, "AnswerUnusable The answer is 16385 bytes long, and the limit is 16384.")]
    [InlineData(0xD800, 1, "AnswerUnusable The answer cannot be kept")]
    public async Task A_handler_that_has_succeeded_runs_once_whatever_it_returns(int letter, int count, string result)
    {
        await Ada.Pay(First, 5);

        Assert.Equal(1, _grains.AnswerOutbox((Payout _, string _) => new string((char)letter, count)));

        Assert.StartsWith(result, Assert.Single(await Ada.Results()), StringComparison.Ordinal);
        Assert.DoesNotContain("~outbox", _grains.Export(), StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_member_can_neither_invent_a_status_nor_store_a_larger_answer()
    {
        var id = await Ada.Pay(First, 5);

        Assert.Throws<PbftOperationException>(() => Answer(id, First, "", OutboxStatus.Expired));
        Assert.Throws<PbftOperationException>(() => Answer(id, First, "", (OutboxStatus)99));
        Assert.Throws<PbftOperationException>(() => Answer(id, First, $"\"{new string('x', 16_382)}\""));
        Assert.True(Answer(id, First, "\"x\""));
    }

    [Theory]
    [InlineData(OutboxStatus.Cancelled, OutboxStatus.Cancelled, "Cancelled a replica-0,replica-1")]
    [InlineData(OutboxStatus.Cancelled, OutboxStatus.AnswerUnusable, null)]
    [InlineData(OutboxStatus.Refused, OutboxStatus.Refused, null)]
    public async Task A_request_to_all_ends_with_f_plus_1_equal_statuses_and_only_refusals_need_equal_reasons(
        OutboxStatus first,
        OutboxStatus second,
        string? result
    )
    {
        var id = await Ada.AskAll(7);

        Assert.True(Answer(id, First, "a", first));
        Assert.True(Answer(id, "replica-1", "b", second));

        _grains.RunScheduledWork();
        Assert.Equal(result, (await Ada.Results()).SingleOrDefault());
    }

    [Fact]
    [Trait("Category", "Long")]
    public async Task A_silo_reports_how_its_handler_ended_if_the_cluster_cannot_accept_the_answer()
    {
        var runs = 0;
        using var silo = await HostTests.StartAsync(
            typeof(Buyer),
            static options => options.Protocol = options.Protocol with { MaxRequestBytes = 8 << 10 },
            add: builder =>
                builder
                    .Services.AddOutboxHandler<Payout, string>(PayAsync)
                    .AddSingleton(new OutboxHandler(OutboxHandler.NameOf(typeof(Quote)), AnswerWithAnotherTypeAsync))
        );
        var ada = silo.Services.GetRequiredService<IGrainFactory>().GetGrain<IBuyer>("ada");

        await Task.WhenAll(ada.Ask(First, 1), ada.Pay(First, 0), ada.Pay(First, 10_000), ada.Pay(First, 20_000));

        await HostTests.EventuallyAsync(async () => (await ada.Results()).Length == 4);
        Assert.Matches(
            "^AnswerUnusable The answer cannot be read.*\nAnswerUnusable The answer is 20003.*\n"
                + "AnswerUnusable The request is.*\nRefused я{200}$",
            string.Join('\n', (await ada.Results()).Order(StringComparer.Ordinal))
        );
        Assert.Equal(4, runs);

        // While the silo fails to submit an answer that it has, the operator cannot cancel the request.
        var worker = silo.Services.GetRequiredService<Server.OutboxWorker>();
        var undelivered = await ada.Ask("replica-1", 1);
        await HostTests.EventuallyAsync(() =>
            Task.FromResult(worker.List(default) is { Requests: [{ LastError: not null }] })
        );
        Assert.False(await worker.EndAsync(undelivered, "Too late.", Cancelled));
        Assert.Equal(5, runs);
        await silo.StopAsync(Cancelled);

        Task<string> PayAsync(Payout payout, OutboxContext context)
        {
            Interlocked.Increment(ref runs);
            return payout.Cents == 0
                ? throw new OutboxRefusedException(new('я', 4000))
                : Task.FromResult(new string('x', payout.Cents));
        }

        Task<MemberAnswer> AnswerWithAnotherTypeAsync(OutboxRequest request, OutboxContext context, ValueReader reader)
        {
            Interlocked.Increment(ref runs);
            var member = context.Member == First ? First : "stranger"; // the silo cannot sign for a stranger
            return Task.FromResult(new MemberAnswer(member, OutboxStatus.Answered, "[]"));
        }
    }

    [Fact]
    [Trait("Category", "Nightly")]
    public Task Hanging_requests_block_no_other_handler_and_the_operator_lists_and_ends_them() =>
        PayBesideHangingRequestsAsync(backlog: 100);

    [Fact]
    [Trait("Category", "Nightly")]
    public Task A_full_backlog_of_hanging_requests_blocks_no_other_handler() =>
        PayBesideHangingRequestsAsync(OutboxStore.MaxWaiting);

    [Fact]
    [Trait("Category", "Nightly")]
    public async Task The_log_counts_the_suppressed_failures_of_a_handler()
    {
        using var log = new CapturedLog();
        using var silo = await HostTests.StartAsync(typeof(Buyer), add: builder =>
            builder.ConfigureLogging(logging => logging.AddProvider(log))
        );
        var ada = silo.Services.GetRequiredService<IGrainFactory>().GetGrain<IBuyer>("ada");

        await ada.AskMany(First, 100); // the silo has no handler

        await HostTests.EventuallyAsync(() =>
            Task.FromResult(log.CountOf("while it waits. Similar entries left out: ") > 0)
        );
        await silo.StopAsync(Cancelled);
    }

    private static async Task PayBesideHangingRequestsAsync(int backlog)
    {
        var hanging = new ConcurrentDictionary<Guid, Task>();
        var lateAnswer = new TaskCompletionSource<int>(TaskCreationOptions.RunContinuationsAsynchronously);
        using var log = new CapturedLog();
        using var silo = await HostTests.StartAsync(typeof(Buyer), add: builder =>
            builder
                .AddPbftEndpoints("http://127.0.0.1:0")
                .ConfigureLogging(logging => logging.AddProvider(log))
                .Services.AddOutboxHandler<Quote, int>(HangAsync)
                .AddOutboxHandler<Payout, string>(
                    static (payout, _) => payout.Cents > 0 ? Task.FromResult("P1") : throw new IOException("No line.")
                )
        );
        var server = silo.Services.GetServices<IHostedService>().OfType<Server.EndpointServer>().Single();
        var address = new Uri(server.Urls.First());
        var ada = silo.Services.GetRequiredService<IGrainFactory>().GetGrain<IBuyer>("ada");
        var failing = await ada.Pay("replica-3", 0);
        for (var sent = 0; sent < backlog; sent += 100)
            await ada.AskMany(First, 100);
        await HostTests.EventuallyAsync(() => Task.FromResult(hanging.Count == 16));

        await ada.Pay(First, 5);

        await HostTests.EventuallyAsync(async () => await ada.Results() is ["Answered 2 letters"]);
        await HostTests.EventuallyAsync(async () => await ListAsync(1) is [{ LastError: "No line." }]);
        var oldest = await ListAsync(41);
        Assert.Equal((failing, "Buyer", "ada"), (oldest[0].Id, oldest[0].Grain, oldest[0].Key));
        Assert.Equal(
            Enumerable.Range(0, 40).Select(static item => (item, item < 16 ? 1 : 0)),
            oldest.Skip(1).Select(static request => (request.Data.GetProperty("item").GetInt32(), request.Attempts))
        );
        Assert.Equal(Buyer.Timeout, oldest[1].Deadline - oldest[1].Sent);

        var ids = Array.ConvertAll(oldest, static request => request.Id);
        List<Guid> ended = [];
        await new OutboxEndRequest([.. ids, failing, Guid.Empty], "Closed.").SendAsync(
            address,
            ended.AddRange,
            Cancelled
        );

        Assert.Equal(ids, ended);
        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => hanging[ids[1]].InTime());
        await HostTests.EventuallyAsync(async () => (await ada.Results()).Length == 1 + ids.Length);
        Assert.All((await ada.Results()).Skip(1), static result => Assert.Matches("^Cancelled Closed", result));
        lateAnswer.SetResult(1); // the silo still submits the answer of a handler that has ignored its token
        await log.LineAsync($"{ids[2]} of the outbox was handled, but no longer waited");
        await HostTests.EventuallyAsync(async () => hanging.ContainsKey((await ListAsync(16))[^1].Id));
        await silo.StopAsync(Cancelled);

        async Task<int> HangAsync(Quote quote, OutboxContext context)
        {
            var isDeaf = quote.Item == 1;
            hanging[context.Id] = isDeaf ? lateAnswer.Task : Task.Delay(Timeout.Infinite, context.CancellationToken);
            await hanging[context.Id];
            return quote.Item;
        }

        ValueTask<OutboxRequestDocument[]> ListAsync(int count) =>
            OutboxDocument.FetchAsync(address, Cancelled).Take(count).ToArrayAsync(Cancelled);
    }

    private bool Answer(Guid id, string member, string text, OutboxStatus status = OutboxStatus.Answered) =>
        _grains.Run(GrainCall.Answer(id, new MemberAnswer(member, status, text), []), isReadOnly: false).GetBoolean();

    private static class Other
    {
        public sealed record Quote(int Item) : IOutboxRequest<int>;
    }
}

public sealed record Quote(int Item) : IOutboxRequest<int>;

public sealed record Payout(int Cents) : IOutboxRequest<string>;

public interface IBuyer : IReplicatedGrain, IGrainWithStringKey
{
    Task<Guid> Ask(string member, int item);

    Task<Guid> AskDomain(string domain, int item);

    Task AskMany(string member, int count);

    Task<Guid> AskAll(int item);

    Task<Guid> Pay(string member, int cents);

    Task SetBusy(bool isBusy);

    Task<string[]> Results();
}

public sealed class Buyer : ReplicatedGrain, IBuyer
{
    public static readonly TimeSpan Timeout = TimeSpan.FromHours(1);

    private readonly List<string> _results = [];
    private bool _isBusy;

    public Task<Guid> Ask(string member, int item)
    {
        var id = Outbox.Send(member, new Quote(item), OnQuote, Timeout);
        ArgumentOutOfRangeException.ThrowIfNegative(item);
        return Task.FromResult(id);
    }

    public Task<Guid> AskDomain(string domain, int item) =>
        Task.FromResult(Outbox.SendToDomain(domain, new Quote(item), OnQuote));

    public Task AskMany(string member, int count) =>
        Task.WhenAll(Enumerable.Range(0, count).Select(item => Ask(member, item)));

    public Task<Guid> AskAll(int item) => Task.FromResult(Outbox.SendToAll(new Quote(item), OnQuote, Timeout));

    public Task<Guid> Pay(string member, int cents) => Task.FromResult(Outbox.Send(member, new Payout(cents), OnPaid));

    public Task SetBusy(bool isBusy) => Task.FromResult(_isBusy = isBusy);

    public Task<string[]> Results() => Task.FromResult(_results.ToArray());

    private Task OnPaid(OutboxResult<string> result)
    {
        _results.Add($"{result.Status} {result.Error ?? $"{result.Answer?.Length} letters"}");
        return Task.CompletedTask;
    }

    private Task OnQuote(OutboxResult<int> result)
    {
        _results.Add($"{result.Status} {result.Error ?? $"{result.Answer}"} {string.Join(',', result.Members)}");
        return _isBusy ? throw new InvalidOperationException("Not now.") : Task.CompletedTask;
    }
}
