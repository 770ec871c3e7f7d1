using OrleansPbft.Core;

namespace OrleansPbft.Client;

/// <summary>
/// Catches what a receiver throws, because the reader of the transport serves other clients too. It counts the failure
/// and tells the receiver.
/// </summary>
internal sealed class GuardedReceiver(IEnvelopeReceiver receiver) : IEnvelopeReceiver
{
    /// <inheritdoc/>
    public bool IsWaiting
    {
        get
        {
            var isWaiting = true;
            Guard(receiver => isWaiting = receiver.IsWaiting);
            return isWaiting;
        }
    }

    /// <inheritdoc/>
    public void OnEnvelope(ReadOnlyMemory<byte> envelope) => Guard(receiver => receiver.OnEnvelope(envelope));

    /// <inheritdoc/>
    public void OnConnected(ReplicaSet replicas) => Guard(receiver => receiver.OnConnected(replicas));

    /// <inheritdoc/>
    public void OnLost(ReplicaSet replicas) => Guard(receiver => receiver.OnLost(replicas));

    /// <inheritdoc/>
    public void OnNotListed() => Guard(static receiver => receiver.OnNotListed());

    /// <inheritdoc/>
    public void OnClosed() => Guard(static receiver => receiver.OnClosed());

    /// <inheritdoc/>
    public void OnFailed(Exception failure) => receiver.OnFailed(failure);

    private void Guard(Action<IEnvelopeReceiver> tell)
    {
        try
        {
            tell(receiver);
        }
        catch (Exception failure)
        {
            ClientMetrics.OnReceiverFailed(failure);
            OnFailed(failure);
        }
    }
}
