using System.Collections.Concurrent;
using System.Collections.Immutable;

namespace OrleansPbft.ReplicatedGrains.Tests;

/// <summary>A participant's way to the cluster. It records all bytes, and can lose messages or change answers.</summary>
internal sealed class ClusterLink(IPbftClient cluster, Random random) : DelegatingPbftClient(cluster)
{
    public const string Lost = "The test has lost this message.";

    private ImmutableArray<byte[]> _sent = [];

    /// <summary>The share of messages that are lost, half of them as requests and half as answers.</summary>
    public double Loss { get; set; }

    public int LostRequests { get; private set; }

    public int LostAnswers { get; private set; }

    /// <summary>Gets a read and its result, and returns what the participant receives instead.</summary>
    public Func<ReadOnlyMemory<byte>, ReadOnlyMemory<byte>, ReadOnlyMemory<byte>>? AlterRead { get; set; }

    /// <summary>The ordered operations, also those that were lost.</summary>
    public ImmutableArray<byte[]> Sent => _sent;

    /// <summary>All operations and results.</summary>
    public ConcurrentQueue<byte[]> Traffic { get; } = [];

    /// <summary>Removes the matching operations from <see cref="Sent"/>, except for its first ones.</summary>
    public void Forget(int kept, Func<byte[], bool> isForgotten) =>
        _sent = [.. _sent.Where((message, index) => index < kept || !isForgotten(message))];

    protected override Task<BundleAnswer> OnSubmitAsync(
        IPbftClient target,
        string? service,
        IReadOnlyList<ReadOnlyMemory<byte>> operations,
        CancellationToken cancellationToken
    )
    {
        ImmutableInterlocked.Update(ref _sent, sent => sent.AddRange(operations.Select(static one => one.ToArray())));
        return CarryAsync(operations, () => target.SubmitAsync(operations, cancellationToken));
    }

    protected override async Task<BundleAnswer> OnQueryAsync(
        IPbftClient target,
        string? service,
        IReadOnlyList<ReadOnlyMemory<byte>> operations,
        CancellationToken cancellationToken
    )
    {
        var answer = await CarryAsync(operations, () => target.QueryAsync(operations, cancellationToken));
        return AlterRead is not { } alter
            ? answer
            : answer with
            {
                Results =
                [
                    .. answer.Results.Zip(operations, (result, read) =>
                        new OperationResult(result.Status, alter(read, result.Data))
                    ),
                ],
            };
    }

    private async Task<BundleAnswer> CarryAsync(
        IReadOnlyList<ReadOnlyMemory<byte>> operations,
        Func<Task<BundleAnswer>> send
    )
    {
        double roll;
        lock (random)
            roll = random.NextDouble();
        foreach (var operation in operations)
            Traffic.Enqueue(operation.ToArray());
        if (roll < Loss / 2)
        {
            LostRequests++;
            throw new PbftTimeoutException(Lost, mayHaveExecuted: true);
        }

        var answer = await send();
        foreach (var result in answer.Results)
            Traffic.Enqueue(result.Data.ToArray());
        if (roll >= Loss)
            return answer;
        LostAnswers++;
        throw new PbftTimeoutException(Lost, mayHaveExecuted: true);
    }
}
