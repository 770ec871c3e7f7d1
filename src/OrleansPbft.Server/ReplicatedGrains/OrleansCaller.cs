using System.Text.Json;
using OrleansPbft.Client;

namespace OrleansPbft.Server;

/// <summary>
/// Turns an ordinary Orleans call of a replicated grain into a PBFT request that is signed with this silo's client key,
/// and submits the request to the replicas.
/// </summary>
internal sealed class OrleansCaller(GrainClient client, CurrentEpoch epochs) : IGrainCaller
{
    public Task<JsonElement> CallAsync(GrainCall call, bool isReadOnly, CancellationToken cancellationToken) =>
        call.Id is null || epochs.Value.OnOtherSilos.IsEmpty
            ? ((IGrainCaller)client).CallAsync(call, isReadOnly, cancellationToken)
            : throw new PbftOperationException(
                OperationStatus.Rejected,
                "A call id belongs to the key that signs the call. Orleans may send a repeated call to another silo, which has another key and would execute it again. "
                    + "Use a key of your own: orleans.CreatePbftClientAsync(key)."
            );
}
