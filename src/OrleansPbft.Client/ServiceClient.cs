using OrleansPbft.Core;
using OrleansPbft.Services;

namespace OrleansPbft.Client;

/// <summary>A client of a service that derives from <see cref="StateMachine{TCommand, TResult}"/>.</summary>
/// <remarks>
/// Every method throws what
/// <see cref="PbftClient.SubmitAsync(IReadOnlyList{ReadOnlyMemory{byte}}, CancellationToken)"/> throws, and
/// <see cref="PbftOperationException"/> for commands that the service refuses.
/// </remarks>
/// <typeparam name="TCommand">The commands of the service.</typeparam>
/// <typeparam name="TResult">Their results.</typeparam>
public sealed class ServiceClient<TCommand, TResult>
    where TCommand : notnull
{
    private readonly IPbftClient _client;

    internal ServiceClient(IPbftClient client) => _client = client;

    /// <summary>Has a command ordered and executed.</summary>
    public async Task<Answer<TResult>> SubmitAsync(TCommand command, CancellationToken cancellationToken = default) =>
        Read(await _client.SubmitAsync([StateMachine<TCommand, TResult>.Encode(command)], cancellationToken));

    /// <summary>Answers a read-only command, without ordering it if possible.</summary>
    public async Task<Answer<TResult>> QueryAsync(TCommand command, CancellationToken cancellationToken = default) =>
        Read(await _client.QueryAsync([StateMachine<TCommand, TResult>.Encode(command)], cancellationToken));

    private static Answer<TResult> Read(BundleOutcome outcome)
    {
        var data = PbftOperationException.ThrowUnlessDone(outcome.Results[0]);
        return new(StateMachine<TCommand, TResult>.Decode(data.Span)!, outcome.View, outcome.Sequence, outcome.Replicas)
        {
            Path = outcome.Path,
            LedgerIndex = outcome.Results[0].LedgerIndex,
        };
    }
}

/// <summary>What f + 1 replicas answered. It prints as its value.</summary>
/// <param name="Value">The result.</param>
/// <param name="View">The view that the client believes the cluster is in.</param>
/// <param name="Sequence">
/// The sequence number at which the command was executed. After a quorum read: the last one whose effects the result
/// includes.
/// </param>
/// <param name="Replicas">The replicas that gave this answer, f + 1 or more.</param>
/// <typeparam name="T">The type of the result.</typeparam>
public readonly record struct Answer<T>(T Value, View View, SequenceNumber Sequence, ReplicaSet Replicas)
{
    /// <summary>How the cluster found the answer.</summary>
    public AnswerPath Path { get; init; }

    /// <inheritdoc cref="OperationResult.LedgerIndex"/>
    public long? LedgerIndex { get; init; }

    /// <summary>The result as text.</summary>
    public override string ToString() => Value?.ToString() ?? "";
}

/// <summary>Makes clients of services.</summary>
public static class ServiceClientExtensions
{
    /// <summary>Gets a client of a service that derives from <see cref="StateMachine{TCommand, TResult}"/>.</summary>
    /// <param name="client">The client of the cluster.</param>
    /// <param name="service">
    /// The service's name, which is that of its class unless it was added under another one.
    /// </param>
    /// <typeparam name="TCommand">The commands of the service.</typeparam>
    /// <typeparam name="TResult">Their results.</typeparam>
    public static ServiceClient<TCommand, TResult> For<TCommand, TResult>(this IPbftClient client, string service)
        where TCommand : notnull
    {
        ArgumentNullException.ThrowIfNull(client);
        return new(client.For(service));
    }
}
