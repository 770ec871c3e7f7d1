using Orleans.Streams;
using OrleansPbft.Client;
using OrleansPbft.Testing;
using OrleansPbft.Tests;

namespace OrleansPbft.ReplicatedGrains.Tests;

/// <summary>No reader takes its own default for a member that the publisher has retired.</summary>
public sealed class RetiredMemberTests
{
    /// <summary>Orleans refuses two equal aliases, so the readers' classes spell the publisher's name in two ways.</summary>
    private const string Owner = "OrleansPbft.ReplicatedGrains.Tests." + nameof(RetiredMemberTests);

    private readonly ReplicatedGrainTester _tester = new(typeof(Shipper), typeof(Customs));

    private IShipper Grain => _tester.GetGrain<IShipper>("a");

    private static CancellationToken Cancelled => TestContext.Current.CancellationToken;

    [Fact]
    public async Task An_older_reader_of_events_or_of_a_history_gets_an_error()
    {
        await Grain.Ship();

        var watched = await _tester
            .WatchAsync<IShipper>("a", after: default(EventPosition), Cancelled)
            .FirstAsync(Cancelled);
        var history = await _tester.GetHistoryAsync<IShipper>("a", cancellationToken: Cancelled);
        var kept = history.Entries[0].Events![0];

        AssertRetired(
            "isInsured",
            Assert.Throws<PbftResultUnreadableException>(() => watched.TryGet<Older.Shipped>(out _))
        );
        AssertRetired(
            "isInsured",
            Assert.Throws<PbftResultUnreadableException>(() => kept.TryGet<Older.Shipped>(out _))
        );
        Assert.True(watched.TryGet<Newer.Shipped>(out var newer) && kept.TryGet<Newer.Shipped>(out _));
        Assert.Equal(new(new(3), Carrier: "post"), newer);
    }

    [Fact]
    public async Task The_read_behind_a_proof_names_the_retired_members_too()
    {
        await Grain.Ship();

        var page = await new GrainClient(_tester).ReadHistoryAsync("Shipper", "a", new() { Number = 1 }, Cancelled);

        var proved = page.Entries[0].Events![0];
        AssertRetired(
            "isInsured",
            Assert.Throws<PbftResultUnreadableException>(() => proved.TryGet<Older.Shipped>(out _))
        );
    }

    [Fact]
    public async Task An_older_subscriber_gets_an_error_also_for_a_nested_member_with_an_id()
    {
        var ended = new TaskCompletionSource<Exception>(TaskCreationOptions.RunContinuationsAsynchronously);
        await _tester
            .GetStreamProvider()
            .GetStream<Older.Notice>("shipped", "a")
            .SubscribeAsync(
                (item, _) => Task.FromResult(ended.TrySetResult(new InvalidOperationException($"{item}"))),
                failure => Task.FromResult(ended.TrySetResult(failure))
            );

        await Grain.Ship();

        AssertRetired("grams", await ended.Task.InTime());
    }

    [Fact]
    public async Task A_replicated_subscriber_with_a_class_of_its_own_gets_an_error()
    {
        await Grain.Ship();

        AssertRetired("isInsured", Assert.Throws<PbftOperationException>(_tester.RunScheduledWork));
    }

    /// <remarks>An observer in this process cannot have older classes, because its interface is found by its name.</remarks>
    [Fact]
    public async Task The_call_of_an_observer_lists_the_retired_members_of_its_arguments()
    {
        var dock = new Dock();

        await Grain.Tell(_tester.GetGrainFactory().CreateObjectReference<IDock>(dock));

        var page = await new GrainClient(_tester).ReadAsync<EventPage>(
            GrainCall.ReadEvents(ObserverCall.Log, key: null, after: null),
            Cancelled
        );
        Assert.EndsWith("Pallet.1", Assert.Single(Assert.Single(page!.Events).Retired!), StringComparison.Ordinal);
        Assert.Equal(new(3), await dock.Received.Task.InTime());
    }

    private static void AssertRetired(string member, Exception failure) =>
        Assert.Contains($"'{member}', which its publisher has retired", failure.Message, StringComparison.Ordinal);

    [Retired("IsInsured")]
    public sealed record Shipped(Parcel Parcel);

    [Retired(1)]
    public sealed record Parcel([property: Id(0)] int Pieces);

    [GenerateSerializer, Retired(1)]
    public sealed record Pallet([property: Id(0)] int Pieces);

    public sealed record Declaration(Parcel Parcel, bool IsInsured = false);

    public static class Older
    {
        [Alias(Owner + "+Shipped")]
        public sealed record Shipped(Newer.Parcel Parcel, bool IsInsured = false);

        public sealed record Notice(Parcel Parcel);

        public sealed record Parcel([property: Id(0)] int Pieces, [property: Id(1)] int Grams = 0);
    }

    public static class Newer
    {
        [Alias(Owner + ".Shipped")]
        public sealed record Shipped(Parcel Parcel, string Carrier = "post");

        public sealed record Parcel([property: Id(0)] int Pieces);
    }

    public interface IShipper : IReplicatedGrain, IGrainWithStringKey
    {
        Task Ship();

        Task Tell(IDock dock);
    }

    public interface IDock : IGrainObserver
    {
        Task OnShipped(Pallet shipped);
    }

    private sealed class Dock : IDock
    {
        public TaskCompletionSource<Pallet> Received { get; } = new(TaskCreationOptions.RunContinuationsAsynchronously);

        public Task OnShipped(Pallet shipped) => Task.FromResult(Received.TrySetResult(shipped));
    }

    public interface ICustoms : IReplicatedGrain, IGrainWithStringKey;

    [KeepHistory]
    [AllowRead(GrainData.Events | GrainData.History)]
    public sealed class Shipper : ReplicatedGrain, IShipper
    {
        public Task Tell(IDock dock) => dock.OnShipped(new(3));

        public Task Ship()
        {
            Publish(new Shipped(new(3)));
            return this.GetStreamProvider("any").GetStream<Shipped>("shipped", Key).OnNextAsync(new(new(3)));
        }
    }

    [ImplicitStreamSubscription("shipped")]
    public sealed class Customs : ReplicatedGrain, ICustoms, IAsyncObserver<Declaration>
    {
        public Task OnNextAsync(Declaration item, StreamSequenceToken? token = null) => Task.CompletedTask;

        public Task OnErrorAsync(Exception ex) => Task.CompletedTask;
    }
}
