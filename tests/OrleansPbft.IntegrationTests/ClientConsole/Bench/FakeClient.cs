using System.Collections.Immutable;
using OrleansPbft.Tests;

namespace OrleansPbft.ClientConsole.Tests.Bench;

/// <summary>
/// Answers every request as a script says: with one result for all its operations, or with an exception.
/// </summary>
internal sealed class FakeClient(Func<int, object> answer) : IFakeClient
{
    public static readonly OperationResult Written = new(
        ExecutionStatus.Done,
        new byte[] { (byte)KeyValueStatus.Written }
    );

    /// <summary>The answer of a cluster that wrote so many values.</summary>
    public static BundleAnswer Answer(int operations) =>
        new([.. Enumerable.Repeat(Written, operations)], new(0), new(1), ReplicaSet.FirstN(2));

    private int _requests;
    private int _queries;

    public int Requests => _requests;

    /// <summary>How many of the requests were reads.</summary>
    public int Queries => _queries;

    public async Task<BundleAnswer> QueryAsync(
        IReadOnlyList<ReadOnlyMemory<byte>> operations,
        CancellationToken cancellationToken
    )
    {
        Interlocked.Increment(ref _queries);
        return await SubmitAsync(operations, cancellationToken) with { Path = AnswerPath.Quorum };
    }

    public IPbftClient For(string service) => this;

    public async Task<BundleAnswer> SubmitAsync(
        IReadOnlyList<ReadOnlyMemory<byte>> operations,
        CancellationToken cancellationToken
    )
    {
        var place = Interlocked.Increment(ref _requests);
        await Task.Yield();
        return answer(place) switch
        {
            OperationResult result => new(
                [.. Enumerable.Repeat(result, operations.Count)],
                new(0),
                new(place),
                ReplicaSet.FirstN(2)
            ),
            ImmutableArray<OperationResult> results => new(results, new(0), new(place), ReplicaSet.FirstN(2)),
            Exception failure => throw failure,
            var other => throw new InvalidOperationException($"The script says {other}."),
        };
    }
}
