using System.Collections.Concurrent;
using System.Collections.Immutable;
using Microsoft.Extensions.DependencyInjection;
using Orleans.Concurrency;
using Orleans.GrainReferences;
using Orleans.Serialization;
using Orleans.Serialization.Configuration;
using Orleans.Serialization.Serializers;
using Orleans.TestingHost;
using OrleansPbft.Testing;
using OrleansPbft.Tests;

namespace OrleansPbft.ReplicatedGrains.Tests;

/// <summary>Orleans carries only the bytes of a call, within a silo and from a client that serializes.</summary>
public sealed class OrleansRouteTests(OrleansRouteTests.Cluster cluster) : IClassFixture<OrleansRouteTests.Cluster>
{
    private readonly string _key = $"{Guid.NewGuid()}";

    public static TheoryData<bool> Routes => [false, true];

    [Theory, MemberData(nameof(Routes))]
    public async Task Values_that_Orleans_would_change_arrive_as_they_were_sent(bool isClient)
    {
        var depot = DepotOf(isClient);
        var sent = new Crate { Gross = 100, Stack = ImmutableStack.Create<Tag>(new(1), new(2), new(3)) };

        var received = await depot.Echo(sent);

        Assert.Equal(120, received.Gross);
        Assert.Equal([3, 2, 1], received.Stack.Select(static tag => tag.Number));
        Assert.Equal(Fullness.Filled, await depot.Inspect(new([1])));
    }

    [Theory, MemberData(nameof(Routes))]
    public async Task Unions_and_closed_hierarchies_arrive_and_ordinary_grains_can_pass_them_on(bool isClient)
    {
        UnionTests.Visitor visitor = new UnionTests.Cat("Tom");
        var serializer = Get<Serializer>(isClient);

        var outcome = await DepotOf(isClient).Greet(visitor);

        Assert.Equal(new UnionTests.Passed<UnionTests.Visitor>(visitor), outcome);
        Assert.Equal(
            outcome,
            serializer.Deserialize<UnionTests.Outcome<UnionTests.Visitor>>(serializer.SerializeToArray(outcome))
        );
        Assert.Equal(visitor, serializer.Deserialize<UnionTests.Visitor>(serializer.SerializeToArray(visitor)));
        Assert.Equal(visitor, Get<DeepCopier>(isClient).Copy(visitor));
    }

    [Theory, MemberData(nameof(Routes))]
    public async Task An_exception_keeps_its_parameter_and_its_fields(bool isClient)
    {
        var depot = DepotOf(isClient);

        Assert.Equal("count", (await Assert.ThrowsAsync<ArgumentException>(() => depot.Add(0))).ParamName);
        Assert.Equal(5, (await Assert.ThrowsAsync<ShortageException>(() => depot.Add(-5))).Missing);
        Assert.Equal("Too many.", (await Assert.ThrowsAsync<PbftOperationException>(() => depot.Add(101))).Message);
    }

    [Theory, MemberData(nameof(Routes))]
    public async Task An_observer_gets_the_value_that_the_grain_sent(bool isClient)
    {
        var watcher = new CrateWatcher();

        await DepotOf(isClient)
            .Show(Get<IGrainFactory>(isClient).CreateObjectReference<ICrateWatcher>(watcher), new() { Gross = 100 });

        Assert.Equal(120, (await watcher.Seen.Task.InTime()).Gross);
        GC.KeepAlive(watcher);
    }

    [Theory, MemberData(nameof(Routes))]
    public async Task Base_interfaces_one_way_calls_and_returned_references_reach_the_grain(bool isClient)
    {
        var depot = DepotOf(isClient);

        await depot.AddOne();
        await HostTests.EventuallyAsync(async () => await depot.AsReference<ICounted<int>>().Count() == 1);

        Assert.Equal(1, await Get<IGrainFactory>(isClient).GetGrain<ICounted<int>>(_key).Count());
        Assert.Equal(depot, (await depot.Locate(depot)).Depot);
    }

    [Theory, MemberData(nameof(Routes))]
    public async Task A_call_id_survives_casts_and_copies(bool isClient)
    {
        var depot = DepotOf(isClient).WithCallId(_key);

        Assert.Equal(1, await depot.Add(1));
        Assert.Equal(1, await depot.AsReference<IDepot>().Add(1));
        Assert.Equal(1, await Get<DeepCopier>(isClient).Copy(depot)!.Add(1));
        Assert.Equal(1, await depot.AsReference<IAudited>().AsReference<IDepot>().Add(1));
        await Assert.ThrowsAsync<PbftCallIdConflictException>(() => depot.Add(2));
    }

    [Theory, MemberData(nameof(Routes))]
    public async Task A_failure_is_the_outcome_of_its_id(bool isClient)
    {
        var refused = DepotOf(isClient).WithCallId(_key);

        await Assert.ThrowsAsync<ShortageException>(() => refused.Add(-5));
        await DepotOf(isClient).Add(10);

        Assert.Equal(5, (await Assert.ThrowsAsync<ShortageException>(() => refused.Add(-5))).Missing);
    }

    [Theory, MemberData(nameof(Routes))]
    public async Task A_one_way_call_with_an_id_waits_for_its_outcome(bool isClient)
    {
        var depot = DepotOf(isClient).WithCallId(_key);
        await depot.Add(1);

        await Assert.ThrowsAsync<PbftCallIdConflictException>(depot.AddOne);
    }

    [Theory, MemberData(nameof(Routes))]
    public async Task The_exception_of_a_call_filter_does_not_pass_for_the_outcome_of_an_id(bool isClient)
    {
        var depot = DepotOf(isClient).WithCallId(_key);
        cluster.FailOnce[_key] = new ArgumentException("The filter is broken.");

        var unknown = await Assert.ThrowsAsync<PbftOutcomeUnknownException>(() => depot.Add(1));

        Assert.IsType<ArgumentException>(unknown.InnerException);
        Assert.Equal((1, 1), (await DepotOf(isClient).Count(), await depot.Add(1)));
    }

    [Fact]
    public async Task A_client_that_has_invented_its_key_sends_no_call_id()
    {
        await using var client = await PbftClient.ConnectAsync(
            new PbftClientOptions().UseOrleans(cluster.Orleans.Client),
            TestContext.Current.CancellationToken
        );
        var depot = client.GetGrain<IDepot>(_key);

        // An earlier run may have sent the id under its own key.
        var refusal = await Assert.ThrowsAsync<PbftOutcomeUnknownException>(() => depot.WithCallId("invoice").Add(100));

        Assert.Contains("PbftClientOptions.KeyFile", refusal.Message, StringComparison.Ordinal);
        Assert.Equal(1, await depot.Add(1));
    }

    [Fact]
    public async Task An_ordinary_grain_gets_a_reference_with_its_call_id_or_is_not_called()
    {
        Assert.Equal(1, await PassAsync(isClient: false));
        Assert.Equal(1, await PassAsync(isClient: false));
        await Assert.ThrowsAsync<NotSupportedException>(() => PassAsync(isClient: true));
        Assert.Equal(
            2,
            await Get<IGrainFactory>(isClient: true)
                .GetGrain<IOrdinaryCallerGrain>(_key)
                .AddOneTo(DepotOf(isClient: true))
        );

        Task<int> PassAsync(bool isClient) =>
            Get<IGrainFactory>(isClient)
                .GetGrain<IOrdinaryCallerGrain>(_key)
                .AddOneTo(DepotOf(isClient).WithCallId(_key));
    }

    [Fact]
    public async Task Only_a_plain_reference_of_Orleans_is_serialized_or_stored()
    {
        var (binary, json) = (Get<Serializer>(isClient: false), Get<OrleansJsonSerializer>(isClient: false));
        var plain = DepotOf(isClient: false);
        var ofUser = new ReplicatedGrainTester(typeof(Depot))
            .ForUser(UserTests.User("ada"), "bank")
            .GetGrain<IDepot>(_key);
        Func<IDepot, object?>[] hops =
        [
            Cross<IDepot>,
            Cross<IGrain>,
            Cross<IAddressable>,
            Cross<object>,
            depot => json.Deserialize(typeof(IDepot), json.Serialize(depot, typeof(IDepot))),
        ];

        foreach (var hop in hops)
        {
            Assert.Equal(0, await ((IDepot)hop(plain)!).Count());
            Assert.Throws<NotSupportedException>(() => hop(plain.WithCallId(_key)));
            Assert.Throws<NotSupportedException>(() => hop(ofUser));
        }

        Assert.Throws<NotSupportedException>(() => json.Serialize(ofUser, typeof(IDepot)));
        Assert.Throws<NotSupportedException>(() => Get<DeepCopier>(isClient: false).Copy(new Location(ofUser)));
        var refusal = await Assert.ThrowsAsync<PbftOperationException>(() => plain.Locate(plain.WithCallId(_key)));
        Assert.Contains("a reference with a call id", refusal.Message, StringComparison.Ordinal);

        object? Cross<T>(IDepot depot) => binary.Deserialize<T>(binary.SerializeToArray((T)depot));
    }

    [Fact]
    public async Task A_call_of_a_generated_proxy_is_refused_with_advice()
    {
        var own = (GrainReference)DepotOf(isClient: true);
        var ofOrleans = Get<IEnumerable<IGrainReferenceActivatorProvider>>(isClient: true)
            .First(static provider => provider is not OrleansReferences);
        Assert.True(ofOrleans.TryGet(own.GrainId.Type, own.InterfaceType, out var activator));
        var generated = (IDepot)activator.CreateReference(own.GrainId);

        var refusal = await Assert.ThrowsAsync<PbftOperationException>(() => generated.Add(1));

        Assert.Contains("AddPbftSerializer", refusal.Message, StringComparison.Ordinal);
        Assert.Throws<NotSupportedException>(() => generated.WithCallId(_key));
        Assert.Equal(0, await DepotOf(isClient: true).Count());
    }

    [Fact]
    public async Task A_filter_sees_the_method_and_a_forged_call_chooses_neither_grain_nor_user()
    {
        var method = GrainMethod.Of(typeof(IDepot).GetMethod(nameof(IDepot.Add))!);
        var forged = method.CreateCall(new(nameof(Depot), "other"), [7], id: null) with { User = new("ada@bank", []) };
        var depot = DepotOf(isClient: true);

        await Get<IGrainReferenceRuntime>(isClient: true)
            .InvokeMethodAsync(
                (GrainReference)depot,
                new EncodedGrainCall(forged, method, CancellationToken.None),
                default
            );

        Assert.Contains((_key, method.Info), cluster.Filtered);
        Assert.Equal(7, await depot.Count());
    }

    [Theory, MemberData(nameof(Routes))]
    public async Task An_older_caller_is_told_that_a_call_with_an_unreadable_result_was_executed(bool isClient)
    {
        var older = Get<IGrainFactory>(isClient).GetGrain<IOlderDepot>(DepotOf(isClient).GetGrainId());

        await Assert.ThrowsAsync<PbftResultUnreadableException>(() => older.Add(1));

        Assert.Equal(1, await DepotOf(isClient).Count());
    }

    /// <summary>In the environment Development, Orleans makes this check when it starts.</summary>
    [Fact]
    public void Orleans_finds_a_serializer_for_each_type_in_the_interface() =>
        Assert.Empty(
            SerializerConfigurationAnalyzer.AnalyzeSerializerAvailability(
                Get<CodecProvider>(isClient: true),
                new TypeManifestOptions { Interfaces = { typeof(IDepot) } }
            )
        );

    private T Get<T>(bool isClient)
        where T : notnull =>
        (
            isClient ? cluster.Orleans.Client.ServiceProvider : cluster.Orleans.Silos[0].ServiceProvider
        ).GetRequiredService<T>();

    private IDepot DepotOf(bool isClient) => Get<IGrainFactory>(isClient).GetGrain<IDepot>(_key);

    public sealed class Cluster : IAsyncLifetime
    {
        public InProcessTestCluster Orleans { get; private set; } = null!;

        public ConcurrentBag<(string Key, System.Reflection.MethodInfo Method)> Filtered { get; } = [];

        /// <summary>What the call filter throws after the next call of a key.</summary>
        public ConcurrentDictionary<string, Exception> FailOnce { get; } = [];

        public async ValueTask InitializeAsync()
        {
            var builder = HostTests.Builder(1);
            builder.ConfigureSilo(
                (_, silo) =>
                    HostTests.AddGrain(silo.AddPbftLocalCluster().AddIncomingGrainCallFilter(Record), typeof(Depot))
            );
            Orleans = builder.Build();
            await Orleans.DeployAsync(TestContext.Current.CancellationToken);
        }

        public ValueTask DisposeAsync() => Orleans.DisposeAsync();

        private async Task Record(IIncomingGrainCallContext context)
        {
            if (context.Grain is IDepot && context.ImplementationMethod is not null)
                Filtered.Add(($"{context.TargetId.Key}", context.InterfaceMethod));
            await context.Invoke();
            if (FailOnce.TryRemove($"{context.TargetId.Key}", out var failure))
                throw failure;
        }
    }

    public enum Fullness
    {
        Empty,
        Filled,
    }

    [GenerateSerializer]
    public sealed record Tag([property: Id(0)] int Number);

    /// <summary>Each copy by Orleans runs the setter, and reverses the stack.</summary>
    [GenerateSerializer]
    public sealed class Crate
    {
        [Id(0)]
        public int Gross
        {
            get;
            set => field = value * 120 / 100;
        }

        [Id(1)]
        public ImmutableStack<Tag> Stack { get; set; } = [];
    }

    public sealed record Location(IDepot Depot);

    public sealed class ShortageException(int missing) : Exception("Too few.")
    {
        public int Missing { get; } = missing;
    }

    public interface ICrateWatcher : IGrainObserver
    {
        Task OnCrate(Crate crate);
    }

    public interface ICounted<T> : IGrainWithStringKey
    {
        [ReadOnly]
        ValueTask<T> Count();
    }

    public interface IAudited : IReplicatedGrain, IGrainWithStringKey;

    internal interface IOlderDepot : IReplicatedGrain, IGrainWithStringKey
    {
        Task<bool> Add(int count);
    }

    public interface IDepot : IReplicatedGrain, ICounted<int>
    {
        Task<int> Add(int count);

        Task<UnionTests.Outcome<UnionTests.Visitor>> Greet(UnionTests.Visitor visitor);

        [OneWay]
        Task AddOne();

        Task<Crate> Echo(Crate crate);

        Task<Fullness> Inspect(LinkedList<int> items);

        Task<Location> Locate(IDepot depot);

        Task Show(ICrateWatcher watcher, Crate crate);
    }

    public sealed class Depot : ReplicatedGrain, IDepot, IAudited
    {
        private int _count;

        public Task<UnionTests.Outcome<UnionTests.Visitor>> Greet(UnionTests.Visitor visitor) =>
            Task.FromResult<UnionTests.Outcome<UnionTests.Visitor>>(new UnionTests.Passed<UnionTests.Visitor>(visitor));

        public Task<int> Add(int count) =>
            count switch
            {
                0 => throw new ArgumentException("Nothing to add.", nameof(count)),
                < 0 => throw new ShortageException(-count),
                > 100 => throw new OperationRejectedException("Too many."),
                _ => Task.FromResult(_count += count),
            };

        public Task AddOne() => Add(1);

        public ValueTask<int> Count() => new(_count);

        public Task<Crate> Echo(Crate crate) => Task.FromResult(crate);

        public Task<Fullness> Inspect(LinkedList<int> items) =>
            Task.FromResult(items.Count == 0 ? Fullness.Empty : Fullness.Filled);

        public Task<Location> Locate(IDepot depot) => Task.FromResult(new Location(depot));

        public Task Show(ICrateWatcher watcher, Crate crate) => watcher.OnCrate(crate);
    }

    public interface IOrdinaryCallerGrain : IGrainWithStringKey
    {
        Task<int> AddOneTo(IDepot depot);
    }

    public sealed class OrdinaryCallerGrain : Grain, IOrdinaryCallerGrain
    {
        public Task<int> AddOneTo(IDepot depot) => depot.Add(1);
    }

    private sealed class CrateWatcher : ICrateWatcher
    {
        public TaskCompletionSource<Crate> Seen { get; } = new(TaskCreationOptions.RunContinuationsAsynchronously);

        public Task OnCrate(Crate crate) => Task.FromResult(Seen.TrySetResult(crate));
    }
}
