namespace OrleansPbft;

/// <summary>
/// Marks the interface of a replicated grain. At least f + 1 replicas run each call, and the outcome on which f + 1
/// agree takes effect at all replicas, in the same order.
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
