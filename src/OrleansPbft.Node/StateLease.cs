using OrleansPbft.Core;

namespace OrleansPbft.Node;

/// <summary>A stable state that the replica keeps until this is disposed of, or its epoch ends.</summary>
internal sealed class StateLease(StateSnapshot state, CheckpointCertificate certificate, Action release) : IDisposable
{
    private readonly long _damage = state.Storage.RepairedDamage;

    public StateSnapshot State => state;

    public CheckpointCertificate Certificate => certificate;

    /// <summary>
    /// Has the replica repair damage that the holder has found. Does nothing if a repair has begun since the lease did,
    /// because that repair verifies all rows, and must not start again for a state that it replaces.
    /// </summary>
    public void ReportDamage()
    {
        if (state.Storage.Damage == _damage)
            state.Storage.ReportDamage();
    }

    public void Dispose() => release();
}
