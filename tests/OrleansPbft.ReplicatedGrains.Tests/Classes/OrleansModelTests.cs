using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;
using Orleans.Concurrency;
using Orleans.Serialization.Configuration;
using Orleans.Transactions.Abstractions;
using OrleansPbft.Client;
using OrleansPbft.Testing;

namespace OrleansPbft.ReplicatedGrains.Tests;

/// <summary>What an Orleans developer writes means the same in a replicated grain.</summary>
public sealed class OrleansModelTests
{
    private static readonly Type[] Classes = [typeof(Vault), typeof(Atm), typeof(Room), typeof(Seat)];

    private readonly ReplicatedGrainTester _grains = new(Classes);

    [Fact]
    public Task Keys_references_transactions_and_exceptions_work_in_the_tester() =>
        UseEverythingAsync(_grains.GetGrainFactory());

    [Fact]
    [Trait("Category", "Long")]
    public async Task Calls_through_orleans_and_through_a_client_behave_alike_and_reach_the_same_grains()
    {
        using var silo = await HostTests.StartAsync(typeof(Vault), add: static silo =>
            silo.Services.PostConfigure<TypeManifestOptions>(static types =>
                types.InterfaceImplementations.UnionWith(Classes)
            )
        );
        var orleans = silo.Services.GetRequiredService<IGrainFactory>();
        var client = silo.Services.GetRequiredService<IPbftClient>();

        await UseEverythingAsync(orleans);

        var ids = await orleans.GetGrain<IRoom>(16).Who();
        Assert.Equal((ids, ids), (await client.GetGrain<IRoom>(16).Who(), await client.GetGrain<IRoom>("+016").Who()));
        var missing = await Assert.ThrowsAsync<TooPoorException>(() =>
            client
                .GetGrain<IAtm>(0)
                .Move(client.GetGrain<IVault>(Guid.Empty), client.GetGrain<IVault>(Guid.AllBitsSet), 1000)
        );
        Assert.Equal(300, missing.Missing);
        await silo.StopAsync(TestContext.Current.CancellationToken);
    }

    [Fact]
    public async Task Fields_are_kept_and_a_grain_is_activated_once_until_it_is_deleted()
    {
        var room = _grains.GetGrain<IRoom>(1);

        var first = await room.Who();
        Assert.Equal((first, 1, 2), (await room.Who(), await room.Enter("a"), await room.Enter(1)));
        await room.Leave();

        Assert.NotEqual(first, await room.Who());
        Assert.Equal(1, await room.Enter("a"));
    }

    [Fact]
    public async Task A_read_is_ordered_only_if_it_asks_for_the_time_even_if_it_catches_all_exceptions()
    {
        var client = new GrainClient(_grains);

        var plain = await client.AskAsync(
            new("Seat", "1", "Name", []),
            isReadOnly: true,
            TestContext.Current.CancellationToken
        );
        var timed = await client.AskAsync(
            new("Seat", "1", "Time", []),
            isReadOnly: true,
            TestContext.Current.CancellationToken
        );

        Assert.Equal(
            (AnswerPath.Quorum, AnswerPath.Ordered, _grains.Time),
            (plain.Path, timed.Path, timed.Value.GetDateTimeOffset())
        );
    }

    [Fact]
    public async Task A_persistent_state_exists_once_it_is_changed_or_written_and_a_read_drops_changes()
    {
        var seat = _grains.GetGrainFactory().GetGrain<ISeat>(1, "a", null);

        Assert.Equal(
            [(false, 0), (false, 0), (true, 1), (true, 1), (true, 1), (false, 0), (false, 0), (true, 0)],
            await UseAsync("", "change", "change and read", "", "clear", "", "write", "")
        );

        async Task<List<(bool, int)>> UseAsync(params string[] steps)
        {
            List<(bool, int)> seen = [];
            foreach (var step in steps)
                seen.Add(await seat.Use(step));
            return seen;
        }
    }

    [Fact]
    public async Task A_cycle_is_refused_unless_the_method_may_interleave()
    {
        var room = _grains.GetGrain<IRoom>(1);

        var refusal = await Assert.ThrowsAsync<PbftOperationException>(() => room.Bounce("enter"));

        Assert.StartsWith(
            "The calls Room.Bounce > Room.Back > Room.Enter enter Room/1 again",
            refusal.Message,
            StringComparison.Ordinal
        );
        Assert.Equal(2, await room.Bounce("knock"));
        Assert.Equal(3, await room.Bounce("peek"));
    }

    /// <summary>
    /// A failed nested call has changed the waiting grain's objects in memory. That change cannot be undone, so the
    /// waiting grain must not commit.
    /// </summary>
    [Fact]
    public async Task A_grain_cannot_catch_the_failure_of_a_call_that_has_changed_it()
    {
        var room = _grains.GetGrain<IRoom>(1);

        var refusal = await Assert.ThrowsAsync<PbftOperationException>(() => room.Bounce("knock and fail"));

        Assert.StartsWith("Room.Bounce cannot continue", refusal.Message, StringComparison.Ordinal);
        Assert.Equal(1, await room.Enter("a"));
    }

    [Fact]
    public async Task One_way_calls_run_later_in_order_each_in_a_transaction_of_its_own()
    {
        var (sender, receiver) = (_grains.GetGrain<IRoom>(1), _grains.GetGrain<IRoom>(2));
        await sender.Send(receiver, ["b", "fails", "a"]);
        await Assert.ThrowsAsync<InvalidOperationException>(() => sender.Send(receiver, ["never", "aborts"]));
        Assert.Empty(await receiver.Guests());

        Assert.Equal("It fails.", Assert.Throws<PbftOperationException>(_grains.RunScheduledWork).Message);
        _grains.RunScheduledWork();

        Assert.Equal(["b from 1", "a from 1"], await receiver.Guests());
    }

    [Fact]
    public async Task A_reference_must_name_a_grain_that_has_its_interface()
    {
        var call = new GrainCall(
            "Atm",
            "0",
            "Move",
            [
                .. new object[] { "Room/1", "Room/2", 1 }.Select(static argument =>
                    System.Text.Json.JsonSerializer.SerializeToElement(argument)
                ),
            ]
        );

        Assert.Equal(
            "The grain Room does not implement IVault.",
            Assert.Throws<PbftOperationException>(() => _grains.Run(call, isReadOnly: false)).Message
        );
        Assert.StartsWith(
            "The key of a grain Room is of the type Int64",
            (await Assert.ThrowsAsync<PbftOperationException>(() => _grains.GetGrain<IRoom>("one").Who())).Message,
            StringComparison.Ordinal
        );
    }

    [Fact]
    public async Task Only_the_applications_own_exception_messages_reach_the_caller()
    {
        var seat = _grains.GetGrain<ISeat>("1");

        Assert.Equal("My text.", (await Assert.ThrowsAsync<TimeoutException>(() => seat.Fail(isOwn: true))).Message);
        Assert.Equal(
            "Seat.Fail failed with KeyNotFoundException.",
            (await Assert.ThrowsAsync<KeyNotFoundException>(() => seat.Fail())).Message
        );
        Assert.Contains(nameof(ISeat.Fail), _grains.LastFailure!.StackTrace, StringComparison.Ordinal);
    }

    [Fact]
    public async Task An_exception_keeps_its_parameter_and_its_own_code_runs_inside_the_call()
    {
        var grains = new ReplicatedGrainTester(typeof(ThrowingGrain)).GetGrain<IThrowingGrain>("a");

        Assert.Equal("how", (await Assert.ThrowsAsync<ArgumentException>(() => grains.Fail("argument"))).ParamName);
        await Assert.ThrowsAsync<LateException>(() => grains.Fail("late")); // the replicas agree on its message
    }

    [Fact]
    public async Task A_constructor_cannot_use_the_state() =>
        Assert.Contains(
            "Move that to OnActivateAsync.",
            (
                await Assert.ThrowsAsync<PbftOperationException>(() =>
                    new ReplicatedGrainTester(typeof(ThrowingGrain)).GetGrain<IThrowingGrain>("eager").Fail("")
                )
            ).Message,
            StringComparison.Ordinal
        );

    private static async Task UseEverythingAsync(IGrainFactory grains)
    {
        var (from, to, atm) = (
            grains.GetGrain<IVault>(Guid.Empty),
            grains.GetGrain<IVault>(Guid.AllBitsSet),
            grains.GetGrain<IAtm>(0)
        );

        var richer = await atm.Move(from, to, 300);
        var tooPoor = await Assert.ThrowsAsync<TooPoorException>(() => atm.Move(from, to, 1000));

        Assert.Equal((to, Guid.AllBitsSet), (richer, richer.GetPrimaryKey()));
        Assert.Equal((300, "Too poor."), (tooPoor.Missing, tooPoor.Message));
        Assert.Equal((700, 1300), (await from.Balance(), await richer.Balance()));
        await Assert.ThrowsAnyAsync<Exception>(() => to.Add(1)); // only inside a transaction
        Assert.Equal("-16 and a+b", await grains.GetGrain<ISeat>(-16, "a+b", null).Name());
        Assert.Equal(1, await grains.GetGrain<IPlace>(16).Enter("by the base interface"));
        Assert.Equal(2, await grains.GetGrain<IRoom>(16).Enter(1));
        Assert.Equal(16, (await grains.GetGrain<IRoom>(16).Self()).AsReference<IRoom>().GetPrimaryKeyLong());
    }

    public interface IVault : IReplicatedGrain, IGrainWithGuidKey
    {
        [Transaction(TransactionOption.Join)]
        Task Add(int cents);

        [Transaction(TransactionOption.CreateOrJoin)]
        Task<int> Balance();
    }

    public interface IAtm : IReplicatedGrain, IGrainWithIntegerKey
    {
        [Transaction(TransactionOption.Create)]
        Task<IVault> Move(IVault from, IVault to, int cents);
    }

    public interface IPlace : IReplicatedGrain, IGrainWithIntegerKey
    {
        Task<int> Enter(string name);
    }

    public interface IRoom : IPlace
    {
        Task<int> Enter(int number);

        Task<Guid> Who();

        Task<IPlace> Self();

        Task Leave();

        Task<int> Bounce(string how);

        Task Back(string how);

        [ReadOnly]
        Task PeekBack();

        [AlwaysInterleave]
        Task Knock();

        Task Send(IRoom to, string[] names);

        [OneWay]
        Task Arrive(string name);

        [ReadOnly, AlwaysInterleave]
        Task<List<string>> Guests();
    }

    public interface ISeat : IReplicatedGrain, IGrainWithIntegerCompoundKey
    {
        [ReadOnly]
        Task<string> Name();

        [ReadOnly]
        Task<DateTimeOffset> Time();

        Task<(bool Existed, int Before)> Use(string how);

        Task Fail(bool isOwn = false);
    }

    [GenerateSerializer]
    public sealed class TooPoorException(int missing) : Exception("Too poor.")
    {
        [Id(0)]
        public int Missing { get; } = missing;
    }

    public interface IThrowingGrain : IReplicatedGrain, IGrainWithStringKey
    {
        Task Fail(string how);
    }

    public sealed class LateException : Exception
    {
        public override string Message => $"It is {DateTime.UtcNow.Ticks}.";
    }

    public sealed class ThrowingGrain : ReplicatedGrain<Balance>, IThrowingGrain
    {
        public ThrowingGrain()
        {
            if (Key == "eager")
                State.Cents = 0;
        }

        public Task Fail(string how) =>
            throw (how == "late" ? new LateException() : new ArgumentException("It is bad.", nameof(how)));
    }

    public sealed class Balance
    {
        public int Cents { get; set; } = 1000;
    }

    public sealed class Vault([TransactionalState("balance")] ITransactionalState<Balance> balance)
        : ReplicatedGrain,
            IVault
    {
        public Task Add(int cents) =>
            balance.PerformUpdate(state => (state.Cents += cents) < 0 ? throw new TooPoorException(-state.Cents) : 0);

        public Task<int> Balance() => balance.PerformRead(static state => state.Cents);
    }

    [StatelessWorker]
    public sealed class Atm : ReplicatedGrain, IAtm
    {
        public async Task<IVault> Move(IVault from, IVault to, int cents)
        {
            await Task.WhenAll(from.Add(-cents), to.Add(cents));
            return to;
        }
    }

    public sealed class Room(IGrainFactory grains, ILogger<Room> log) : ReplicatedGrain, IRoom
    {
        private readonly List<string> _guests = [];
        private Guid _activation;

        public override Task OnActivateAsync(CancellationToken cancellationToken)
        {
            _activation = Guid.NewGuid();
            log.BeginScope("activation")?.Dispose();
            return Task.CompletedTask;
        }

        public Task<int> Enter(string name)
        {
            _guests.Add(name);
            return Task.FromResult(_guests.Count);
        }

        public Task<int> Enter(int number) => Enter($"{number}");

        public Task<Guid> Who() => Task.FromResult(_activation);

        public Task<IPlace> Self() => Task.FromResult(this.AsReference<IPlace>());

        public Task Leave()
        {
            DeleteGrain();
            return Task.CompletedTask;
        }

        public async Task<int> Bounce(string how)
        {
            try
            {
                var next = grains.GetGrain<IRoom>(this.GetPrimaryKeyLong() + 1);
                await (how == "peek" ? next.PeekBack() : next.Back(how));
            }
            catch (InvalidOperationException)
            {
                _guests.Add("caught");
            }

            return await Enter("last");
        }

        public async Task Back(string how)
        {
            var first = (IRoom)CallingGrain!;
            await (how == "enter" ? first.Enter(how) : first.Knock());
            if (how == "knock and fail")
                throw new InvalidOperationException("It fails.");
        }

        public Task PeekBack() => ((IRoom)CallingGrain!).Guests();

        public Task Knock() => Enter("knock");

        public async Task Send(IRoom to, string[] names)
        {
            foreach (var name in names)
                await (name == "aborts" ? throw new InvalidOperationException("It aborts.") : to.Arrive(name));
        }

        public async Task Arrive(string name)
        {
            await Enter($"{name} from {CallingGrain!.GetPrimaryKeyLong()}");
            if (name == "fails")
                throw new InvalidOperationException("It fails.");
        }

        public Task<List<string>> Guests() => Task.FromResult(_guests);
    }

    public sealed class Seat([PersistentState("uses", "any")] IPersistentState<int> uses, TimeProvider time)
        : ReplicatedGrain,
            ISeat
    {
        public Task<string> Name() => Task.FromResult($"{this.GetPrimaryKeyLong(out var extension)} and {extension}");

        public Task<DateTimeOffset> Time()
        {
            try
            {
                return Task.FromResult(time.GetUtcNow());
            }
            catch (OperationRejectedException)
            {
                return Task.FromResult(DateTimeOffset.MinValue);
            }
        }

        public async Task<(bool Existed, int Before)> Use(string how)
        {
            var before = (uses.RecordExists, uses.State);
            if (how.StartsWith("change", StringComparison.Ordinal))
                uses.State++;
            await (
                how switch
                {
                    "change and read" => uses.ReadStateAsync(),
                    "clear" => uses.ClearStateAsync(),
                    "write" => uses.WriteStateAsync(),
                    _ => Task.CompletedTask,
                }
            );
            return before;
        }

        public Task Fail(bool isOwn) =>
            isOwn
                ? Task.FromException(new TimeoutException("My text."))
                : Task.FromResult(new Dictionary<int, int>()[1]);
    }
}
