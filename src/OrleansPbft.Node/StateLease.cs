using OrleansPbft.Core;

namespace OrleansPbft.Node;

/// <summary>
/// Keeps the state of a stable checkpoint readable until the lease is disposed of, or the replica's epoch ends.
/// </summary>
internal sealed class StateLease(StateSnapshot state, CheckpointCertificate certificate, Action release) : IDisposable
{
    private readonly long _damage = state.Storage.RepairedDamage;

    public StateSnapshot State => state;

    public CheckpointCertificate Certificate => certificate;

    /// <summary>Asks the replica to repair damage that the lease's holder has found.</summary>
    /// <remarks>
    /// Does nothing if a repair has begun since the lease was taken. That repair verifies all rows, and must not be
    /// restarted for damage in the old state that it replaces.
    /// </remarks>
    public void ReportDamage()
    {
        if (state.Storage.Damage == _damage)
            state.Storage.ReportDamage();
    }

    public void Dispose() => release();
}
