using OrleansPbft.Core;
using OrleansPbft.Security;

namespace OrleansPbft.Node.Tests.EventLoop.Support;

/// <summary>Reads every envelope as a request whose number is its first byte.</summary>
internal sealed class RequestVerifier : IEnvelopeVerifier
{
    public WireLimits Limits { get; } = new(new() { Cluster = new(4) });

    public RejectReason TryVerify(ReadOnlyMemory<byte> envelope, ICollection<Input> inputs)
    {
        inputs.Add(Input.Of(new Request(new(new(1), new(1), envelope.Span[0]), [], envelope)));
        return RejectReason.None;
    }
}
