namespace OrleansPbft;

/// <summary>
/// Marks the interface of a replicated grain. The replicas agree on the order of all calls, each of them executes every
/// call, and the caller gets the answer that f + 1 of them gave.
/// </summary>
/// <remarks>
/// The interface also extends one of Orleans' key interfaces, such as <see cref="IGrainWithStringKey"/>. Methods return
/// <see cref="Task"/>, <see cref="ValueTask"/>, or one of them with a result. A method with <c>[ReadOnly]</c> must
/// change nothing, and is ordered only if it asks for the time or for random values. A <see cref="CancellationToken"/>
/// comes last: it ends the wait, not the call.
/// </remarks>
public interface IReplicatedGrain : IGrain;
