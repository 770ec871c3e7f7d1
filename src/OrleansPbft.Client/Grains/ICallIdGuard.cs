namespace OrleansPbft.Client;

/// <summary>Knows whether a grain call that is repeated with its id at another silo would have the same key.</summary>
internal interface ICallIdGuard
{
    /// <summary>Throws if the call could be executed twice.</summary>
    /// <exception cref="PbftOperationException">Another silo signs with another key.</exception>
    void RequireOneKey();
}
