namespace OrleansPbft;

/// <summary>
/// Carries the calls that users sign to a cluster. A <c>SigningClient</c> trusts nothing that a relay returns or
/// throws.
/// </summary>
public interface ICallRelay
{
    /// <summary>Gets the id of the key with which the relay submits calls. Each signed call contains this id.</summary>
    /// <returns>The id.</returns>
    Task<ClientId> GetIdAsync(CancellationToken cancellationToken = default);

    /// <summary>Submits a signed call. Sending the same token again never executes a write twice.</summary>
    /// <param name="token">The call, as a compact JWS.</param>
    /// <param name="knownEpoch">
    /// The newest epoch that the sender knows. The receipt omits the certificates up to it. Pass 0 to include all.
    /// </param>
    /// <param name="cancellationToken">Cancels the wait, but not the call.</param>
    /// <returns>The text of the call's <see cref="Receipt"/>, even if the call failed or was rejected.</returns>
    /// <exception cref="PbftException">The relay rejected the token, or could not obtain a receipt.</exception>
    Task<string> SendAsync(string token, long knownEpoch, CancellationToken cancellationToken = default);

    /// <summary>Reads or writes chunks of a file for a user. A wrapper that does not pass this on carries no files.</summary>
    /// <param name="request">The signed request (see <c>pbft docs file-format</c>).</param>
    /// <param name="cancellationToken">Cancels the wait.</param>
    /// <returns>The replicas' result, without a receipt. The file's reference verifies it.</returns>
    /// <exception cref="PbftException">The relay or the replicas refused the request, or could not be reached.</exception>
    Task<ReadOnlyMemory<byte>> TransferAsync(
        ReadOnlyMemory<byte> request,
        CancellationToken cancellationToken = default
    ) =>
        throw new PbftRefusedException(
            404,
            "refused",
            $"{GetType().Name} carries no files. Implement its {nameof(TransferAsync)}."
        );
}
