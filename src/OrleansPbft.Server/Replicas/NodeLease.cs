namespace OrleansPbft.Server;

/// <summary>
/// A <em>lease</em>: the exclusive right to run the iterations of a replica's event loop, from
/// <see cref="HostedNode.Lease"/>. Thread-safe.
/// </summary>
/// <remarks>
/// A lease never expires by time. Revoking it only asks its holder to stop, and the next holder waits until that has
/// happened. So a holder that is frozen in the middle of an iteration cannot overlap with its successor.
/// </remarks>
[SuppressMessage("Design", "CA1001", Justification = "The token source has neither a timer nor a wait handle.")]
internal sealed class NodeLease
{
    private readonly CancellationTokenSource _revoked = new();
    private Action? _wake;

    /// <summary>True once the holder must stop after its current iteration.</summary>
    public bool IsRevoked => _revoked.IsCancellationRequested;

    public CancellationToken Revoked => _revoked.Token;

    /// <summary>
    /// Sets how the holder is woken. The holder must call this before it first reads <see cref="IsRevoked"/>, or it
    /// could sleep through a revocation.
    /// </summary>
    public void WakeWith(Action wake) => Interlocked.Exchange(ref _wake, wake);

    public void Wake() => Volatile.Read(ref _wake)?.Invoke();

    /// <summary>Asks the holder to stop, and does not wait.</summary>
    public void Revoke()
    {
        _ = _revoked.CancelAsync(); // Cancel would run the rest of the holder's iteration on this thread
        Wake();
    }
}
