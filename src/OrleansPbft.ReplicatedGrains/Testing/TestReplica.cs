using OrleansPbft.Core;

namespace OrleansPbft.ReplicatedGrains;

/// <summary>An operation for the replicas of a tester.</summary>
/// <param name="Microseconds">The agreed time.</param>
/// <param name="Sequence">Its sequence number; 0 for a read that is not ordered.</param>
internal sealed record TestOperation(byte[] Operation, UInt128 Client, long Microseconds, long Sequence);

/// <summary>Everything about an operation that replicas must agree on.</summary>
/// <param name="Work">What it cost, mostly in steps.</param>
/// <param name="State">The digest of the state after it.</param>
internal sealed record TestOutcome(byte[] Results, long Work, string State)
{
    public OperationResult Read() =>
        OperationResults.TryRead(Results, out var results)
            ? results[0]
            : throw new FormatException("A replica's results are malformed.");
}

/// <summary>Executes operations as a replica with the default options does, without a protocol around it.</summary>
internal sealed class TestReplica : IGrainServiceObserver
{
    private readonly ReplicatedState _state;
    private readonly ReplicatedGrainService _service;

    public TestReplica(GrainClasses classes)
    {
        _service = new(classes) { RoleAuthority = [Authority], Observer = this };
        _state = new(new() { Cluster = new(4) }, default, _service)
        {
            OnOperationFailed = (_, failure) => Failure = failure,
        };
    }

    /// <summary>The role authority of every tester.</summary>
    public static ClientId Authority { get; } = new(UInt128.MaxValue);

    /// <summary>The last exception of the last operation, also of a call inside it; null if it had none.</summary>
    public Exception? Failure { get; private set; }

    public ProtocolOptions Options => _state.Options;

    public void OnFailed(string call, Exception failure) => Failure = failure;

    public void OnEnded(GrainOperationTrace operation) { }

    public void OnHalting(string call, in OperationContext context, Exception failure) { } // the test gets it

    public TestOutcome Run(TestOperation operation)
    {
        Failure = null;
        var context = new OperationContext(
            new(operation.Client),
            new(operation.Microseconds),
            new(operation.Sequence),
            0,
            (ulong)operation.Sequence
        );
        var results = _state.RunAlone(operation.Operation, context, isRead: operation.Sequence == 0, out var work);
        return new(results, work, _state.ComputeDigest().ToString());
    }
}
