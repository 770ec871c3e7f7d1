using System.Text.Json;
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
    ApplicationSilos? application = null
) : IGrainCaller
{
    public Task<JsonElement> CallAsync(GrainCall call, bool isReadOnly, CancellationToken cancellationToken) =>
        call.Id is not null && FindKeyProblem() is { } problem
            ? throw new PbftOperationException(
                OperationStatus.Rejected,
                "A call id belongs to the key that signs the call. Orleans may send a repeated call to another silo, which has another key and would execute it again. "
                    + problem
            )
            : ((IGrainCaller)client).CallAsync(call, isReadOnly, cancellationToken);

    private string? FindKeyProblem()
    {
        if (application?.FindWithOtherKey() is { } other)
            return $"Give this silo and the silo {other.Endpoint} the same client key.";
        return application is null && epochs is { Value.OnOtherSilos.IsEmpty: false }
            ? "Add silo.AddPbftOrleansClient(folder) with the same client folder to every silo, also to those with a replica."
            : null;
    }
}
