namespace OrleansPbft.Node;

/// <summary>
/// Keeps the state of a stable checkpoint readable until the lease is disposed of, or until a new epoch replaces the
/// replica.
/// </summary>
internal sealed class StateLease(StateSnapshot state, CheckpointCertificate certificate, Action release) : IDisposable
{
    private readonly long _damage = state.Storage.RepairedDamage;

    public StateSnapshot State => state;

    public CheckpointCertificate Certificate => certificate;

    /// <summary>Asks the replica to repair its stored state, in which the lease's holder has found corrupt or missing data.</summary>
    /// <remarks>
    /// Does nothing if a repair has begun since the lease was taken. That repair already verifies the whole state, and
    /// a report about the older, leased state would only restart it.
    /// </remarks>
    public void ReportDamage()
    {
        if (state.Storage.Damage == _damage)
            state.Storage.ReportDamage();
    }

    public void Dispose() => release();
}
