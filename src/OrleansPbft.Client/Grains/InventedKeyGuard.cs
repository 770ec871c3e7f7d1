namespace OrleansPbft.Client;

/// <summary>Refuses call ids under a key that the client has made for itself, and that ends with its process.</summary>
internal sealed class InventedKeyGuard : ICallIdGuard
{
    public static InventedKeyGuard Instance { get; } = new();

    public void RequireOneKey() =>
        throw new PbftOperationException(
            ExecutionStatus.Rejected,
            "A call id belongs to the key that signs the call. This client has a new key at each start, so a call that is repeated "
                + "after a restart would execute again. This attempt was not sent, and no other will be until you set PbftClientOptions.KeyFile."
        );
}
