namespace OrleansPbft;

/// <summary>This silo cannot take part in its Orleans cluster, so its host does not start.</summary>
/// <param name="message">Says why, and what to do.</param>
/// <param name="inner">The cause, if there is one.</param>
public sealed class CannotJoinException(string message, Exception? inner = null) : Exception(message, inner);
