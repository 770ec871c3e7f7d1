using OrleansPbft.Client;
using OrleansPbft.Tests;
using static OrleansPbft.Services.Tests.SignedCalls.RelayUnderTest;

namespace OrleansPbft.Services.Tests.SignedCalls;

/// <summary>The client of the user's web server. It answers at once, except that receipts wait for a task.</summary>
internal sealed class ServerClient(RelayUnderTest relay, Task maySign, string serviceName = GrainCall.Service)
    : IFakeClient
{
    public TaskCompletionSource ReceiptAsked { get; } = new(TaskCreationOptions.RunContinuationsAsynchronously);

    public static CallRelay RelayOf(RelayUnderTest relay, Task maySign) => new(new ServerClient(relay, maySign), relay);

    public ClientId Id => TestMembers.Key(Web).ClientId;

    public IPbftClient For(string service) => new ServerClient(relay, maySign, service);

    public Task<BundleAnswer> SubmitAsync(
        IReadOnlyList<ReadOnlyMemory<byte>> operations,
        CancellationToken cancellationToken
    ) => Answer(operations, isOrdered: true);

    public Task<BundleAnswer> QueryAsync(
        IReadOnlyList<ReadOnlyMemory<byte>> operations,
        CancellationToken cancellationToken
    ) => Answer(operations, isOrdered: false);

    public async Task<Receipt> GetReceiptAsync(long ledgerIndex, CancellationToken cancellationToken)
    {
        ReceiptAsked.TrySetResult();
        await maySign;
        lock (relay.Gate)
        {
            var read = new ReadEntry(ledgerIndex, 0).Encode();
            PbftOperationException.ThrowUnlessDone(
                relay.Cluster.Submit(Web, Core.ILedger.ServiceName, read, isOrdered: false)
            );
            return relay.Cluster.ReceiptOf(Web, ledgerIndex, relay.File);
        }
    }

    private Task<BundleAnswer> Answer(IReadOnlyList<ReadOnlyMemory<byte>> operations, bool isOrdered)
    {
        lock (relay.Gate)
            return Task.FromResult(
                new BundleAnswer(
                    [
                        .. operations.Select(operation =>
                            relay.Cluster.Submit(Web, serviceName, operation.ToArray(), isOrdered)
                        ),
                    ],
                    default,
                    default,
                    default
                )
            );
    }
}
