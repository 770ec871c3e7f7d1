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
    [InlineData("awaits", "Replicated code called IKettle.Fill through Orleans.")]
    [InlineData("catches", "Replicated code called IKettle.Fill through Orleans.")]
    [InlineData("forgets", "Replicated code called IKettle.Fill through Orleans.")]
    [InlineData("uses a client", "Replicated code called a PbftClient.")]
    public async Task A_call_that_would_leave_the_transaction_is_not_sent_and_fails_it(string how, string problem)
    {
        using var silo = await HostTests.StartAsync(typeof(Till), add: static silo => AddKettle(silo));
        var grains = silo.Services.GetRequiredService<IGrainFactory>();

        var refusal = await Assert.ThrowsAsync<PbftOperationException>(() => grains.GetGrain<ITill>("a").Escape(how));

        Assert.StartsWith(problem, refusal.Message, StringComparison.Ordinal);
        Assert.Equal(
            (1, 1),
            (await grains.GetGrain<IKettle>("kitchen").Fill(1), await grains.GetGrain<ITill>("a").Add(1))
        );
        await silo.StopAsync(Cancelled);
    }

    [Fact]
    [Trait("Category", "Long")]
    public async Task An_orleans_transaction_can_read_a_replicated_grain_but_not_write_to_it()
    {
        using var silo = await HostTests.StartAsync(typeof(Kettle), add: static silo => silo.UseTransactions());
        var grains = silo.Services.GetRequiredService<IGrainFactory>();
        var teller = grains.GetGrain<ITeller>("a");

        var direct = await Assert.ThrowsAnyAsync<Exception>(() => teller.Fill(throughClient: false));
        var throughClient = await Assert.ThrowsAnyAsync<Exception>(() => teller.Fill(throughClient: true));

        Assert.StartsWith(
            "IKettle.Fill was called inside an Orleans transaction",
            direct.GetBaseException().Message,
            StringComparison.Ordinal
        );
        Assert.StartsWith(
            "IClientGrain.Submit was called inside an Orleans transaction",
            throughClient.GetBaseException().Message,
            StringComparison.Ordinal
        );
        Assert.Equal((0, 1), (await teller.Look(), await grains.GetGrain<IKettle>("kitchen").Fill(1)));
        await silo.StopAsync(Cancelled);
    }

    [Theory]
    [InlineData(typeof(Unreplicated), "Unreplicated implements an IReplicatedGrain, but would run on one silo alone.")]
    [InlineData(
        typeof(HalfReplicated),
        "HalfReplicated implements IOld, whose methods the replicas would not execute."
    )]
    [InlineData(typeof(Filtered), "Filtered is its own IIncomingGrainCallFilter")]
    public async Task A_grain_that_would_not_do_what_it_seems_to_stops_the_start(Type grain, string problem)
    {
        var failure = await Assert.ThrowsAsync<OptionsValidationException>(() => HostTests.StartAsync(grain));

        Assert.StartsWith(problem, Assert.Single(failure.Failures), StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("changes its state", "Till.Read is [ReadOnly], but changed its state.")]
    [InlineData("clears its state", "Till.Read is [ReadOnly], so it cannot clear a state.")]
    [InlineData("calls a writer", "Till.Read is [ReadOnly], so it cannot call Till.Add")]
    [InlineData(
        "sets a reminder",
        "Till.Read is [ReadOnly], so it cannot change a reminder, a subscription or the outbox."
    )]
    public async Task A_read_only_method_that_writes_fails_alone_and_inside_a_transaction(string how, string problem)
    {
        var grains = Tester();
        var (a, b) = (grains.GetGrain<ITill>("a"), grains.GetGrain<ITill>("b"));
        await b.Add(5);

        Func<Task>[] calls = [() => b.Read(how), () => a.AddAndRead("b", how)];

        foreach (var call in calls)
            Assert.StartsWith(
                problem,
                (await Assert.ThrowsAsync<PbftOperationException>(call)).Message,
                StringComparison.Ordinal
            );
        Assert.Equal((0, 5, 0), (await a.Read(""), await b.Read(""), await grains.GetGrain<ITill>("fees").Read("")));
    }

    [Fact]
    public async Task A_read_only_method_sees_what_its_transaction_has_written()
    {
        var till = Tester().GetGrain<ITill>("a");

        Assert.Equal(
            (0, 2, 2),
            (await till.AddAndRead("new", ""), await till.AddAndRead("a", ""), await till.Read(""))
        );
    }

    [Fact]
    public async Task A_call_id_that_would_be_ignored_is_refused()
    {
        var till = Tester().GetGrain<ITill>("a");

        var nested = await Assert.ThrowsAsync<PbftOperationException>(() => till.Escape("names a nested call"));
        var read = await Assert.ThrowsAsync<PbftOperationException>(() => till.WithCallId("a").Read(""));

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
        using var silo = await HostTests.StartAsync(typeof(Till), add: silo =>
            silo.ConfigureLogging(logging => logging.AddProvider(log))
        );

        await Assert.ThrowsAsync<FormatException>(() =>
            silo.Services.GetRequiredService<IGrainFactory>().GetGrain<ITill>("a").Escape("has a bug")
        );

        Assert.Matches(
            @"(?s)^Till/a\.Escape failed, and has changed nothing.*FormatException.*Till\.Escape.*TransactionTests\.cs",
            await log.LineAsync("Till/a.Escape")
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
            failures.Report($"Till/{i}.Add", new FormatException());
        Assert.Equal(1, log.CountOf("failed"));
        for (var i = 0; i < 50; i++)
            failures.Report($"Till/a.Method{i}", new FormatException());
        Assert.Equal(FailureLog.MaxPerPeriod, log.CountOf("failed"));
        time.Advance(FailureLog.Period);
        failures.Report("Till/a.Add", new FormatException());

        Assert.Equal(
            1,
            log.CountOf(
                "Till/a.Add failed, and has changed nothing. Reports of failures left out since the last one: 41"
            )
        );
    }

    private static ReplicatedGrainTester Tester() => new(typeof(Till));

    private static void AddKettle(ISiloBuilder silo) =>
        silo.Services.PostConfigure<Orleans.Serialization.Configuration.TypeManifestOptions>(static types =>
            types.InterfaceImplementations.Add(typeof(Kettle))
        );

    public interface ITill : IReplicatedGrain, IGrainWithStringKey
    {
        Task<int> Add(int cents);

        Task Escape(string how);

        Task<int> AddAndRead(string other, string how);

        [ReadOnly]
        Task<int> Read(string how);
    }

    public sealed class TillState
    {
        public int Cents { get; set; }
    }

    /// <summary>Reaches Orleans by a way that no check of its constructor can see.</summary>
    [Trusted]
    [Reentrant]
    public sealed class Till(IServiceProvider services) : ReplicatedGrain<TillState>, ITill, IRemindable
    {
        public Task ReceiveReminder(string reminderName, TickStatus status) => Task.CompletedTask;

        public Task<int> Add(int cents) => Task.FromResult(State.Cents += cents);

        public async Task Escape(string how)
        {
            State.Cents -= 100;
            if (how == "has a bug")
                State.Cents = int.Parse(how, System.Globalization.CultureInfo.InvariantCulture);
            if (how == "names a nested call")
                await GrainFactory.GetGrain<ITill>("b").WithCallId("a").Add(1);
            if (how == "uses a client")
                await services.GetRequiredService<GrainClient>().Client.GetGrain<IKettle>("kitchen").Fill(2);
            var call = services.GetRequiredService<IGrainFactory>().GetGrain<IKettle>("kitchen").Fill(2);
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
            return GrainFactory.GetGrain<ITill>(other).Read(how);
        }

        public async Task<int> Read(string how)
        {
            if (how == "changes its state")
                State.Cents--;
            if (how == "calls a writer")
                await GrainFactory.GetGrain<ITill>("fees").Add(1);
            if (how == "sets a reminder")
                await RegisterOrUpdateReminder("a", TimeSpan.Zero, Timeout.InfiniteTimeSpan);
            if (how != "clears its state")
                return State.Cents;
            await ClearStateAsync();
            return 0;
        }
    }

    public interface ITeller : IGrainWithStringKey
    {
        [Transaction(TransactionOption.Create)]
        Task<int> Fill(bool throughClient);

        [Transaction(TransactionOption.Create)]
        Task<int> Look();
    }

    public sealed class Teller : Grain, ITeller
    {
        public Task<int> Fill(bool throughClient) =>
            (
                throughClient
                    ? ServiceProvider.GetRequiredService<IPbftClient>().GetGrain<IKettle>("kitchen")
                    : GrainFactory.GetGrain<IKettle>("kitchen")
            ).Fill(2);

        public Task<int> Look() => GrainFactory.GetGrain<IKettle>("kitchen").Litres();
    }

    public interface IEmpty : IReplicatedGrain, IGrainWithStringKey;

    public interface IOld : IGrainWithStringKey
    {
        Task Up();
    }

    public sealed class Unreplicated : Grain, IEmpty;

    public sealed class HalfReplicated : ReplicatedGrain, IEmpty, IOld
    {
        public Task Up() => Task.CompletedTask;
    }

    public sealed class Filtered : ReplicatedGrain, IEmpty, IIncomingGrainCallFilter
    {
        public Task Invoke(IIncomingGrainCallContext context) => Task.CompletedTask;
    }
}
