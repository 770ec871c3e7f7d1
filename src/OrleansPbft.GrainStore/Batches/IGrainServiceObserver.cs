namespace OrleansPbft.GrainStore;

/// <summary>
/// Receives notifications about the grains of a replica. The methods run outside of grain calls, and must not throw.
/// </summary>
internal interface IGrainServiceObserver
{
    /// <summary>An ordered operation that called grains has ended.</summary>
    void OnEnded(GrainOperationTrace operation);

    /// <summary>A reminder, a one-way call or a nested call has failed, and no client learns of it.</summary>
    void OnFailed(string call, Exception failure);

    void OnOutboxChanged();
}
