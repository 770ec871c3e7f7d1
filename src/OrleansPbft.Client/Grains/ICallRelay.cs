namespace OrleansPbft;

/// <summary>
/// Carries the calls that users sign to a cluster. A <c>SigningClient</c> trusts nothing that a relay says or throws.
/// </summary>
public interface ICallRelay
{
    /// <summary>Gets the id of the key with which the relay submits calls. Each signed call names it.</summary>
    /// <returns>The id.</returns>
    Task<ClientId> GetIdAsync(CancellationToken cancellationToken = default);

    /// <summary>Submits a signed call. Sending the same token again never executes a write twice.</summary>
    /// <param name="token">The call, as a compact JWS.</param>
    /// <param name="knownEpoch">
    /// The answer leaves out the certificates that lead to this epoch, which the sender has. With 0 it is complete.
    /// </param>
    /// <param name="cancellationToken">Cancels the wait, but not the call.</param>
    /// <returns>The text of the call's <see cref="Receipt"/>, also if the call has failed or was refused.</returns>
    /// <exception cref="PbftException">The relay has refused the token, or has got no receipt.</exception>
    Task<string> SendAsync(string token, long knownEpoch, CancellationToken cancellationToken = default);
}
