using Microsoft.AspNetCore.Authorization;
using Microsoft.Extensions.DependencyInjection;
using Orleans.Concurrency;
using Orleans.Streams;
using OrleansPbft.Testing;

namespace OrleansPbft.ReplicatedGrains.Tests;

public interface IFussyReader : IReplicatedGrain, IGrainWithStringKey
{
    Task Send(string reader, string reaction);

    Task Prepare();

    Task Refund(bool fails);

    [OneWay]
    Task RefundLater();

    Task<int> Look();

    [ReadOnly]
    Task<int> Read();
}

/// <summary>An error handler has handled its item only if it has an effect of its own.</summary>
public sealed class ErrorHandlerTests
{
    private readonly ReplicatedGrainTester _tester = new(typeof(FussyReader));

    [Theory]
    [InlineData("nothing", false)]
    [InlineData("reads its data", false)]
    [InlineData("assigns the same value", false)]
    [InlineData("reads another grain", false)]
    [InlineData("activates another grain", false)]
    [InlineData("catches a failed refund", false)]
    [InlineData("field", true)]
    [InlineData("state", true)]
    [InlineData("written state", true)]
    [InlineData("new entry", true)]
    [InlineData("changed entry", true)]
    [InlineData("state before a reentrant read", true)]
    [InlineData("refund", true)]
    [InlineData("one-way refund", true)]
    [InlineData("outbox", true)]
    [InlineData("reminder", true)]
    [InlineData("event", true)]
    [InlineData("deletion", true)]
    public async Task An_item_stays_stored_unless_its_error_handler_changes_something(string reaction, bool isHandled)
    {
        // One reader exists already, and the error activates the other.
        await _tester.GetGrain<IFussyReader>("old").Prepare();
        foreach (var reader in (string[])["old", "new"])
            await _tester.GetGrain<IFussyReader>("sender").Send(reader, reaction);

        Assert.Throws<PbftOperationException>(_tester.RunScheduledWork);

        Assert.Equal(
            isHandled ? [] : [reaction, reaction],
            new FailedWorkStore(_tester.Values).All.Select(static failed => failed.Error)
        );
    }

    [Fact]
    public async Task FormatVersion_2_takes_each_handler_that_returns_as_its_other_builds_do()
    {
        _tester.FormatVersion = 2;
        await _tester.GetGrain<IFussyReader>("sender").Send("new", "nothing");

        Assert.Throws<PbftOperationException>(_tester.RunScheduledWork);

        Assert.Equal(0, _tester.DiscardFailedWork());
    }

    internal sealed class Tally
    {
        public int Count { get; set; }
    }

    internal sealed record Complaint(string Text) : IOutboxRequest<int>;

    [AllowAnonymous]
    [KeepHistory]
    [Reentrant]
    [ImplicitStreamSubscription("fussy")]
    internal sealed class FussyReader(
        [PersistentState("tally")] IPersistentState<Tally> tally,
        [FromKeyedServices("entries")] IReplicatedDictionary<string, Tally> entries
    ) : ReplicatedGrain, IFussyReader, IRemindable, IAsyncObserver<string>
    {
        private int _count;

        private IFussyReader Other => GrainFactory.GetGrain<IFussyReader>("other");

        public override Task OnActivateAsync(CancellationToken cancellationToken)
        {
            _count = 7;
            entries["first"] = new();
            return Task.CompletedTask;
        }

        public Task Send(string reader, string reaction) =>
            this.GetStreamProvider("any").GetStream<string>("fussy", reader).OnNextAsync(reaction);

        public Task Prepare() => Task.CompletedTask;

        public Task Refund(bool fails)
        {
            _count++;
            return fails ? throw new InvalidOperationException("No refund.") : Task.CompletedTask;
        }

        public Task RefundLater() => Refund(fails: false);

        public Task<int> Look() => Read();

        public Task<int> Read() => Task.FromResult(_count + tally.State.Count + entries["first"].Count);

        public Task ReceiveReminder(string reminderName, TickStatus status) => Task.CompletedTask;

        public Task OnNextAsync(string item, StreamSequenceToken? token = null) =>
            throw new InvalidOperationException(item);

        public async Task OnErrorAsync(Exception ex)
        {
            switch (ex.Message.Split(". ")[^1])
            {
                case "reads its data":
                    await Read();
                    break;
                case "assigns the same value":
                    _count = 7;
                    break;
                case "reads another grain":
                    await Other.Read();
                    break;
                case "activates another grain":
                    await Other.Look();
                    break;
                case "catches a failed refund":
                    Other.Refund(fails: true).Ignore();
                    break;
                case "field":
                    _count++;
                    break;
                case "state":
                    tally.State.Count++;
                    break;
                case "written state":
                    tally.State.Count++;
                    await tally.WriteStateAsync();
                    break;
                case "new entry":
                    entries["second"] = new();
                    break;
                case "changed entry":
                    entries["first"].Count++;
                    break;
                case "state before a reentrant read":
                    tally.State.Count++;
                    await GrainFactory.GetGrain<IFussyReader>(Key).Read();
                    break;
                case "refund":
                    await Other.Refund(fails: false);
                    break;
                case "one-way refund":
                    await Other.RefundLater();
                    break;
                case "outbox":
                    Outbox.Send<int>("replica-0", new Complaint(Key), OnAnswered);
                    break;
                case "reminder":
                    await RegisterOrUpdateReminder("look", TimeSpan.FromDays(1), Timeout.InfiniteTimeSpan);
                    break;
                case "event":
                    Publish(new Tally());
                    break;
                case "deletion":
                    DeleteGrain();
                    break;
            }
        }

        private Task OnAnswered(OutboxResult<int> result) => Task.FromResult(_count++);
    }
}
