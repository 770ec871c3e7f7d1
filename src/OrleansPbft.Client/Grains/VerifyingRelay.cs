namespace OrleansPbft.Client;

/// <summary>Submits a signer's tokens, and returns only their verified results.</summary>
internal interface ITrustedRelay
{
    ClusterId Cluster { get; }

    /// <inheritdoc cref="IPbftClient.TrustedCluster"/>
    ClusterInfo? TrustedCluster => null;

    /// <summary>The signer's clock. A relay that could set it would get tokens for a later day.</summary>
    TimeProvider Time { get; }

    Task<ClientId> GetIdAsync(CancellationToken cancellationToken);

    /// <returns>The receipt is null in a tester.</returns>
    Task<(OperationResult Result, Receipt? Receipt)> SendAsync(string token, CancellationToken cancellationToken);

    /// <summary>See <see cref="ICallRelay.TransferAsync"/>. Only this result is not verified.</summary>
    Task<ReadOnlyMemory<byte>> TransferAsync(string token, byte[] operation, CancellationToken cancellationToken) =>
        throw new NotSupportedException();
}

/// <summary>Accepts from a relay only what a receipt proves, and follows the epochs in those receipts. Thread-safe.</summary>
[SuppressMessage("Design", "CA1001", Justification = "The semaphore never creates a wait handle.")]
internal sealed class VerifyingRelay(ICallRelay relay, ClusterInfo trusted, TimeProvider time) : ITrustedRelay
{
    private readonly Lock _gate = new();
    private readonly SemaphoreSlim _inFlight = new(CallRelay.MaxCallsOfSigner); // a relay refuses more
    private volatile ClusterInfo _newest = trusted;

    public ClusterId Cluster => _newest.Id;

    public ClusterInfo TrustedCluster => _newest;

    public TimeProvider Time => time;

    public Task<ClientId> GetIdAsync(CancellationToken cancellationToken) => relay.GetIdAsync(cancellationToken);

    /// <exception cref="InvalidDataException">The relay's answer is not a valid receipt of this token.</exception>
    public async Task<(OperationResult Result, Receipt? Receipt)> SendAsync(
        string token,
        CancellationToken cancellationToken
    )
    {
        var known = _newest;
        var receipt = Complete(
            Receipt.Parse(
                await InTurnAsync(() => relay.SendAsync(token, known.Epoch, cancellationToken), cancellationToken)
            ),
            known
        );
        var epoch = known.GetEpoch(receipt.Checkpoint.Epochs);
        var call = receipt.VerifyEntry(epoch).Entry.Call
            ?? throw new InvalidDataException("The receipt's call was erased or withheld.");
        lock (_gate)
            _newest = epoch.Epoch > _newest.Epoch ? epoch : _newest;

        var sent = Encoding.UTF8.GetBytes(token);
        return
            call.Service == GrainCall.Service
            && call.Operation.Span.SequenceEqual(call.IsAbridged ? SHA256.HashData(sent) : sent)
            ? (call.Result, receipt)
            : throw new InvalidDataException("The receipt belongs to another call.");
    }

    public Task<ReadOnlyMemory<byte>> TransferAsync(
        string token,
        byte[] operation,
        CancellationToken cancellationToken
    ) =>
        InTurnAsync(
            () =>
                relay.TransferAsync((byte[])[.. Encoding.UTF8.GetBytes(token + '\n'), .. operation], cancellationToken),
            cancellationToken
        );

    /// <summary>
    /// Puts the client's own certificates before the later ones in an answer. So no earlier epoch can have signed it, and
    /// others can verify the receipt, whatever the relay has sent for the known epochs.
    /// </summary>
    private static Receipt Complete(Receipt answer, ClusterInfo known)
    {
        var start = known.Certificates is [.., var last] ? last.State.Sequence : 0;
        return answer.WithEpochs([
            .. known.Certificates,
            .. answer.Checkpoint.Epochs.Where(end => end.State.Sequence > start),
        ]);
    }

    private async Task<T> InTurnAsync<T>(Func<Task<T>> send, CancellationToken cancellationToken)
    {
        await _inFlight.WaitAsync(cancellationToken);
        try
        {
            return await send();
        }
        finally
        {
            _inFlight.Release();
        }
    }
}
