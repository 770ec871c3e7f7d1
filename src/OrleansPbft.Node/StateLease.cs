using OrleansPbft.Core;

namespace OrleansPbft.Node;

/// <summary>A stable state that the replica keeps until this is disposed of, or its epoch ends.</summary>
internal sealed class StateLease(StateSnapshot state, CheckpointCertificate certificate, Action release) : IDisposable
{
    public StateSnapshot State => state;

    public CheckpointCertificate Certificate => certificate;

    public void Dispose() => release();
}
