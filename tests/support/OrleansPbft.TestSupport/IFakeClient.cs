namespace OrleansPbft.Tests;

/// <summary>A client that a test implements. It has no key and no receipts, unless the test adds them.</summary>
internal interface IFakeClient : IPbftClient
{
    ClientId IPbftClient.Id => default;

    IPbftClient IPbftClient.Signer => this;

    Task<Receipt> IPbftClient.GetReceiptAsync(long ledgerIndex, CancellationToken cancellationToken) =>
        throw new NotSupportedException("The fake client has no receipts.");
}
