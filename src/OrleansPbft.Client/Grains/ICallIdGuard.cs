namespace OrleansPbft.Client;

/// <summary>Checks that a call which is retried with its id at another silo, or after a restart, would use the same client key.</summary>
internal interface ICallIdGuard
{
    /// <summary>Throws if the call could be executed twice.</summary>
    /// <exception cref="PbftOperationException">The repeated call could have another key.</exception>
    void RequireOneKey();
}
