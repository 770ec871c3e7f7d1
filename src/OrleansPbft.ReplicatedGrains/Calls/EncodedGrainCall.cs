using Orleans.Serialization.Invocation;
using OrleansPbft.Client;

namespace OrleansPbft.ReplicatedGrains;

/// <summary>The object that Orleans activates in place of a replicated grain.</summary>
internal interface IGrainForwarder
{
    /// <exception cref="PbftOperationException">This silo's version of the grain has no such method.</exception>
    GrainMethod GetMethod(string name);

    /// <summary>Submits a call for this object's grain, and returns the JSON of the result.</summary>
    Task<ReadOnlyMemory<byte>> ForwardAsync(GrainCall call, GrainMethod method, CancellationToken cancellationToken);
}

/// <summary>Carries a call from an <see cref="OrleansReference"/> to an <see cref="IGrainForwarder"/>.</summary>
[GenerateSerializer, Immutable]
[Alias("OrleansPbft.EncodedGrainCall")]
internal sealed class EncodedGrainCall : EncodedRequest
{
    [NonSerialized]
    private readonly CancellationToken _cancellation;

    [NonSerialized]
    private GrainCall _call;

    public EncodedGrainCall(GrainCall call, GrainMethod method, CancellationToken cancellation)
        : base(method)
    {
        _call = call;
        _cancellation = cancellation;
    }

    /// <summary>Only Orleans' serializer uses this, so a call within one silo is not encoded and parsed for the way.</summary>
    [Id(0)]
    public byte[] Bytes
    {
        get => _call.Encode();
        set => _call = GrainCall.Decode(value);
    }

    public override CancellationToken GetCancellationToken() => _cancellation;

    public override async ValueTask<Response> Invoke() =>
        Response.FromResult(
            new EncodedResult(await ((IGrainForwarder)GetTarget()).ForwardAsync(_call, Method, _cancellation))
        );

    protected override GrainMethod Bind(object target) => ((IGrainForwarder)target).GetMethod(_call.Call);
}

/// <summary>The answer to an <see cref="EncodedGrainCall"/>.</summary>
[GenerateSerializer, Immutable]
[Alias("OrleansPbft.EncodedResult")]
internal sealed record EncodedResult([property: Id(0)] ReadOnlyMemory<byte> Json);
