namespace OrleansPbft.Client;

/// <summary>
/// Catches the exceptions of a receiver, so that they cannot end the receive loop that other clients share. Each
/// exception is counted in a metric, and passed to the receiver's <see cref="IEnvelopeReceiver.OnFailed"/>.
/// </summary>
internal sealed class GuardedReceiver(IEnvelopeReceiver receiver) : IEnvelopeReceiver
{
    public bool IsWaiting
    {
        get
        {
            var isWaiting = true;
            Guard(receiver => isWaiting = receiver.IsWaiting);
            return isWaiting;
        }
    }

    public void OnEnvelope(ReadOnlyMemory<byte> envelope) => Guard(receiver => receiver.OnEnvelope(envelope));

    public void OnConnected(ReplicaSet replicas) => Guard(receiver => receiver.OnConnected(replicas));

    public void OnLost(ReplicaSet replicas) => Guard(receiver => receiver.OnLost(replicas));

    public void OnNotListed() => Guard(static receiver => receiver.OnNotListed());

    public void OnClosed() => Guard(static receiver => receiver.OnClosed());

    public void OnFailed(Exception failure) => receiver.OnFailed(failure);

    private void Guard(Action<IEnvelopeReceiver> notify)
    {
        try
        {
            notify(receiver);
        }
        catch (Exception failure)
        {
            ClientMetrics.OnReceiverFailed();
            OnFailed(failure);
        }
    }
}
