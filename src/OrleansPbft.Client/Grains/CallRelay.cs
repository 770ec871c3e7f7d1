namespace OrleansPbft;

/// <summary>
/// Submits the calls that users have signed, and fetches their receipts. Thread-safe. Use one instance for all calls,
/// because concurrent calls share the signatures of their receipts.
/// </summary>
/// <remarks>
/// Each token is charged to the server's share of the replicas' time, and occupies ledger space. The relay therefore
/// rejects invalid signatures and unknown signers, and allows 16 concurrent calls per signer. A repeated token is
/// resubmitted with exponential backoff. In between, the relay returns the receipt of the last submission.
/// </remarks>
public sealed class CallRelay : ICallRelay
{
    internal const int MaxCallsOfSigner = 16;

    private readonly IPbftClient _grains;
    private readonly ReceiptBatcher _receipts;
    private readonly GenerationalMap<ClientId, bool> _isAdmitted = new(capacity: 65_536);
    private readonly TokenBackoff _backoff;
    private readonly TimeProvider _time;
    private readonly ConcurrentDictionary<Digest, Lazy<Task<Receipt>>> _tokensInFlight = [];

    // Strangers can cause replays, so those do not take the places of the signer's other calls.
    private readonly Dictionary<(ClientId Signer, bool IsReplay), int> _callsInFlight = [];

    /// <summary>Creates a relay.</summary>
    /// <param name="client">The server's client. It needs a name in the signers' domain, and should have no <see cref="UserGrant"/>.</param>
    /// <exception cref="NotSupportedException">The cluster keeps no ledger.</exception>
    /// <exception cref="ArgumentException">The client is null, or the cluster has no replicated grains.</exception>
    public CallRelay(IPbftClient client)
        : this(client, TimeProvider.System) { }

    internal CallRelay(IPbftClient client, TimeProvider time)
    {
        ArgumentNullException.ThrowIfNull(client);
        _grains = client.For(GrainCall.Service);
        _receipts = new(client);
        _backoff = new(_time = time);
    }

    /// <inheritdoc/>
    public Task<ClientId> GetIdAsync(CancellationToken cancellationToken = default) => Task.FromResult(_grains.Id);

    /// <inheritdoc/>
    public async Task<string> SendAsync(string token, long knownEpoch, CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(token);
        var operation = Encoding.UTF8.GetBytes(token);
        var signed = Authenticate(operation);
        var relaying = _tokensInFlight.GetOrAdd(Digest.Of(operation), digest =>
            new(() => RelayAsync(signed, operation, digest))
        );
        // A signer that hangs up must not free its place while the replicas still work for it.
        var receipt = await relaying.Value.WaitAsync(cancellationToken);
        // Senders of one token share its receipt, but may know different epochs.
        var epochs = receipt.Checkpoint.Epochs;
        return $"{receipt.WithEpochs(epochs[(int)Math.Clamp(knownEpoch, 0, epochs.Length)..])}";
    }

    /// <inheritdoc/>
    public async Task<ReadOnlyMemory<byte>> TransferAsync(
        ReadOnlyMemory<byte> request,
        CancellationToken cancellationToken = default
    )
    {
        var end = Math.Max(0, request.Span.IndexOf((byte)'\n'));
        var signed = Authenticate(request[..end].ToArray());
        var queue = (signed.Signer, false);
        try
        {
            TakePlace(queue);
            var operation = FileOperation.Decode(request[(end + 1)..]);
            if (
                (signed.Claims.Relay, signed.Claims.Id, signed.Signer)
                    != ($"{_grains.Id}", Digest.Of(request.Span[(end + 1)..]).ToHex(), operation.Sender)
                || signed.Claims.Expiry < _time.GetUtcNow().ToUnixTimeSeconds()
            )
                throw new OperationRejectedException(
                    "The token has expired, or is for another relay or operation. Check the signer's clock."
                );
            await RequireEnrolledAsync(signed.Signer); // each time, because the replicas do not check a reader
            return await operation.SubmitAsync(_grains, CancellationToken.None);
        }
        catch (Exception refusal)
            when (refusal is OperationRejectedException or PbftOperationException { Status: ExecutionStatus.Rejected })
        {
            throw new PbftRefusedException((int)HttpStatusCode.UnprocessableEntity, "rejected", refusal.Message);
        }
        finally
        {
            CountCall(queue, -1);
        }
    }

    /// <summary>Any other operation than a token would run with the server's own rights.</summary>
    private static SignedCall Authenticate(byte[] operation)
    {
        try
        {
            var signed = SignedCall.Parse(operation);
            signed.RequireSignature();
            return signed;
        }
        catch (OperationRejectedException refusal)
        {
            throw new PbftRefusedException((int)HttpStatusCode.BadRequest, "malformed", refusal.Message);
        }
    }

    private async Task<Receipt> RelayAsync(SignedCall signed, byte[] token, Digest digest)
    {
        var queue = (signed.Signer, _backoff.IsReplay(digest, signed.ExpiresAt));
        try
        {
            TakePlace(queue);
            var index = _backoff.FindRecent(digest, signed.ExpiresAt) ?? await RecordAsync(signed, token, digest);
            return await _receipts.GetAsync(index, CancellationToken.None);
        }
        finally
        {
            CountCall(queue, -1);
            _tokensInFlight.TryRemove(digest, out _);
        }
    }

    /// <summary>Submits a token, and returns the index of its entry in the ledger.</summary>
    private async Task<long> RecordAsync(SignedCall signed, byte[] token, Digest digest)
    {
        if (!_isAdmitted.TryGet(signed.Signer, out var isAdmitted) || !isAdmitted)
            await RequireEnrolledAsync(signed.Signer);
        var result = await SubmitAsync(token);
        _isAdmitted.Set(signed.Signer, result.Status == ExecutionStatus.Done);
        var index = result.LedgerIndex ?? throw new PbftNoReceiptException(ledgerIndex: null, ReceiptClient.Unrecorded);
        _backoff.Record(digest, signed.ExpiresAt, index);
        return index;
    }

    private async Task RequireEnrolledAsync(ClientId signer)
    {
        var check = GrainCall.CheckSigner($"{signer}");
        if (await new GrainClient(_grains).ReadAsync<string?>(check, CancellationToken.None) is { } refusal)
            throw new PbftRefusedException((int)HttpStatusCode.Forbidden, "forbidden", refusal);
    }

    private async Task<OperationResult> SubmitAsync(byte[] token)
    {
        try
        {
            return (await _grains.SubmitAsync([token])).Results[0];
        }
        catch (ArgumentException tooLarge)
        {
            throw new PbftRefusedException((int)HttpStatusCode.RequestEntityTooLarge, "too-large", tooLarge.Message);
        }
    }

    private void TakePlace((ClientId, bool) queue)
    {
        if (CountCall(queue, 1) > MaxCallsOfSigner)
            throw new PbftRefusedException(
                (int)HttpStatusCode.TooManyRequests,
                "busy",
                $"This key has {MaxCallsOfSigner} calls under way. Send the token again when one of them has completed."
            );
    }

    private int CountCall((ClientId, bool) queue, int change)
    {
        lock (_callsInFlight)
        {
            var count = _callsInFlight[queue] = _callsInFlight.GetValueOrDefault(queue) + change;
            if (count == 0)
                _callsInFlight.Remove(queue);
            return count;
        }
    }
}
