namespace OrleansPbft.ReplicatedGrains;

/// <summary>
/// The base of a replicated grain's interface. The replicas agree on the order of all calls, each of them executes
/// every call, and the caller gets the answer that f + 1 of them gave.
/// </summary>
/// <remarks>
/// Methods return <see cref="Task"/>, <see cref="ValueTask"/>, or one of them with a result. A method with
/// <c>[ReadOnly]</c> is not ordered, and must change nothing. Overloads need an <c>[Alias]</c>. A
/// <see cref="CancellationToken"/> comes last: it ends the wait, not the call.
/// </remarks>
public interface IReplicatedGrain : IGrainWithStringKey;
