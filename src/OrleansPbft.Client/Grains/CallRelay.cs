using System.Net;
using System.Text;
using OrleansPbft.Client;
using OrleansPbft.Security;

namespace OrleansPbft;

/// <summary>
/// Submits the calls that users have signed, and gets their receipts. Thread-safe. Use one instance for all calls,
/// because concurrent calls share the signatures of their receipts.
/// </summary>
/// <remarks>
/// Each submitted token takes the server's share of the replicas' time, and room in the ledger. So the relay refuses
/// wrong signatures and strangers itself, and allows each signer 16 calls at a time.
/// </remarks>
public sealed class CallRelay : ICallRelay
{
    internal const int MaxCallsOfSigner = 16;

    private readonly IPbftClient _grains;
    private readonly ClientId _id;
    private readonly ReceiptBatcher _receipts;
    private readonly GenerationalMap<ClientId, bool> _isAdmitted = new(capacity: 65_536);
    private readonly Dictionary<ClientId, int> _callsInFlight = [];

    /// <summary>Creates a relay.</summary>
    /// <param name="client">The server's client. It needs a <see cref="UserGrant"/> for the signers' domain.</param>
    /// <exception cref="NotSupportedException">The cluster keeps no ledger.</exception>
    /// <exception cref="ArgumentException">The client is null, or the cluster has no replicated grains.</exception>
    public CallRelay(PbftClient client)
        : this(client ?? throw new ArgumentNullException(nameof(client)), client.Id) { }

    internal CallRelay(IPbftClient client, ClientId id)
    {
        _grains = client.For(GrainCall.Service);
        _id = id;
        _receipts = new(client);
    }

    /// <inheritdoc/>
    public Task<ClientId> GetIdAsync(CancellationToken cancellationToken = default) => Task.FromResult(_id);

    /// <inheritdoc/>
    public async Task<string> SendAsync(string token, CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(token);
        var operation = Encoding.UTF8.GetBytes(token);
        // A signer that hangs up must not free its place while the replicas still work for it.
        return await RelayAsync(Authenticate(operation), operation).WaitAsync(cancellationToken);
    }

    /// <summary>Any other operation than a token would run with the server's own rights.</summary>
    private static ClientId Authenticate(byte[] operation)
    {
        try
        {
            var signed = SignedCall.Parse(operation);
            signed.RequireSignature();
            return signed.Signer;
        }
        catch (OperationRejectedException refusal)
        {
            throw new PbftRefusedException((int)HttpStatusCode.BadRequest, "malformed", refusal.Message);
        }
    }

    private async Task<string> RelayAsync(ClientId signer, byte[] token)
    {
        try
        {
            if (CountCall(signer, 1) > MaxCallsOfSigner)
                throw new PbftRefusedException(
                    (int)HttpStatusCode.TooManyRequests,
                    "busy",
                    $"This key has {MaxCallsOfSigner} calls under way. Send the token again when one has ended."
                );
            if (!_isAdmitted.TryGet(signer, out var isAdmitted) || !isAdmitted)
                await RequireEnrolledAsync(signer);
            var result = await SubmitAsync(token);
            _isAdmitted.Set(signer, result.Status == ExecutionStatus.Done);
            var index = result.LedgerIndex
                ?? throw new PbftNoReceiptException(ledgerIndex: null, ReceiptClient.Unrecorded);
            return $"{await _receipts.GetAsync(index, CancellationToken.None)}";
        }
        finally
        {
            CountCall(signer, -1);
        }
    }

    private async Task RequireEnrolledAsync(ClientId signer)
    {
        if (
            await new GrainClient(_grains).ReadAsync<string?>(
                GrainCall.CheckSigner($"{signer}"),
                CancellationToken.None
            ) is
            { } refusal
        )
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

    private int CountCall(ClientId signer, int change)
    {
        lock (_callsInFlight)
        {
            var count = _callsInFlight[signer] = _callsInFlight.GetValueOrDefault(signer) + change;
            if (count == 0)
                _callsInFlight.Remove(signer);
            return count;
        }
    }
}
