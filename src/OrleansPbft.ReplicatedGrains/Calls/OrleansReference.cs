namespace OrleansPbft.ReplicatedGrains;

/// <summary>
/// The reference that Orleans' <see cref="IGrainFactory"/> returns for a replicated grain. It replaces the generated
/// proxy, which would pass the arguments through Orleans' copier and serializer. It has no state but the grain's id, so
/// Orleans can send and store it like any reference.
/// </summary>
internal abstract class OrleansReference(
    GrainReferenceShared shared,
    IdSpan key,
    OrleansReferenceType type,
    ValueReader reader
) : GrainReference(shared, key)
{
    private Route Factory => field ??= new(this, reader);

    /// <summary>Makes a reference that calls through this one, and can have a call id.</summary>
    public GrainProxy ToProxy()
    {
        var contract = GrainInterface.Of(type.Interface);
        return GrainProxy.Create(Factory, contract, contract.PathOf(GrainId.Key));
    }

    /// <summary>Each method of the emitted class calls this, with its index in <see cref="OrleansReferenceType.Methods"/>.</summary>
    public object Call(int index, object?[] arguments)
    {
        var method = GrainMethod.Of(type.Methods[index]);
        return method.ReturnType.ToCaller(Factory.InvokeAsync(new(Name: "", Key: ""), method, arguments, callId: null));
    }

    /// <summary>Sends calls to the forwarder of one grain, which fills in the name and the key.</summary>
    private sealed class Route(OrleansReference target, ValueReader reader) : RemoteGrainFactory
    {
        public override ValueReader Reader => reader;

        protected override async Task<ReadOnlyMemory<byte>> SendAsync(
            GrainCall call,
            GrainMethod method,
            CancellationToken cancellationToken
        )
        {
            var request = new EncodedGrainCall(call, method, cancellationToken);
            if (request.Options.HasFlag(InvokeMethodOptions.OneWay))
            {
                await target.InvokeAsync(request).ConfigureAwait(false);
                return default;
            }

            try
            {
                var answer = target.InvokeAsync<EncodedResult>(request).AsTask();
                return (await answer.WaitAsync(cancellationToken).ConfigureAwait(false))!.Json;
            }
            // Orleans or a call filter has thrown this, so it must not pass for the grain's exception and the id's outcome.
            catch (Exception failure)
                when (call.Id is not null && failure is not PbftException && !cancellationToken.IsCancellationRequested)
            {
                throw CallRetry.ToUnknown(call.Id, failure);
            }
        }
    }
}
