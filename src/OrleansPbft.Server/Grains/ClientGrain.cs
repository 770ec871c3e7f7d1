using System.Collections.Immutable;
using Orleans.Concurrency;
using OrleansPbft.Client;
using OrleansPbft.ReplicatedGrains;

namespace OrleansPbft.Server;

/// <summary>Signs and sends requests for other grains, and collects f + 1 equal replies.</summary>
/// <remarks>
/// The work is done by a <see cref="PbftClient"/>, and <see cref="Core.ClientSession"/> counts the replies. Each silo
/// has its own activation, so no call depends on another silo. A new activation is a new client.
/// </remarks>
[Reentrant]
[StatelessWorker(1)]
[RequiresReplica]
internal sealed class ClientGrain(SiloClient client) : Grain, IClientGrain
{
    public Task<BundleOutcome> Submit(
        string? service,
        ImmutableArray<ReadOnlyMemory<byte>> operations,
        string? traceParent
    )
    {
        using var caller = Spans.Adopt(traceParent); // the client reads it before it returns
        return Of(service).SubmitAsync(operations, CancellationToken.None);
    }

    public Task<BundleOutcome> Query(
        string? service,
        ImmutableArray<ReadOnlyMemory<byte>> operations,
        string? traceParent
    )
    {
        using var caller = Spans.Adopt(traceParent);
        return Of(service).QueryAsync(operations, CancellationToken.None);
    }

    public Task Wait(string? service, ReadOnlyMemory<byte> operation) =>
        Of(service).WaitAsync(operation, CancellationToken.None);

    public async Task<string> GetReceipt(long ledgerIndex) =>
        (await client.GetReceiptAsync(ledgerIndex, CancellationToken.None)).ToString();

    private IPbftClient Of(string? service) => service is null ? client : client.For(service);
}
