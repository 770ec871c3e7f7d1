using System.Runtime.CompilerServices;
using Microsoft.Extensions.Logging;
using OrleansPbft.Client;
using OrleansPbft.Services;

namespace OrleansPbft.ReplicatedGrains;

/// <summary>Makes references whose calls a client signs and sends to the replicas.</summary>
internal sealed class ClientGrainFactory(IPbftClient client) : GrainFactoryBase
{
    private static readonly ConditionalWeakTable<IPbftClient, ObserverDispatcher> Hosts = [];

    private readonly GrainClient _client = new(client);

    /// <summary>Receives an error when grain observers have missed calls.</summary>
    public ILogger? Log { get; init; }

    private ObserverDispatcher Observers => Hosts.GetValue(client.Signer, signer => new(signer, Log));

    /// <summary>Sends a call, and turns the answer into the grain's result or exception.</summary>
    /// <param name="observers">
    /// The dispatcher of the signing client's observers; null if the method takes no observers.
    /// </param>
    /// <param name="tester">
    /// In a unit test, the in-process client that executes the call and supplies the stack trace of the grain's
    /// exception.
    /// </param>
    public static async Task<object?> SendAsync(
        IGrainCaller caller,
        ValueReader reader,
        GrainPath grain,
        GrainMethod method,
        object?[] arguments,
        string? callId,
        ObserverDispatcher? observers,
        IFailureSource? tester = null
    )
    {
        GrainCall call;
        try
        {
            call = method.CreateCall(grain, arguments, callId);
        }
        catch (OperationRejectedException refusal) when (ExecutionScope.Current is null)
        {
            throw new PbftOperationException(OperationStatus.Rejected, refusal.Message);
        }

        if (observers is not null)
            await observers.ListenAsync().ConfigureAwait(false);
        var token = arguments is [.., CancellationToken last] ? last : CancellationToken.None;
        try
        {
            return method.ReadResult(
                await caller.CallAsync(call, method.IsReadOnly, token).ConfigureAwait(false),
                reader
            );
        }
        catch (PbftOperationException refusal)
            when (GrainFailure.Rebuild(refusal, reader, tester?.LastFailure?.StackTrace) is { } typed)
        {
            throw typed;
        }
    }

    public override object CreateReference(Type contract, GrainPath grain) =>
        GrainProxy.Create(this, GrainInterface.Of(contract), grain);

    public override Task<object?> InvokeAsync(
        GrainPath grain,
        GrainMethod method,
        object?[] arguments,
        string? callId
    ) =>
        SendAsync(
            _client,
            Reader,
            grain,
            method,
            arguments,
            callId,
            method.TakesObservers ? Observers : null,
            client as IFailureSource
        );

    public override TObserver CreateObjectReference<TObserver>(IGrainObserver obj) =>
        Observers.Add<TObserver>(obj, Reader);

    public override void DeleteObjectReference<TObserver>(IGrainObserver obj) => Observers.Remove(obj);
}

/// <summary>
/// A client for unit tests that executes grain calls in its own process, and so can supply the original exception that
/// a grain threw.
/// </summary>
internal interface IFailureSource
{
    Exception? LastFailure { get; }
}
