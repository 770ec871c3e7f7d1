using System.Diagnostics;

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

    // Orleans carries the caller's context only with AddActivityPropagation, and only if the caller is sampled.
    [NonSerialized]
    private ActivityContext _trace;

    public EncodedGrainCall(GrainCall call, GrainMethod method, CancellationToken cancellation)
        : base(method)
    {
        if (call.Id is not null) // the caller would take a completed call for the outcome of its id
            Options &= ~InvokeMethodOptions.OneWay;
        _call = call;
        _cancellation = cancellation;
        _trace = Spans.CallersContext();
    }

    /// <summary>Only Orleans' serializer uses this, so a call within one silo is not encoded and parsed for the way.</summary>
    [Id(0)]
    public byte[] Bytes
    {
        get => _call.Encode();
        set => _call = GrainCall.Decode(value);
    }

    /// <summary>The headers of the caller's W3C trace context, for Orleans' serializer; null for none.</summary>
    [Id(1)]
    public string?[]? Trace
    {
        get => _trace == default ? null : [_trace.ToTraceParent(), _trace.TraceState];
        set => _trace = value is [var parent, var state] ? TraceContext.Parse(parent, state) : default;
    }

    public override CancellationToken GetCancellationToken() => _cancellation;

    public override async ValueTask<Response> Invoke()
    {
        using var caller = Spans.Adopt(_trace);
        var result = await ((IGrainForwarder)GetTarget()).ForwardAsync(_call, Method, _cancellation);
        return Response.FromResult(new EncodedResult(result));
    }

    protected override GrainMethod Bind(object target) => ((IGrainForwarder)target).GetMethod(_call.Call);
}

/// <summary>The answer to an <see cref="EncodedGrainCall"/>.</summary>
[GenerateSerializer, Immutable]
[Alias("OrleansPbft.EncodedResult")]
internal sealed record EncodedResult([property: Id(0)] ReadOnlyMemory<byte> Json);
