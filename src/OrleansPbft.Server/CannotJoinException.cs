namespace OrleansPbft;

/// <summary>Thrown while the host starts, if this silo cannot join its Orleans cluster as a member of the PBFT cluster.</summary>
/// <param name="message">Why the silo cannot join, and what the operator should do.</param>
/// <param name="inner">The exception that caused the failure, if any.</param>
public sealed class CannotJoinException(string message, Exception? inner = null) : Exception(message, inner);
