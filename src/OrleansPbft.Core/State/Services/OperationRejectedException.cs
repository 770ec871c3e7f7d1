namespace OrleansPbft;

/// <summary>
/// Thrown by a service to refuse an operation that is malformed or not allowed. Every replica returns the message as
/// the result.
/// </summary>
/// <remarks>The message may depend only on state and operation, because f + 1 replicas must agree on it.</remarks>
/// <example>
/// <code>
/// if (operation.Length != sizeof(long))
///     throw new OperationRejectedException("The amount must have 8 bytes.");
/// </code>
/// </example>
public sealed class OperationRejectedException : Exception
{
    /// <summary>Refuses without a reason.</summary>
    public OperationRejectedException()
        : base("The operation was rejected.") { }

    /// <summary>Refuses with a reason for the client.</summary>
    public OperationRejectedException(string message)
        : base(message) { }

    /// <summary>Refuses with a reason for the client. The client gets only the message, not the inner exception.</summary>
    public OperationRejectedException(string message, Exception innerException)
        : base(message, innerException) { }
}
