using System.Security.Cryptography;
using System.Text;

namespace OrleansPbft.Client;

/// <summary>Gives a signer the results that its tokens have truly had.</summary>
internal interface ITrustedRelay
{
    ClusterId Cluster { get; }

    /// <summary>The signer's clock. A relay that could set it would get tokens for a later day.</summary>
    DateTimeOffset Now { get; }

    Task<ClientId> GetIdAsync(CancellationToken cancellationToken);

    /// <returns>The receipt is null in a tester.</returns>
    Task<(OperationResult Result, Receipt? Receipt)> SendAsync(string token, CancellationToken cancellationToken);
}

/// <summary>Accepts from a relay only what a receipt proves, and follows the epochs in those receipts. Thread-safe.</summary>
internal sealed class VerifyingRelay(ICallRelay relay, ClusterInfo trusted, TimeProvider time) : ITrustedRelay
{
    private readonly Lock _gate = new();
    private volatile ClusterInfo _newest = trusted;

    public ClusterId Cluster => _newest.Id;

    public DateTimeOffset Now => time.GetUtcNow();

    public Task<ClientId> GetIdAsync(CancellationToken cancellationToken) => relay.GetIdAsync(cancellationToken);

    /// <exception cref="InvalidDataException">The relay's answer is no valid receipt of this token.</exception>
    public async Task<(OperationResult Result, Receipt? Receipt)> SendAsync(
        string token,
        CancellationToken cancellationToken
    )
    {
        var known = _newest;
        var receipt = Receipt.Parse(await relay.SendAsync(token, cancellationToken));
        // The keys of an epoch that has ended may have been stolen since.
        if (receipt.Checkpoint.Epochs.Length < known.Epoch)
            throw new InvalidDataException($"It was signed before epoch {known.Epoch}.");
        var epoch = known.GetEpoch(receipt.Checkpoint.Epochs);
        var call = receipt.Verify(epoch).Entry.Call
            ?? throw new InvalidDataException("Its call was erased or withheld.");
        lock (_gate)
            _newest = epoch.Epoch > _newest.Epoch ? epoch : _newest;

        var sent = Encoding.UTF8.GetBytes(token);
        return
            call.Service == GrainCall.Service
            && call.Operation.Span.SequenceEqual(call.IsAbridged ? SHA256.HashData(sent) : sent)
            ? (call.Result, receipt)
            : throw new InvalidDataException("It is the receipt of another call.");
    }
}
