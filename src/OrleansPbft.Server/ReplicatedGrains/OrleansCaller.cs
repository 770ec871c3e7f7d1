using OrleansPbft.Client;

namespace OrleansPbft.Server;

/// <summary>
/// Turns an ordinary Orleans call of a replicated grain into a signed PBFT request, and submits the request to the
/// replicas.
/// </summary>
/// <param name="epochs">Null on a silo without a replica.</param>
/// <param name="application">Null if this silo signs with a key of its own.</param>
internal sealed class OrleansCaller(
    GrainClient client,
    CurrentEpoch? epochs = null,
    SiloApplication? application = null
)
{
    public Task<GrainAnswer> CallAsync(GrainCall call, bool isReadOnly, CancellationToken cancellationToken) =>
        call.Id is not null && application is null && epochs is { Value.OnOtherSilos.IsEmpty: false }
            ? throw SiloKeyDirectory.RefuseCallId()
            : client.AskAsync(call, isReadOnly, cancellationToken);
}
