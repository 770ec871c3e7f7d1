namespace OrleansPbft;

/// <summary>
/// The client of a user who signs each grain call, and sends it through a server that the user need not trust. A result
/// or a grain's exception reaches the caller only with a verified receipt. Thread-safe.
/// </summary>
/// <remarks>
/// Each write has a call id, random by default. If no verified receipt arrives, the client signs the call again with
/// that id, up to three times within a minute, and then throws a <see cref="PbftOutcomeUnknownException"/>. A cancelled
/// call may still run. Reads are ordered, and waiting for events is not supported. See <c>pbft docs retries</c>.
/// </remarks>
/// <example>
/// <code>
/// var ada = new SigningClient(key, await ClusterInfo.LoadAsync("cluster.json"), new HttpCallRelay(http, address));
/// await ada.GetGrain&lt;IAccount&gt;("ada@bank").Withdraw(100);
/// </code>
/// </example>
public sealed class SigningClient : IPbftClient
{
    private const int RandomIdChars = 32;

    private readonly CallSigner _signer;
    private readonly ITrustedRelay _relay;
    private readonly GenerationalMap<long, Receipt> _receipts = new(capacity: 128);
    private volatile string? _relayId;

    /// <summary>Creates a client. Nothing is sent until a grain is called.</summary>
    /// <param name="key">The user's P-256 key, which need not be exportable. The caller disposes of it.</param>
    /// <param name="trusted">The cluster in a recent epoch, from a source other than the relay.</param>
    /// <param name="relay">The server that submits the calls.</param>
    /// <param name="time">The clock for the calls' expiry and for the delays between attempts; null for the system's.</param>
    /// <exception cref="ArgumentException">An argument is null, or the key is not on the curve P-256.</exception>
    public SigningClient(ECDsa key, ClusterInfo trusted, ICallRelay relay, TimeProvider? time = null)
        : this(key, new VerifyingRelay(relay, trusted, time ?? TimeProvider.System))
    {
        ArgumentNullException.ThrowIfNull(trusted);
        ArgumentNullException.ThrowIfNull(relay);
    }

    internal SigningClient(ECDsa key, ITrustedRelay relay)
    {
        _signer = new(key);
        _relay = relay;
    }

    /// <summary>The id of the user's key, which grains see as their caller.</summary>
    public ClientId Id => _signer.Id;

    /// <summary>For how long a relay can delay a call: from 1 s to 5 minutes, and by default 1 minute.</summary>
    /// <exception cref="ArgumentOutOfRangeException">The value is outside of that range.</exception>
    public TimeSpan Lifetime
    {
        get;
        init =>
            field = value.TotalSeconds is >= 1 and <= SignedCall.MaxLifetimeSeconds
                ? value
                : throw new ArgumentOutOfRangeException(
                    nameof(value),
                    value,
                    $"The lifetime of a signed call must be 1 to {SignedCall.MaxLifetimeSeconds} s."
                );
    } = TimeSpan.FromMinutes(1);

    IPbftClient IPbftClient.Signer => this;

    bool IPbftClient.OrdersReads => true;

    TimeProvider IPbftClient.Time => _relay.Time;

    ClusterInfo? IPbftClient.TrustedCluster => _relay.TrustedCluster;

    Sealer IPbftClient.Sealer => field ??= new(_signer, _relay.TrustedCluster is null ? TimeSpan.Zero : null);

    /// <summary>Signs the key's consent to its name, for <see cref="RoleExtensions.EnrollSigningUserAsync"/>.</summary>
    /// <remarks>After enrolment, <see cref="RoleExtensions.GetOwnRolesAsync"/> returns the key's name.</remarks>
    /// <param name="name">The whole name, such as <c>ada@bank</c>.</param>
    /// <returns>The consent.</returns>
    /// <exception cref="ArgumentException">The name is null or malformed.</exception>
    public KeyConsent CreateConsent(string name) => _signer.CreateConsent(name);

    /// <summary>
    /// Resends the token of a call whose outcome is unknown, up to 12 hours after its expiry. This signs nothing, so
    /// the call runs only if it has neither run nor expired. If it has failed, this throws the grain's exception.
    /// </summary>
    /// <param name="token">The <see cref="PbftOutcomeUnknownException.Token"/>. It may name another relay of the domain.</param>
    /// <param name="cancellationToken">Cancels the wait.</param>
    /// <typeparam name="TGrain">The called grain's interface, whose assembly supplies the result's derived types.</typeparam>
    /// <typeparam name="TResult">The type that the grain's method returns.</typeparam>
    /// <returns>What the method has returned.</returns>
    /// <exception cref="PbftResultUnreadableException">The result does not fit <typeparamref name="TResult"/>.</exception>
    /// <exception cref="PbftCallExpiredException">The token has expired. Make the call again with the same id.</exception>
    /// <exception cref="PbftOutcomeUnknownException">The outcome is still unknown.</exception>
    /// <exception cref="ArgumentException">The token is null or malformed.</exception>
    public async Task<TResult> ResendAsync<TGrain, TResult>(string token, CancellationToken cancellationToken = default)
        where TGrain : IReplicatedGrain
    {
        var reader = new ClientGrainFactory(this).Reader with { RequiresAllMembers = true };
        var json = await ResendForJsonAsync(token, cancellationToken);
        try
        {
            var codec = Codecs.For(typeof(TGrain).Assembly).Of<TResult>();
            return (TResult)reader.ReadAll(codec, json, "The result")!;
        }
        catch (Exception failure) // reading may run the application's code, such as GetHashCode
        {
            throw new PbftResultUnreadableException(
                $"The call was executed, but its result does not fit the type {TypeNames.Describe(typeof(TResult))}. {failure.Message}",
                failure
            );
        }
    }

    /// <summary>Like <see cref="ResendAsync{TGrain, TResult}"/>, for a method without a result.</summary>
    /// <returns>A task that completes when a verified receipt shows that the method has returned.</returns>
    public Task ResendAsync(string token, CancellationToken cancellationToken = default) =>
        ResendForJsonAsync(token, cancellationToken);

    private Task<JsonElement> ResendForJsonAsync(string token, CancellationToken cancellationToken)
    {
        ArgumentNullException.ThrowIfNull(token);
        var signed = SignedCall.TryParse(Encoding.UTF8.GetBytes(token))
            ?? throw new ArgumentException("This is not the token of a signed call.", nameof(token));
        return GrainFailure.RethrowAsync(ReadAsync(), new ClientGrainFactory(this).Reader);

        async Task<JsonElement> ReadAsync() =>
            JsonElement.Parse(
                GrainClient.ValueOf((await SendAsync(token, signed.Claims, cancellationToken)).Results[0]).Span
            );
    }

    // WithReceipt asks for the ledger, to learn whether there are receipts.
    IPbftClient IPbftClient.For(string service) =>
        service is GrainCall.Service or ILedger.ServiceName ? this : throw OnlyGrainCalls();

    Task<BundleAnswer> IPbftClient.SubmitAsync(
        IReadOnlyList<ReadOnlyMemory<byte>> operations,
        CancellationToken cancellationToken
    ) => CallAsync(Decode(operations), isRead: false, cancellationToken);

    Task<BundleAnswer> IPbftClient.QueryAsync(
        IReadOnlyList<ReadOnlyMemory<byte>> operations,
        CancellationToken cancellationToken
    ) => CallAsync(Decode(operations), isRead: true, cancellationToken);

    async Task<ReadOnlyMemory<byte>> IPbftClient.TransferAsync(
        FileOperation operation,
        CancellationToken cancellationToken
    )
    {
        var bytes = operation.Encode();
        var claims = await ClaimAsync(
            new("", "", "Transfer", []),
            Digest.Of(bytes).ToHex(),
            isRead: true,
            cancellationToken
        );
        try
        {
            return await _relay.TransferAsync(_signer.Sign(claims), bytes, cancellationToken);
        }
        catch (Exception failure) when (!cancellationToken.IsCancellationRequested)
        {
            _relayId = null; // the server may have a new key
            if (failure is PbftException)
                throw;
            throw new PbftConnectionException(
                $"The relay did not answer. {failure.Message}",
                mayHaveExecuted: true,
                failure
            );
        }
    }

    Task IPbftClient.WaitAsync(ReadOnlyMemory<byte> operation, CancellationToken cancellationToken) =>
        throw new NotSupportedException(
            "A signing client cannot wait for events, because each of its reads enters the ledger. Let the server announce changes, and then read them."
        );

    Task<Receipt> IPbftClient.GetReceiptAsync(long ledgerIndex, CancellationToken cancellationToken) =>
        _receipts.TryGet(ledgerIndex, out var receipt)
            ? Task.FromResult(receipt)
            : throw new PbftNoReceiptException(
                ledgerIndex,
                "A signing client keeps only the receipts of its last 64 calls."
            );

    private static NotSupportedException OnlyGrainCalls() =>
        new("A signing client sends only single calls of replicated grains, and only for its own user.");

    internal static string NewCallId() => RandomNumberGenerator.GetHexString(RandomIdChars, lowercase: true);

    private static GrainCall Decode(IReadOnlyList<ReadOnlyMemory<byte>> operations) =>
        operations is [var operation] && UserClient.TryDecode(operation.Span) is { User: null } call
            ? call with
            {
                Skipped = null,
            } // a signed call may leave out only what is null by default
            : throw OnlyGrainCalls();

    private async Task<BundleAnswer> CallAsync(GrainCall call, bool isRead, CancellationToken cancellationToken)
    {
        isRead |= call.Grain.Length == 0;
        // A read always gets a new id, so that no earlier receipt can answer it.
        var claims = await ClaimAsync(call, (isRead ? null : call.Id) ?? NewCallId(), isRead, cancellationToken);
        var token = _signer.Sign(claims);
        if (token.Length > SignedCall.MaxBytes)
            throw new ArgumentException(
                $"The signed call is {token.Length} bytes long, and the limit is {SignedCall.MaxBytes}. Nothing was sent.",
                nameof(call)
            );
        try
        {
            return await SendAsync(token, claims, cancellationToken);
        }
        catch (PbftCallIdConflictException) when (!isRead) // its receipt does not say how the first call ended
        {
            throw PbftCallIdConflictException.Of(claims.Id, await FindStatusAsync(claims.Id, cancellationToken));
        }
    }

    private async Task<CallClaims> ClaimAsync(
        GrainCall call,
        string id,
        bool isRead,
        CancellationToken cancellationToken
    ) =>
        new(
            $"{_relay.Cluster}",
            _relayId ??= await GetRelayIdAsync(cancellationToken),
            id,
            (_relay.Time.GetUtcNow() + Lifetime).ToUnixTimeSeconds(),
            isRead,
            call with
            {
                Id = null,
            }
        );

    private async Task<CallIdStatus> FindStatusAsync(string id, CancellationToken cancellationToken)
    {
        try
        {
            var call = GrainCall.GetOutcome(id);
            return (await new GrainClient(this).ReadAsync<CallIdOutcome>(call, cancellationToken)).Status;
        }
        catch (PbftException) // the conflict is proven, and the caller must get it even without the detail
        {
            return CallIdStatus.NotRecorded;
        }
    }

    private async Task<string> GetRelayIdAsync(CancellationToken cancellationToken)
    {
        try
        {
            return $"{await _relay.GetIdAsync(cancellationToken)}";
        }
        catch (Exception failure)
            when (failure is not OperationCanceledException || !cancellationToken.IsCancellationRequested)
        {
            throw new PbftConnectionException(
                $"The relay did not report its id, so nothing was signed. {failure.Message}",
                mayHaveExecuted: false,
                failure
            );
        }
    }

    private async Task<BundleAnswer> SendAsync(string token, CallClaims claims, CancellationToken cancellationToken)
    {
        var sending = _relay.SendAsync(token, cancellationToken); // only a tester throws here, if its replicas differ
        ReadOnlyMemory<byte> outcome;
        Receipt? receipt;
        try
        {
            (var result, receipt) = await sending;
            outcome = GrainClient.ValueOf(result);
        }
        // No exception of the relay may reach the caller, who could take it for the grain's.
        catch (Exception failure)
            when (failure is not OperationCanceledException || !cancellationToken.IsCancellationRequested)
        {
            _relayId = null; // the server may have a new key
            var expiry = DateTimeOffset.FromUnixTimeSeconds(claims.Expiry);
            var cause =
                failure is InvalidDataException
                    ? "The relay's receipt proves nothing."
                    : "The relay reports about this attempt:";
            var advice =
                claims.IsRead ? "A read changes nothing, so you can make it again."
                : claims.Cluster != $"{_relay.Cluster}"
                || _relay.Time.GetUtcNow() - expiry >= TimeSpan.FromHours(SignedCall.ProofHours)
                    ? "This cluster can no longer tell whether the call has run. Look at the grain's history."
                : $"The call may have run, or may still run. Repeat it with the same id, {claims.Id}, and never with a new one.";
            throw new PbftOutcomeUnknownException(
                claims.Id,
                $"The call's outcome is unknown. {advice} {cause} {failure.Message}",
                failure
            )
            {
                Token = token,
            };
        }

        if (receipt is not null)
            _receipts.Set(receipt.Index, receipt);
        return new(
            [SignedOutcome.ToResult(outcome, claims.Id) with { LedgerIndex = receipt?.Index }],
            view: default,
            receipt?.Leaf.Sequence ?? default,
            replicas: default
        );
    }
}
