using OrleansPbft.Client;

namespace OrleansPbft.ReplicatedGrains;

/// <summary>A client whose key may change between two calls.</summary>
internal interface ITransientKeyClient : IPbftClient
{
    const string NoCallIds =
        "A call id belongs to the key that signs the call, and a client from GetPbftClient gets a new key whenever Orleans activates it. "
        + "Use grains.GetGrain<T>(key).WithCallId(id), or a key of your own: orleans.CreatePbftClientAsync(key).";
}
