using OrleansPbft.Client;
using OrleansPbft.Server;

namespace OrleansPbft;

/// <summary>Makes clients inside a silo.</summary>
public static class PbftClientGrainExtensions
{
    /// <summary>Gets the client of a session, which runs in a grain.</summary>
    /// <param name="grains">The silo's grains.</param>
    /// <param name="session">The session's name. Callers that give the same name share the session.</param>
    public static IPbftClient GetPbftClient(this IGrainFactory grains, string session)
    {
        ArgumentNullException.ThrowIfNull(grains);
        return new ClientOfGrain(grains.GetGrain<IClientGrain>(session), service: null);
    }

    private sealed class ClientOfGrain(IClientGrain grain, string? service) : IPbftClient
    {
        bool IPbftClient.HasTransientKey => true;

        public IPbftClient For(string service) => new ClientOfGrain(grain, service);

        public Task<BundleOutcome> SubmitAsync(
            IReadOnlyList<ReadOnlyMemory<byte>> operations,
            CancellationToken cancellationToken
        )
        {
            ArgumentNullException.ThrowIfNull(operations);
            return grain.Submit(service, [.. operations], Spans.CallersTraceParent()).WaitAsync(cancellationToken);
        }

        public Task<BundleOutcome> QueryAsync(
            IReadOnlyList<ReadOnlyMemory<byte>> operations,
            CancellationToken cancellationToken
        )
        {
            ArgumentNullException.ThrowIfNull(operations);
            return grain.Query(service, [.. operations], Spans.CallersTraceParent()).WaitAsync(cancellationToken);
        }

        Task IPbftClient.WaitAsync(ReadOnlyMemory<byte> operation, CancellationToken cancellationToken) =>
            grain.Wait(service, operation).WaitAsync(cancellationToken);

        public async Task<Receipt> GetReceiptAsync(long ledgerIndex, CancellationToken cancellationToken) =>
            Receipt.Parse(await grain.GetReceipt(ledgerIndex).WaitAsync(cancellationToken));
    }
}
