using Microsoft.Extensions.DependencyInjection;
using Orleans.Concurrency;
using OrleansPbft.Client;
using OrleansPbft.Core;
using OrleansPbft.Core.Tests;
using OrleansPbft.Tests;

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

    private static readonly ClientId Caller = new(1);

    private readonly TestStorage _storage = new();
    private readonly ReplicatedState _state;

    public CallCostTests()
    {
        var classes = new GrainClasses(
            [typeof(CostedAccount), typeof(CostedBranch), typeof(CostedOrder)],
            new ServiceCollection().BuildServiceProvider()
        );
        _state = new(
            new() { Cluster = new(4) },
            default,
            _storage,
            ReplicatedState.DefaultCacheBytes,
            new ReplicatedGrainService(classes, new())
        );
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
    public void An_edit_of_one_line_costs_what_it_did() =>
        Require(ExecutedGrains.CallOf<CostedOrder>(nameof(ICostedOrder.Edit), 50), Write, rows: 1, allocated: 108_000);

    [Fact]
    public void A_read_of_one_line_costs_what_it_did() =>
        Require(ExecutedGrains.CallOf<CostedOrder>(nameof(ICostedOrder.Read), 50), Read, rows: 1, allocated: 66_000);

    [Fact]
    public void A_read_of_a_recently_used_grain_neither_loads_nor_decodes_it() =>
        Require(
            ExecutedGrains.CallOf<CostedOrder>(nameof(ICostedOrder.Read), 50),
            Read,
            rows: 0,
            allocated: 15_400,
            isWarm: true
        );

    [Fact]
    public void A_call_that_sends_a_one_way_call_costs_what_it_did() =>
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

    private static ReadOnlyMemory<byte>[] ForKeys(GrainCall call, int first, int count) =>
        [.. Enumerable.Range(first, count).Select(key => (call with { Key = $"{key}" }).Encode())];

    private static void RequireDone(ReadOnlyMemory<byte> encoded)
    {
        Assert.True(OperationResults.TryRead(encoded, out var results));
        Assert.DoesNotContain(results, static result => result.Status != ExecutionStatus.Done);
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
        var stored = _state.TakeSnapshot();
        Assert.True(_state.Store.Save(stored) && _state.Restore(stored));
        run(ForKeys(call, 0, Calls));
        var operations = ForKeys(call, isWarm ? 0 : Calls, Calls);
        _storage.Reads = 0;
        var before = GC.GetAllocatedBytesForCurrentThread();

        run(operations);

        var bytes = (GC.GetAllocatedBytesForCurrentThread() - before) / Calls;
        var reads = Math.Round((double)_storage.Reads / Calls, 1);
        // The expected bytes are those of code that the JIT compiler has not optimized yet, which boxes more values.
        Assert.True(
            Math.Abs(reads - rows) < 0.05 && (double)bytes / allocated is >= 0.7 and <= 1.1,
            $"A call reads {reads} rows and allocates {bytes} bytes, instead of {rows} and {allocated}."
        );
    }

    private void Write(ReadOnlyMemory<byte>[] operations)
    {
        var sequence = _state.LastExecuted.Next;
        var session = SessionId.Create(new Instant(0).Plus(TimeSpan.FromMinutes(5)), 1);
        var request = new Core.Request(new(Caller, session, sequence.Value), [.. operations], new byte[1]);
        var trial = Drafts.Try(_state, BatchEncoding.Encode(new(1), [request]), default);
        var batch = Drafts.Decide(trial);
        _state.Execute(sequence, batch, default, default, new(), InlineScheduler.Instance, trial, isOwnProposal: false);
        RequireDone(_state.Answer(request, default, default)!.Results);
    }

    private void Read(ReadOnlyMemory<byte>[] operations)
    {
        var job = new ReadJob(_state.OpenSandbox(), [new(Caller, 1, [.. operations], default)]);
        job.Run(monitor: null);
        RequireDone(job.Answers[0].Results);
    }

    public interface ICostedAccount : IReplicatedGrain, IGrainWithIntegerKey
    {
        Task Open();

        Task<long> Pay(int amount);

        Task PayLater(int amount);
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

    public sealed class CostedAccount : ReplicatedGrain, ICostedAccount
    {
        private long _balance;

        public Task Open() => Pay(1);

        public async Task<long> Pay(int amount)
        {
            await GrainFactory.GetGrain<ICostedBranch>(1).Add(amount);
            await GrainFactory.GetGrain<ICostedBranch>(2).Book(new(this.GetPrimaryKeyLong(), amount, DateTime.UtcNow));
            return _balance += amount;
        }

        public Task PayLater(int amount) => GrainFactory.GetGrain<ICostedBranch>(1).AddLater(amount);
    }

    public sealed class CostedBranch([FromKeyedServices("history")] IDurableList<Posting> history)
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
