using Microsoft.Extensions.DependencyInjection;
using Orleans.Concurrency;
using OrleansPbft.Client;
using OrleansPbft.Services;

namespace OrleansPbft.ReplicatedGrains.Tests;

/// <summary>What one grain call costs a replica, in counts that do not depend on the machine.</summary>
/// <remarks>
/// The grains resemble those of benchmarks/OrleansPbft.Business. By default, a call goes to a stored grain that is not cached.
/// A write counts with its trial and its execution, but without messages and checkpoints. If a count falls, lower it
/// here. If it rises, the commit must say what the cost buys.
/// </remarks>
public sealed class CallCostTests
{
    private const int Calls = 64;
    private const double Headroom = 1.15; // for code that the JIT compiler has not optimized yet, and for empty pools

    private CostedReplica Replica =>
        field ??= new(hasLedger: false, typeof(CostedAccount), typeof(CostedBranch), typeof(CostedOrder));

    [Flags]
    public enum Features
    {
        None = 0,
        Ledger = 1,
        CallIds = 2,
        Users = 4,
        SecondClient = 8,
        Events = 16,
        History = 32,
        Index = 64,
        Projection = 128,
        All = 255,
    }

    /// <summary>The budgets are for one payment, with its share of one read of each other client.</summary>
    [Theory]
    [InlineData(Features.None, 1.2, 2.1, 0.02, 210, 11_600)]
    [InlineData(Features.Ledger, 1.2, 2.1, 0.02, 210, 12_100)]
    [InlineData(Features.CallIds, 2.2, 3.1, 0.05, 290, 15_800)]
    [InlineData(Features.Users, 2.4, 2.1, 0.05, 210, 14_600)]
    [InlineData(Features.SecondClient, 1.2, 2.1, 0.02, 210, 11_600)]
    [InlineData(Features.Events, 1.3, 2.2, 0.02, 420, 17_100)]
    [InlineData(Features.History, 1.2, 3.1, 0.02, 400, 18_000)]
    [InlineData(Features.Index, 1.2, 4.1, 0.03, 300, 14_900)]
    [InlineData(Features.Projection, 1.3, 2.1, 0.02, 320, 18_500)]
    [InlineData(Features.All, 3.7, 6.3, 0.1, 960, 42_800)]
    public void A_payment_with_features_stays_within_its_budgets(
        Features features,
        double rowsRead,
        double rowsWritten,
        double scans,
        int outcomeBytes,
        int allocatedBytes
    )
    {
        const int Payments = 256;
        var replica = new CostedReplica(features.HasFlag(Features.Ledger), AccountWith(features), typeof(CostedBranch));
        replica.Write([
            GrainCall.SetRoles($"{CostedReplica.Caller}", "server", []).Encode(),
            GrainCall.AllowUsers($"{CostedReplica.Caller}", new("bank", ["customer"])).Encode(),
        ]);
        Prepare(round: 0)();
        replica.Restart();
        Prepare(round: 1)();
        replica.Restart();

        var cost = replica.Measure(Payments, Prepare(round: 2));

        TestContext.Current.TestOutputHelper!.WriteLine($"{cost}");
        Assert.True(
            cost.RowsRead <= rowsRead
                && cost.RowsWritten <= rowsWritten
                && cost.Scans <= scans
                && cost.OutcomeBytes <= outcomeBytes
                && cost.AllocatedBytes <= Headroom * allocatedBytes,
            $"{cost}"
        );
        Assert.InRange(cost.RowsWritten, rowsWritten - 0.5, rowsWritten); // otherwise a feature was not at work

        Action Prepare(int round)
        {
            var pay = ExecutedGrains.CallOf<CostedAccount>(nameof(ICostedAccount.Pay), 100);
            ReadOnlyMemory<byte>[] payments =
            [
                .. Enumerable
                    .Range(0, Payments)
                    .Select(account =>
                        (
                            pay with
                            {
                                Key = $"{account}",
                                Id = features.HasFlag(Features.CallIds) ? $"{account:x16}{round:x16}" : null,
                                User = features.HasFlag(Features.Users)
                                    ? new($"user-{account}@bank", ["customer"])
                                    : null,
                            }
                        ).Encode()
                    ),
            ];
            var reads = ReadsWith(features, replica.Values);
            return () =>
            {
                foreach (var request in payments.Chunk(Payments / 2))
                    replica.Write(request);
                Array.ForEach(reads, read => replica.Read([read], new(2)));
            };
        }
    }

    /// <summary>The benchmarks' transfer: two grains with histories and an index, an event, and a call id.</summary>
    /// <remarks>
    /// Each grain writes its record with its metadata, and an entry. It looks up only its record. The id takes a row too.
    /// The checkpoint adds each grain's old and new listing.
    /// </remarks>
    [Fact]
    public void A_transfer_stores_9_rows_and_looks_up_3()
    {
        const int Transfers = 128;
        var replica = new CostedReplica(hasLedger: true, typeof(CostedWallet));
        replica.Write(Prepare(round: 0));
        replica.Restart();
        replica.Write(Prepare(round: 1));
        replica.Restart();
        var transfers = Prepare(round: 2);

        var cost = replica.Measure(Transfers, () => replica.Write(transfers));

        TestContext.Current.TestOutputHelper!.WriteLine($"{cost}");
        Assert.InRange(cost.RowsWritten, 9, 9.3);
        Assert.InRange(cost.RowsRead, 3, 3.3);
        Assert.InRange(cost.AllocatedBytes, 0, Headroom * 38_200);

        static ReadOnlyMemory<byte>[] Prepare(int round) =>
            [
                .. from wallet in Enumerable.Range(0, Transfers)
                let transfer = ExecutedGrains.CallOf<CostedWallet>(
                    nameof(ICostedWallet.Transfer),
                    (long)Transfers + wallet,
                    5
                )
                select (transfer with { Key = $"{wallet}", Id = $"{Digest.Of([(byte)wallet, (byte)round])}" }).Encode(),
            ];
    }

    /// <summary>The counts are for 64 calls together.</summary>
    [Theory]
    [InlineData(Features.None, 1)]
    [InlineData(Features.CallIds, 2)]
    [InlineData(Features.Events, 3)]
    [InlineData(Features.History, 1)]
    [InlineData(Features.Index, 1)]
    public void The_rows_that_the_features_of_a_call_need_are_prefetched(Features features, int rowsOfAllCalls)
    {
        var replica = new CostedReplica(hasLedger: false, AccountWith(features), typeof(CostedBranch));
        var pay = ExecutedGrains.CallOf<CostedAccount>(nameof(ICostedAccount.Pay), 100);
        replica.Write(ForKeys(pay, 0, 2 * Calls, features == Features.CallIds ? "old" : null));
        replica.Restart();
        var payments = ForKeys(pay, 0, 2 * Calls, features == Features.CallIds ? "new" : null);
        replica.Write(payments[..Calls]); // loads the rows that all calls share

        replica.Prefetch(payments[Calls..]);

        Assert.Equal(rowsOfAllCalls, replica.Measure(calls: 1, () => replica.Write(payments[Calls..])).RowsRead);
    }

    [Fact]
    public void The_records_of_users_are_prefetched()
    {
        var pay = ExecutedGrains.CallOf<CostedAccount>(nameof(ICostedAccount.Pay), 100) with { Key = "1" };
        ReadOnlyMemory<byte>[] payments =
        [
            .. Enumerable.Range(0, 2 * Calls).Select(user => (pay with { User = new($"{user}@bank", []) }).Encode()),
        ];

        Assert.InRange(RowsRead(prefetched: []) - RowsRead(prefetched: payments[Calls..]), Calls / 2, Calls);

        double RowsRead(ReadOnlyMemory<byte>[] prefetched)
        {
            var replica = new CostedReplica(hasLedger: false, typeof(CostedAccount), typeof(CostedBranch));
            replica.Write([
                GrainCall.SetRoles($"{CostedReplica.Caller}", "server", []).Encode(),
                GrainCall.AllowUsers($"{CostedReplica.Caller}", new("bank", [])).Encode(),
            ]);
            replica.Write(payments);
            replica.Restart();
            replica.Write(payments[..Calls]); // loads the rows that all calls share
            replica.Prefetch(prefetched);
            return replica.Measure(calls: 1, () => replica.Write(payments[Calls..])).RowsRead;
        }
    }

    [Fact]
    public void The_ids_that_a_batch_will_delete_are_prefetched()
    {
        var replica = new CostedReplica(hasLedger: false, typeof(CostedAccount), typeof(CostedBranch));
        var pay = ExecutedGrains.CallOf<CostedAccount>(nameof(ICostedAccount.Pay), 100);
        replica.Write(ForKeys(pay, 0, Calls, idPrefix: "old"));
        replica.Restart();
        replica.Now = replica.Now.Plus(TimeSpan.FromDays(2));
        var payment = ForKeys(pay, 0, count: 1);

        replica.Prefetch(payment);
        var cost = replica.Measure(calls: 1, () => replica.Write(payment));

        Assert.InRange(cost.RowsRead, 0, Calls / 2);
        Assert.Empty(replica.Values.RangeBytes(IdempotencyStore.Prefix));
    }

    [Fact]
    public void An_entry_of_a_history_takes_as_much_of_the_quota_as_its_guide_says()
    {
        Assert.Equal(159, (GrowthWith(Features.History) - GrowthWith(Features.None)) / Calls);

        static long GrowthWith(Features features)
        {
            var replica = new CostedReplica(hasLedger: false, AccountWith(features), typeof(CostedBranch));
            var payments = ForKeys(ExecutedGrains.CallOf<CostedAccount>(nameof(ICostedAccount.Pay), 100), 0, Calls);
            replica.Write(payments);
            var before = replica.Size;
            replica.Write(payments);
            return replica.Size - before;
        }
    }

    [Fact]
    public void A_payment_reads_its_account_and_nothing_for_its_new_line_of_history() =>
        Require(
            ExecutedGrains.CallOf<CostedAccount>(nameof(ICostedAccount.Pay), 100),
            Write,
            rows: 1,
            allocated: 11_300
        );

    [Fact]
    public void An_edit_of_one_line_stays_within_its_budget() =>
        Require(ExecutedGrains.CallOf<CostedOrder>(nameof(ICostedOrder.Edit), 50), Write, rows: 1, allocated: 108_000);

    [Fact]
    public void A_read_of_one_line_stays_within_its_budget() =>
        Require(ExecutedGrains.CallOf<CostedOrder>(nameof(ICostedOrder.Read), 50), Read, rows: 1, allocated: 66_000);

    [Fact]
    public void A_read_of_a_recently_used_grain_neither_loads_nor_decodes_it() =>
        Require(
            ExecutedGrains.CallOf<CostedOrder>(nameof(ICostedOrder.Read), 50),
            Read,
            rows: 0,
            allocated: 9_400,
            isWarm: true
        );

    [Fact]
    public void A_call_that_sends_a_one_way_call_stays_within_its_budget() =>
        Require(
            ExecutedGrains.CallOf<CostedAccount>(nameof(ICostedAccount.PayLater), 100),
            operations =>
            {
                Write(operations);
                Write([.. operations.Select(static _ => GrainCall.Remind.Encode())]);
            },
            rows: 3.3,
            allocated: 64_900
        );

    private static ReadOnlyMemory<byte>[] ForKeys(GrainCall call, int first, int count, string? idPrefix = null) =>
        [
            .. Enumerable
                .Range(first, count)
                .Select(key =>
                    (call with { Key = $"{key}", Id = idPrefix is null ? null : $"{idPrefix}{key}" }).Encode()
                ),
        ];

    private static Type AccountWith(Features features) =>
        features switch
        {
            Features.Events => typeof(PublishingAccount),
            Features.History => typeof(RecordedAccount),
            Features.Index => typeof(IndexedAccount),
            Features.Projection => typeof(ProjectedAccount),
            Features.All => typeof(FullAccount),
            _ => typeof(CostedAccount),
        };

    /// <summary>What the other clients read after the next batch.</summary>
    private static byte[][] ReadsWith(Features features, ServiceState state)
    {
        const string Grain = nameof(CostedAccount);
        var feed = new EventLog(state, ChangeFeed.Log).Latest;
        (Features Feature, GrainCall Call)[] reads =
        [
            (Features.SecondClient, new(Grain, "1", nameof(ICostedAccount.GetBalance), [])),
            (Features.Events, GrainCall.ReadEvents(Grain, key: null, new EventLog(state, Grain).Latest)),
            (Features.Projection, GrainCall.ReadChanges([$"{Grain}/{GrainRecord.Fields}"], feed, feed)),
        ];
        return [.. reads.Where(read => features.HasFlag(read.Feature)).Select(static read => read.Call.Encode())];
    }

    /// <param name="rows">The rows that each call requests from the storage, whether or not they exist.</param>
    /// <param name="allocated">The bytes that each call allocates.</param>
    private void Require(
        GrainCall call,
        Action<ReadOnlyMemory<byte>[]> run,
        double rows,
        int allocated,
        bool isWarm = false
    )
    {
        for (var first = 0; first < 2 * Calls; first += 8)
            Write(ForKeys(call with { Call = "Open", Args = [] }, first, 8));
        Replica.Restart();
        run(ForKeys(call, 0, Calls));
        var operations = ForKeys(call, isWarm ? 0 : Calls, Calls);

        var cost = Replica.Measure(Calls, () => run(operations));

        var bytes = cost.AllocatedBytes;
        var reads = Math.Round(cost.RowsRead, 1);
        // The expected bytes are those of code that the JIT compiler has not optimized yet, which boxes more values.
        Assert.True(
            Math.Abs(reads - rows) < 0.05 && (double)bytes / allocated is >= 0.7 and <= 1.1,
            $"A call reads {reads} rows and allocates {bytes} bytes, instead of {rows} and {allocated}."
        );
    }

    private void Write(ReadOnlyMemory<byte>[] operations) => Replica.Write(operations);

    private void Read(ReadOnlyMemory<byte>[] operations) => Replica.Read(operations, CostedReplica.Caller);

    public interface ICostedAccount : IReplicatedGrain, IGrainWithIntegerKey
    {
        Task Open();

        Task<long> Pay(int amount);

        Task PayLater(int amount);

        [ReadOnly]
        Task<long> GetBalance();
    }

    public interface ICostedBranch : IReplicatedGrain, IGrainWithIntegerKey
    {
        Task Add(int amount);

        [OneWay]
        Task AddLater(int amount);

        Task Book(Posting posting);
    }

    public interface ICostedOrder : IReplicatedGrain, IGrainWithIntegerKey
    {
        Task Open();

        Task<int> Edit(int line);

        [ReadOnly]
        Task<int> Read(int line);
    }

    public sealed record Posting(long Account, int Amount, DateTime At);

    public sealed record OrderLine(string Sku, string Text, decimal Price)
    {
        public int Quantity { get; set; }
    }

    public class CostedAccount : ReplicatedGrain, ICostedAccount
    {
        private long _balance;

        protected long Balance => _balance;

        public Task Open() => Pay(1);

        public virtual async Task<long> Pay(int amount)
        {
            await GrainFactory.GetGrain<ICostedBranch>(1).Add(amount);
            await GrainFactory.GetGrain<ICostedBranch>(2).Book(new(this.GetPrimaryKeyLong(), amount, DateTime.UtcNow));
            return _balance += amount;
        }

        public Task PayLater(int amount) => GrainFactory.GetGrain<ICostedBranch>(1).AddLater(amount);

        public Task<long> GetBalance() => Task.FromResult(_balance);
    }

    public sealed record Paid(int Amount);

    public interface ICostedWallet : IReplicatedGrain, IGrainWithIntegerKey
    {
        Task Transfer(long receiver, int units);

        Task Receive(int units);
    }

    [KeepHistory, AllowRead(GrainData.Events)]
    private sealed class CostedWallet : ReplicatedGrain, ICostedWallet
    {
        [Indexed]
        public long Units { get; private set; }

        public async Task Transfer(long receiver, int units)
        {
            Units -= units;
            await GrainFactory.GetGrain<ICostedWallet>(receiver).Receive(units);
            Publish(new Paid(units));
        }

        public Task Receive(int units) => Task.FromResult(Units += units);
    }

    [AllowRead(GrainData.Events)]
    private class PublishingAccount : CostedAccount
    {
        public override Task<long> Pay(int amount)
        {
            Publish(new Paid(amount));
            return base.Pay(amount);
        }
    }

    [KeepHistory]
    private sealed class RecordedAccount : CostedAccount;

    private sealed class IndexedAccount : CostedAccount
    {
        [Indexed]
        public long ByBalance => Balance;
    }

    [AllowRead(GrainData.Changes)]
    private sealed class ProjectedAccount : CostedAccount;

    [KeepHistory, AllowRead(GrainData.Changes)]
    private sealed class FullAccount : PublishingAccount
    {
        [Indexed]
        public long ByBalance => Balance;
    }

    public sealed class CostedBranch([FromKeyedServices("history")] IReplicatedList<Posting> history)
        : ReplicatedGrain,
            ICostedBranch
    {
        private long _balance;

        public Task Add(int amount) => Task.FromResult(_balance += amount);

        public Task AddLater(int amount) => Add(amount);

        public Task Book(Posting posting)
        {
            history.Add(posting);
            return Add(posting.Amount);
        }
    }

    public sealed class CostedOrder : ReplicatedGrain, ICostedOrder
    {
        private List<OrderLine> _lines = [];

        public async Task Open() =>
            _lines = [.. Enumerable.Range(0, 100).Select(static i => new OrderLine($"SKU-{i}", $"{i:x32}", 9.95m + i))];

        public Task<int> Edit(int line) => Task.FromResult(++_lines[line].Quantity);

        public Task<int> Read(int line) => Task.FromResult(_lines[line].Quantity);
    }
}
