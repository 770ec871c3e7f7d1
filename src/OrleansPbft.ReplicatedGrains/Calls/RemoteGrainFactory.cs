namespace OrleansPbft.ReplicatedGrains;

/// <summary>
/// Creates references for code outside of the replicas. Each of their calls is encoded here, and its answer is decoded
/// here. A derived class only carries the bytes, so every route treats a value the same way
/// (docs/internals/values.md#calls-are-encoded-by-their-caller).
/// </summary>
internal abstract class RemoteGrainFactory : GrainFactoryBase
{
    /// <summary>In a unit test, the stack trace of the exception that a grain has thrown last.</summary>
    protected virtual string? GrainStackTrace => null;

    /// <inheritdoc cref="IPbftClient.ReachesPrivateGrains"/>
    protected virtual bool ReachesPrivateGrains => false;

    /// <summary>The clock for the delays between the attempts of a call with an id.</summary>
    protected virtual TimeProvider Time => TimeProvider.System;

    /// <summary>Makes a reader for what the replicas send. They may have newer types, with more members or digits.</summary>
    /// <param name="skipped">Null if the values are read without a client that could send them back.</param>
    public static ValueReader CreateReader(IGrainReferenceFactory? references, SkippedMembers? skipped = null) =>
        new(references, IsExact: true) { SkipsUnknownMembers = true, Skipped = skipped };

    public sealed override object CreateReference(Type contract, GrainPath grain) =>
        GrainInterface.Of(contract) is var found && found.IsPrivate && !ReachesPrivateGrains
            ? throw PrivateGrainGuard.Refuse(contract)
            : GrainProxy.Create(this, found, grain);

    public sealed override async Task<object?> InvokeAsync(
        GrainPath grain,
        GrainMethod method,
        object?[] arguments,
        string? callId
    )
    {
        if (!method.IsReadOnly && ExecutionScope.Current is null && OrleansTransaction.IsActive)
            throw OrleansTransaction.Refuse($"{method.Info.DeclaringType!.Name}.{method.Info.Name}");
        GrainCall call;
        try
        {
            // A replica refuses such a call anyway, and its error must not depend on what this process has read.
            var skipped = ExecutionScope.Current is null ? Reader.Skipped : null;
            call = method.CreateCall(grain, arguments, callId ?? NewCallId(method), skipped);
        }
        // An earlier attempt with this id may have been sent before the member was skipped.
        catch (PbftOperationException outdated) when (callId is not null)
        {
            throw CallRetry.ToUnknown(callId, outdated);
        }
        catch (OperationRejectedException refusal) when (ExecutionScope.Current is null)
        {
            throw new PbftOperationException(ExecutionStatus.Rejected, refusal.Message);
        }

        var token = arguments is [.., CancellationToken last] ? last : CancellationToken.None;
        var isIdUnused = callId is null && ReachesPrivateGrains;
        try
        {
            Func<Task<ReadOnlyMemory<byte>>> attempt = isIdUnused ? AttemptAsync : () => SendAsync(call, method, token);
            var result = await CallRetry.RunAsync(call.Id, attempt, Time, token).ConfigureAwait(false);
            return method.ReadResult(result.Span, Reader);
        }
        catch (PbftOperationException refusal)
            when (GrainFailure.Rebuild(refusal, Reader, GrainStackTrace) is { } typed)
        {
            throw typed;
        }

        // A circle's client has made up the id. While no attempt may have run, a failure leaves nothing unknown.
        async Task<ReadOnlyMemory<byte>> AttemptAsync()
        {
            try
            {
                return await SendAsync(call, method, token).ConfigureAwait(false);
            }
            catch (PbftException failure)
            {
                failure.IsFinal |= isIdUnused &= !failure.MayHaveExecuted;
                throw;
            }
        }
    }

    /// <summary>Returns the id for a call that was given none; null to send it without one.</summary>
    protected virtual string? NewCallId(GrainMethod method) => null;

    /// <summary>Makes one attempt to have the replicas execute a call, and returns the JSON of its result.</summary>
    /// <exception cref="PbftOperationException">The call was refused, or the grain has thrown an exception.</exception>
    protected abstract Task<ReadOnlyMemory<byte>> SendAsync(
        GrainCall call,
        GrainMethod method,
        CancellationToken cancellationToken
    );
}
