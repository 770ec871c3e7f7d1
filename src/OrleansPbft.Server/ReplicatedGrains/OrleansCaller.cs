using System.Text.Json;
using OrleansPbft.Client;

namespace OrleansPbft.Server;

/// <summary>Makes the calls of replicated grains that arrive through Orleans, signed with this silo's key.</summary>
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
