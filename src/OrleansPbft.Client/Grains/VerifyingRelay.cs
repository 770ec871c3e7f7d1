using System.Diagnostics.CodeAnalysis;
using System.Security.Cryptography;
using System.Text;
using OrleansPbft.Services;

namespace OrleansPbft.Client;

/// <summary>Gives a signer the results that its tokens have truly had.</summary>
internal interface ITrustedRelay
{
    ClusterId Cluster { get; }

    /// <summary>The signer's clock. A relay that could set it would get tokens for a later day.</summary>
    TimeProvider Time { get; }

    Task<ClientId> GetIdAsync(CancellationToken cancellationToken);

    /// <returns>The receipt is null in a tester.</returns>
    Task<(OperationResult Result, Receipt? Receipt)> SendAsync(string token, CancellationToken cancellationToken);
}

/// <summary>Accepts from a relay only what a receipt proves, and follows the epochs in those receipts. Thread-safe.</summary>
[SuppressMessage("Design", "CA1001", Justification = "The semaphore never creates a wait handle.")]
internal sealed class VerifyingRelay(ICallRelay relay, ClusterInfo trusted, TimeProvider time) : ITrustedRelay
{
    private readonly Lock _gate = new();
    private readonly SemaphoreSlim _inFlight = new(CallRelay.MaxCallsOfSigner); // a relay refuses more
    private volatile Chain _newest = new(trusted, [.. trusted.History?.Certificates ?? []]);

    public ClusterId Cluster => trusted.Id;

    public TimeProvider Time => time;

    public Task<ClientId> GetIdAsync(CancellationToken cancellationToken) => relay.GetIdAsync(cancellationToken);

    /// <exception cref="InvalidDataException">The relay's answer is no valid receipt of this token.</exception>
    public async Task<(OperationResult Result, Receipt? Receipt)> SendAsync(
        string token,
        CancellationToken cancellationToken
    )
    {
        var (known, certificates) = _newest;
        var receipt = Receipt.Parse(await SendInTurnAsync(token, cancellationToken));
        // The keys of an epoch that has ended may have been stolen since.
        if (receipt.Checkpoint.Epochs.Length < known.Epoch)
            throw new InvalidDataException($"It was signed before epoch {known.Epoch}.");
        if (certificates.Length < known.Epoch)
            certificates = VerifyFromFounding(receipt.Checkpoint.Epochs[..(int)known.Epoch]);
        // The relay's certificates of known epochs are not checked, but whoever gets this receipt may need them.
        receipt = receipt.WithEpochs([.. certificates, .. receipt.Checkpoint.Epochs[certificates.Length..]]);
        var epoch = known.GetEpoch(receipt.Checkpoint.Epochs);
        var call = receipt.VerifyEntry(epoch).Entry.Call
            ?? throw new InvalidDataException("Its call was erased or withheld.");
        lock (_gate)
            _newest = epoch.Epoch > _newest.Certificates.Length ? new(epoch, receipt.Checkpoint.Epochs) : _newest;

        var sent = Encoding.UTF8.GetBytes(token);
        return
            call.Service == GrainCall.Service
            && call.Operation.Span.SequenceEqual(call.IsAbridged ? SHA256.HashData(sent) : sent)
            ? (call.Result, receipt)
            : throw new InvalidDataException("It is the receipt of another call.");
    }

    private async Task<string> SendInTurnAsync(string token, CancellationToken cancellationToken)
    {
        await _inFlight.WaitAsync(cancellationToken);
        try
        {
            return await relay.SendAsync(token, cancellationToken);
        }
        finally
        {
            _inFlight.Release();
        }
    }

    private EpochCertificate[] VerifyFromFounding(EpochCertificate[] certificates) =>
        new ClusterInfo(trusted.Founding!).GetEpoch(certificates).Membership.Id == trusted.Membership.Id
            ? certificates
            : throw new InvalidDataException(
                $"Its certificates do not lead to the trusted keys of epoch {trusted.Epoch}."
            );

    /// <param name="Certificates">The verified ones of all earlier epochs. An answer to <c>GET /v1/cluster</c> has none.</param>
    private sealed record Chain(ClusterInfo Epoch, EpochCertificate[] Certificates);
}
