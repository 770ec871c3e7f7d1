using System.Collections.Immutable;
using Microsoft.Extensions.DependencyInjection;
using OrleansPbft.Client;
using OrleansPbft.Core;
using OrleansPbft.Core.Tests;
using OrleansPbft.Services;
using OrleansPbft.Tests;

namespace OrleansPbft.ReplicatedGrains.Tests;

/// <summary>What an average call has cost a <see cref="CostedReplica"/>.</summary>
/// <param name="RowsRead">The rows that were requested from the storage, whether or not they exist, without those that only tests request.</param>
/// <param name="RowsWritten">The rows that the next checkpoint stores or deletes.</param>
/// <param name="Scans">The scans that have reached the storage.</param>
internal sealed record CallCounts(
    double RowsRead,
    double RowsWritten,
    double Scans,
    long OutcomeBytes,
    long AllocatedBytes
);

/// <summary>The state of one replica, which tries and executes calls on the test's thread. All calls must succeed.</summary>
internal sealed class CostedReplica
{
    public static readonly ClientId Caller = new(1);

    private readonly TestStorage _storage = new();
    private readonly ReplicatedState _state;
    private long _outcomeBytes;

    public CostedReplica(bool hasLedger, params Type[] classes)
    {
        var options = new ProtocolOptions { Cluster = new(4), LedgerMiB = hasLedger ? 256 : 0 };
        var grains = new ReplicatedGrainService(new(classes, new ServiceCollection().BuildServiceProvider()), new())
        {
            Options = new() { Cluster = new(4) },
            RoleAuthority = [Caller],
        };
        IReplicatedService[] services = hasLedger
            ? [grains, new LedgerService(options, [GrainCall.Service, ILedger.ServiceName], [grains], [Caller])]
            : [grains];
        _state = new(options, default, _storage, ReplicatedState.DefaultCacheBytes, services);
        Values = grains.Values;
    }

    public ServiceState Values { get; }

    /// <summary>The time of the next batch.</summary>
    public Instant Now { get; set; } = new(1);

    /// <summary>The bytes that count towards the quota.</summary>
    public long Size => _state.Size;

    /// <summary>Stores all rows, and empties their caches.</summary>
    public void Restart()
    {
        var stored = _state.TakeSnapshot();
        Assert.True(_state.Store.Save(stored) && _state.Restore(stored));
    }

    /// <summary>Loads the rows that the service predicts for some calls.</summary>
    public void Prefetch(ReadOnlyMemory<byte>[] operations)
    {
        var service = (IPrefetchedService)_state.Services[0];
        var predicted = service.PredictKeys(operations.Select(static bytes => (Caller, bytes)));
        var expiring = service.PredictExpiring(Now, operations.Length, keys =>
            _state.Checkpoint.Rows.Scan(_state.Caches[0].Table, keys)
        );
        _state.Caches[0].LoadAll([.. predicted, .. expiring], _state.Checkpoint, _state.Checkpoint.Rows);
    }

    public CallCounts Measure(int calls, Action run)
    {
        _storage.Reads = 0;
        _storage.Scans = 0;
        _storage.Written.Clear();
        _outcomeBytes = 0;
        var verified = TableBuffer.VerifiedByThisThread;
        var before = GC.GetAllocatedBytesForCurrentThread();
        run();
        var allocated = GC.GetAllocatedBytesForCurrentThread() - before;
        double reads = _storage.Reads - (TableBuffer.VerifiedByThisThread - verified);
        double scans = _storage.Scans;
        Restart();
        double written = _storage
            .Written.Where(static batch => batch.Space < StateHeader.MaxTables)
            .Sum(static batch => batch.Rows.Length);
        return new(reads / calls, written / calls, scans / calls, _outcomeBytes / calls, allocated / calls);
    }

    public void Write(ReadOnlyMemory<byte>[] operations)
    {
        var sequence = _state.LastExecuted.Next;
        var session = SessionId.Create(Now.Plus(TimeSpan.FromMinutes(5)), 1);
        var request = new Core.Request(new(Caller, session, sequence.Value), Address(operations), new byte[1]);
        var trial = Drafts.Try(_state, BatchEncoding.Encode(Now, [request]), default);
        var batch = Drafts.Decide(trial);
        _outcomeBytes += batch.Outcome!.Outcomes.Sum(static outcome => outcome.Length);
        _state.Execute(sequence, batch, default, default, new(), InlineScheduler.Instance, trial, isOwnProposal: false);
        RequireDone(_state.Answer(request, default, default)!.Results);
    }

    public void Read(ReadOnlyMemory<byte>[] operations, ClientId reader)
    {
        var job = new ReadJob(_state.Trials.OpenSandbox(), [new(reader, 1, Address(operations), default)]);
        job.Run(monitor: null);
        RequireDone(job.Answers[0].Results);
    }

    private static void RequireDone(ReadOnlyMemory<byte> encoded)
    {
        Assert.True(OperationResults.TryRead(encoded, out var results));
        Assert.DoesNotContain(results, static result => result.Status != ExecutionStatus.Done);
    }

    private ImmutableArray<ReadOnlyMemory<byte>> Address(ReadOnlyMemory<byte>[] operations) =>
        [.. operations.Select(operation => ServiceAddress.Add(operation, 0, _state.Services.Count))];
}
