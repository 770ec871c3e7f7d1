namespace OrleansPbft.Client;

/// <summary>Checks that a call which is retried with its id at another silo would use the same client key.</summary>
internal interface ICallIdGuard
{
    /// <summary>Throws if the call could be executed twice.</summary>
    /// <exception cref="PbftOperationException">Another silo signs with another key.</exception>
    void RequireOneKey();
}
