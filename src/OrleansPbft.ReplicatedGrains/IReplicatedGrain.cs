namespace OrleansPbft;

/// <summary>
/// Marks the interface of a replicated grain. The replicas agree on the order of all calls, each of them executes every
/// call, and the caller gets the answer that f + 1 of them gave.
/// </summary>
/// <remarks>
/// The interface also extends one of Orleans' key interfaces, such as <see cref="IGrainWithStringKey"/>. Methods return
/// <see cref="Task"/> or <see cref="ValueTask"/>, with or without a result. A method with <c>[ReadOnly]</c> must change
/// nothing. The replicas normally answer it without ordering, unless it uses the time or random values. A
/// <see cref="CancellationToken"/> must be the last parameter. Cancelling ends the caller's wait, but the call may
/// still execute.
/// </remarks>
/// <example>
/// <code>
/// public interface IAccount : IReplicatedGrain, IGrainWithStringKey
/// {
///     Task Deposit(long cents);
///
///     [ReadOnly]
///     Task&lt;long&gt; GetBalance();
/// }
/// </code>
/// </example>
public interface IReplicatedGrain : IGrain;
