using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Options;
using Orleans.Concurrency;
using OrleansPbft.Client;
using OrleansPbft.Server;
using OrleansPbft.Server.Tests.Transport;
using OrleansPbft.Testing;
using OrleansPbft.Tests;

namespace OrleansPbft.ReplicatedGrains.Tests;

/// <summary>
/// A call that is answered with an error has changed nothing, and what only looks replicated is refused.
/// </summary>
public sealed class TransactionTests
{
    private static CancellationToken Cancelled => TestContext.Current.CancellationToken;

    [Theory]
    [Trait("Category", "Long")]
    [InlineData("awaits", "Replicated code called ICounterGrain.Add through Orleans.")]
    [InlineData("catches", "Replicated code called ICounterGrain.Add through Orleans.")]
    [InlineData("forgets", "Replicated code called ICounterGrain.Add through Orleans.")]
    [InlineData("uses a client", "Replicated code called a PbftClient.")]
    public async Task A_call_that_would_leave_the_transaction_is_not_sent_and_fails_it(string how, string problem)
    {
        using var silo = await HostTests.StartAsync(typeof(EscapingGrain), add: static silo => AddCounterGrain(silo));
        var grains = silo.Services.GetRequiredService<IGrainFactory>();

        var refusal = await Assert.ThrowsAsync<PbftOperationException>(() =>
            grains.GetGrain<IEscapingGrain>("a").Escape(how)
        );

        Assert.StartsWith(problem, refusal.Message, StringComparison.Ordinal);
        Assert.Equal(
            (1, 1),
            (await grains.GetGrain<ICounterGrain>("shared").Add(1), await grains.GetGrain<IEscapingGrain>("a").Add(1))
        );
        await silo.StopAsync(Cancelled);
    }

    [Fact]
    [Trait("Category", "Long")]
    public async Task An_orleans_transaction_and_the_dashboard_can_read_a_replicated_grain_but_not_write_to_it()
    {
        using var silo = await HostTests.StartAsync(typeof(CounterGrain), add: static silo => silo.UseTransactions());
        var grains = silo.Services.GetRequiredService<IGrainFactory>();
        var caller = grains.GetGrain<ITransactionalCallerGrain>("a");

        var direct = await Assert.ThrowsAnyAsync<Exception>(() => caller.Add(throughClient: false));
        var throughClient = await Assert.ThrowsAnyAsync<Exception>(() => caller.Add(throughClient: true));

        Assert.StartsWith(
            "ICounterGrain.Add was called inside an Orleans transaction",
            direct.GetBaseException().Message,
            StringComparison.Ordinal
        );
        Assert.StartsWith(
            "ICounterGrain.Add was called inside an Orleans transaction",
            throughClient.GetBaseException().Message,
            StringComparison.Ordinal
        );
        await Assert.ThrowsAsync<NotSupportedException>(() =>
            grains.GetGrain<Orleans.Dashboard.StandIn.IDashboardGrain>(0).GetGrainState(writes: true)
        );
        Assert.Equal(
            0,
            await grains.GetGrain<Orleans.Dashboard.StandIn.IDashboardGrain>(0).GetGrainState(writes: false)
        );

        // The tester's references pass no call filter, like those of an Orleans client and of a PbftClient.
        var outside = new ReplicatedGrainTester(typeof(CounterGrain)).GetGrain<ICounterGrain>("shared");
        var ofClient = await Assert.ThrowsAnyAsync<Exception>(() =>
            silo
                .Services.GetRequiredService<ITransactionClient>()
                .RunTransaction(TransactionOption.Create, () => (Task)outside.Add(2))
        );
        Assert.IsType<NotSupportedException>(ofClient.GetBaseException());
        Assert.Equal(0, await outside.Count());
        var store = new KeyValueClient(new ReplicatedGrainTester(), PbftServices.Grains);
        var ofStore = await Assert.ThrowsAnyAsync<Exception>(() =>
            silo
                .Services.GetRequiredService<ITransactionClient>()
                .RunTransaction(TransactionOption.Create, () => (Task)store.IncrementAsync("a", 1, Cancelled))
        );
        Assert.StartsWith("KeyValueClient was called inside", ofStore.GetBaseException().Message);
        Assert.Equal((0, 1), (await caller.ReadCounter(), await grains.GetGrain<ICounterGrain>("shared").Add(1)));
        await silo.StopAsync(Cancelled);
    }

    [Theory]
    [InlineData(typeof(Unreplicated), "Unreplicated implements an IReplicatedGrain, but would run on one silo alone.")]
    [InlineData(
        typeof(HalfReplicated),
        "HalfReplicated implements IUnreplicatedMethods, whose methods the replicas would not execute."
    )]
    [InlineData(typeof(Filtered), "Filtered is its own IIncomingGrainCallFilter")]
    public async Task A_grain_that_replicas_would_not_run_as_declared_fails_the_startup(Type grain, string problem)
    {
        var failure = await Assert.ThrowsAsync<OptionsValidationException>(() => HostTests.StartAsync(grain));

        Assert.StartsWith(problem, Assert.Single(failure.Failures), StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("changes its state", "EscapingGrain.Read is [ReadOnly], but changed its state.")]
    [InlineData("clears its state", "EscapingGrain.Read is [ReadOnly], so it cannot clear a state.")]
    [InlineData("calls a writer", "EscapingGrain.Read is [ReadOnly], so it cannot call EscapingGrain.Add")]
    [InlineData(
        "sets a reminder",
        "EscapingGrain.Read is [ReadOnly], so it cannot change a reminder, a subscription or the outbox."
    )]
    public async Task A_read_only_method_that_writes_fails_alone_and_inside_a_transaction(string how, string problem)
    {
        var grains = Tester();
        var (a, b) = (grains.GetGrain<IEscapingGrain>("a"), grains.GetGrain<IEscapingGrain>("b"));
        await b.Add(5);

        Func<Task>[] calls = [() => b.Read(how), () => a.AddAndRead("b", how)];

        foreach (var call in calls)
            Assert.StartsWith(
                problem,
                (await Assert.ThrowsAsync<PbftOperationException>(call)).Message,
                StringComparison.Ordinal
            );
        Assert.Equal(
            (0, 5, 0),
            (await a.Read(""), await b.Read(""), await grains.GetGrain<IEscapingGrain>("fees").Read(""))
        );
    }

    [Fact]
    public async Task A_read_only_method_sees_the_writes_of_its_transaction()
    {
        var grain = Tester().GetGrain<IEscapingGrain>("a");

        Assert.Equal(
            (0, 2, 2),
            (await grain.AddAndRead("new", ""), await grain.AddAndRead("a", ""), await grain.Read(""))
        );
    }

    [Fact]
    public async Task A_call_id_that_would_be_ignored_is_refused()
    {
        var grain = Tester().GetGrain<IEscapingGrain>("a");

        var nested = await Assert.ThrowsAsync<PbftOperationException>(() => grain.Escape("names a nested call"));
        var read = await Assert.ThrowsAsync<PbftOperationException>(() => grain.WithCallId("a").Read(""));

        Assert.StartsWith(
            "A call between replicated grains cannot have an id.",
            nested.Message,
            StringComparison.Ordinal
        );
        Assert.StartsWith("A call id is for calls that change a grain.", read.Message, StringComparison.Ordinal);
    }

    [Fact]
    public async Task The_silo_logs_a_failed_call_once_with_its_stack()
    {
        using var log = new CapturedLog();
        using var silo = await HostTests.StartAsync(typeof(EscapingGrain), add: silo =>
            silo.ConfigureLogging(logging => logging.AddProvider(log))
        );

        await Assert.ThrowsAsync<FormatException>(() =>
            silo.Services.GetRequiredService<IGrainFactory>().GetGrain<IEscapingGrain>("a").Escape("has a bug")
        );

        Assert.Matches(
            @"(?s)^EscapingGrain/a\.Escape, from the client [0-9a-f]{32}, failed, and has changed nothing.*FormatException.*EscapingGrain\.Escape.*TransactionTests\.cs",
            await log.LineAsync("EscapingGrain/a.Escape")
        );
        await silo.StopAsync(Cancelled);
    }

    [Fact]
    public void Failures_are_logged_at_a_limited_rate_and_the_rest_is_counted()
    {
        var time = new ManualTime();
        using var log = new CapturedLog();
        using var factory = LoggerFactory.Create(logging => logging.AddProvider(log));
        var failures = new FailureLog(time, factory.CreateLogger<FailureLog>());

        for (var i = 0; i < 50; i++)
            failures.Report($"EscapingGrain/{i}.Add", new FormatException());
        Assert.Equal((1, 0), (log.CountOf("failed"), log.CountOf("left out")));
        for (var i = 0; i < 50; i++)
            failures.Report($"EscapingGrain/a.Method{i}", new FormatException());
        Assert.Equal(FailureLog.MaxPerPeriod, log.CountOf("failed"));
        time.Advance(FailureLog.Period);
        failures.Report("EscapingGrain/a.Add", new FormatException());

        Assert.Equal(
            1,
            log.CountOf("EscapingGrain/a.Add failed, and has changed nothing. Similar entries left out: 41.")
        );
    }

    [Fact]
    public async Task The_failure_that_is_logged_is_the_one_that_the_grain_threw_with_its_cause()
    {
        var grains = Tester();

        await Assert.ThrowsAsync<ArgumentException>(() =>
            grains.GetGrain<IEscapingGrain>("a").Escape("calls a wrapper")
        );

        var logged = Assert.IsType<ArgumentException>(grains.LastFailure);
        Assert.Contains("EscapingGrain.Escape", logged.StackTrace, StringComparison.Ordinal);
        Assert.IsType<FormatException>(logged.InnerException);
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task Of_too_many_nested_exceptions_only_the_innermost_is_logged(bool areBehindASibling)
    {
        using var log = new CapturedLog();
        using var factory = LoggerFactory.Create(logging => logging.AddProvider(log));
        Exception failure = new FormatException("root");
        for (var i = 0; i < 32; i++)
            failure = new TimeoutException("wrapped", failure);
        if (areBehindASibling)
            failure = new AggregateException(new FormatException("root"), failure);

        new FailureLog(new ManualTime(), factory.CreateLogger<FailureLog>()).Report("EscapingGrain/a.Add", failure);

        Assert.DoesNotContain("wrapped", await log.LineAsync("root"), StringComparison.Ordinal);
    }

    private static ReplicatedGrainTester Tester() => new(typeof(EscapingGrain));

    private static void AddCounterGrain(ISiloBuilder silo) =>
        silo.Services.PostConfigure<Orleans.Serialization.Configuration.TypeManifestOptions>(static types =>
            types.InterfaceImplementations.Add(typeof(CounterGrain))
        );

    public interface IEscapingGrain : IReplicatedGrain, IGrainWithStringKey
    {
        Task<int> Add(int cents);

        Task Escape(string how);

        Task<int> AddAndRead(string other, string how);

        [ReadOnly]
        Task<int> Read(string how);
    }

    public sealed class EscapingState
    {
        public int Cents { get; set; }
    }

    /// <summary>Reaches Orleans by a way that no check of its constructor can see.</summary>
    [Trusted]
    [Reentrant]
    public sealed class EscapingGrain(IServiceProvider services)
        : ReplicatedGrain<EscapingState>,
            IEscapingGrain,
            IRemindable
    {
        public Task ReceiveReminder(string reminderName, TickStatus status) => Task.CompletedTask;

        public Task<int> Add(int cents) => Task.FromResult(State.Cents += cents);

        public async Task Escape(string how)
        {
            State.Cents -= 100;
            if (how == "has a bug")
                State.Cents = int.Parse(how, System.Globalization.CultureInfo.InvariantCulture);
            if (how == "calls a wrapper")
                await GrainFactory.GetGrain<IEscapingGrain>("b").Escape("wraps");
            if (how == "wraps")
                throw new ArgumentException("outer", new FormatException("inner"));
            if (how == "names a nested call")
                await GrainFactory.GetGrain<IEscapingGrain>("b").WithCallId("a").Add(1);
            if (how == "uses a client")
                await services.GetRequiredService<GrainClient>().Client.GetGrain<ICounterGrain>("shared").Add(2);
            var call = services.GetRequiredService<IGrainFactory>().GetGrain<ICounterGrain>("shared").Add(2);
            try
            {
                if (how != "forgets")
                    await call;
            }
            catch (OperationRejectedException) when (how == "catches")
            {
                State.Cents--;
            }
        }

        public Task<int> AddAndRead(string other, string how)
        {
            State.Cents++;
            return GrainFactory.GetGrain<IEscapingGrain>(other).Read(how);
        }

        public async Task<int> Read(string how)
        {
            if (how == "changes its state")
                State.Cents--;
            if (how == "calls a writer")
                await GrainFactory.GetGrain<IEscapingGrain>("fees").Add(1);
            if (how == "sets a reminder")
                await RegisterOrUpdateReminder("a", TimeSpan.Zero, Timeout.InfiniteTimeSpan);
            if (how != "clears its state")
                return State.Cents;
            await ClearStateAsync();
            return 0;
        }
    }

    public interface ITransactionalCallerGrain : IGrainWithStringKey
    {
        [Transaction(TransactionOption.Create)]
        Task<int> Add(bool throughClient);

        [Transaction(TransactionOption.Create)]
        Task<int> ReadCounter();
    }

    public sealed class TransactionalCallerGrain : Grain, ITransactionalCallerGrain
    {
        public Task<int> Add(bool throughClient) =>
            (
                throughClient
                    ? ServiceProvider.GetRequiredService<IPbftClient>().GetGrain<ICounterGrain>("shared")
                    : GrainFactory.GetGrain<ICounterGrain>("shared")
            ).Add(2);

        public Task<int> ReadCounter() => GrainFactory.GetGrain<ICounterGrain>("shared").Count();
    }

    public interface IEmpty : IReplicatedGrain, IGrainWithStringKey;

    public interface IUnreplicatedMethods : IGrainWithStringKey
    {
        Task Up();
    }

    public sealed class Unreplicated : Grain, IEmpty;

    public sealed class HalfReplicated : ReplicatedGrain, IEmpty, IUnreplicatedMethods
    {
        public Task Up() => Task.CompletedTask;
    }

    public sealed class Filtered : ReplicatedGrain, IEmpty, IIncomingGrainCallFilter
    {
        public Task Invoke(IIncomingGrainCallContext context) => Task.CompletedTask;
    }
}
