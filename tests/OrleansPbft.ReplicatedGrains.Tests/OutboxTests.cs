using System.Collections.Concurrent;
using Microsoft.Extensions.DependencyInjection;
using OrleansPbft.Client;
using OrleansPbft.Testing;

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
        _grains.RunReminders();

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
        _grains.RunReminders();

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

        _grains.RunReminders();
        Assert.Equal(result, (await Ada.Results()).SingleOrDefault());
    }

    [Fact]
    public async Task An_answer_that_the_grain_cannot_read_is_refused_and_one_that_it_fails_on_comes_again()
    {
        var id = await Ada.Ask(First, 7);
        await Ada.SetBusy(true);

        Assert.Throws<PbftOperationException>(() => Answer(id, First, "\"text\""));
        Assert.Throws<PbftOperationException>(() => _grains.AnswerOutbox(static (Quote _, string _) => 3));
        await Ada.SetBusy(false);
        _grains.Time += Buyer.Timeout;
        _grains.RunReminders();

        Assert.Equal(["Answered 3 replica-0"], await Ada.Results());
    }

    [Fact]
    [Trait("Category", "Long")]
    public async Task The_requests_for_one_member_are_limited_and_the_others_go_on()
    {
        for (var sent = 0; sent < OutboxStore.MaxWaiting; sent += 500)
            await Ada.AskMany(First, 500);

        Assert.Contains(
            "10000 requests wait for replica-0",
            (await Assert.ThrowsAsync<PbftOperationException>(() => Ada.Ask(First, 1))).Message,
            StringComparison.Ordinal
        );
        await Ada.AskAll(1);
        _grains.AnswerOutbox(static (Quote _, string _) => 3, "replica-1", "replica-2");
        Assert.Equal(["Answered 3 replica-1,replica-2"], await Ada.Results());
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
        var (id, answer) = (await ada.Ask("replica-2", 7), new MemberAnswer("replica-2", "1", Error: null));

        var signature = MemberKeys
            .InputOf(id, answer)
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

    private bool Answer(Guid id, string member, string json) =>
        _grains.Run(GrainCall.Answer(id, new(member, json, Error: null), []), isReadOnly: false).GetBoolean();

    private static class Other
    {
        public sealed record Quote(int Item) : IOutboxRequest<int>;
    }
}

public sealed record Quote(int Item) : IOutboxRequest<int>;

public interface IBuyer : IReplicatedGrain, IGrainWithStringKey
{
    Task<Guid> Ask(string member, int item);

    Task AskMany(string member, int count);

    Task<Guid> AskAll(int item);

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

    public Task AskMany(string member, int count) =>
        Task.WhenAll(Enumerable.Range(0, count).Select(item => Ask(member, item)));

    public Task<Guid> AskAll(int item) => Task.FromResult(Outbox.SendToAll(new Quote(item), OnQuote, Timeout));

    public Task SetBusy(bool isBusy) => Task.FromResult(_isBusy = isBusy);

    public Task<string[]> Results() => Task.FromResult(_results.ToArray());

    private Task OnQuote(OutboxResult<int> result)
    {
        _results.Add($"{result.Status} {result.Error ?? $"{result.Answer}"} {string.Join(',', result.Members)}");
        return _isBusy ? throw new InvalidOperationException("Not now.") : Task.CompletedTask;
    }
}
