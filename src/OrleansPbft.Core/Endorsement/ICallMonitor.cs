namespace OrleansPbft.Core;

/// <summary>
/// Lets the host measure and limit the application's code in a <see cref="ServiceJob"/>. The job calls the monitor on
/// the job's own thread.
/// </summary>
internal interface ICallMonitor
{
    /// <summary>True once the job has taken so long that it should begin no further call.</summary>
    bool IsOverdue => false;

    /// <summary>True if the current request or read should end after the call that has just returned.</summary>
    bool IsTurnOver => false;

    /// <summary>The job begins a request or a read, which lasts until the next request or the job's end.</summary>
    void OnRequest(RequestId request);

    /// <summary>The job begins an operation, which lasts until the next operation or the job's end.</summary>
    /// <param name="position">The operation's <see cref="OperationContext.Position"/>; zero in a read.</param>
    void OnOperation(int position) { }

    /// <summary>The application's code is about to run for a client's call, or for an item of scheduled work.</summary>
    /// <exception cref="CallAbandonedException">The call must not run, and the job is abandoned.</exception>
    void OnCall(in CallName call) { }
}

/// <summary>Identifies the application code that is running, and its caller.</summary>
/// <param name="Method">
/// The class and the method, such as <c>Account.Deposit</c>. The name must come from the program, and not from the
/// request, so that a caller cannot reach the same code under ever new names.
/// </param>
/// <param name="Client">The client that has caused the call; zero if that client is unknown.</param>
/// <param name="User">The user for whom that client has called; null if it has called for itself.</param>
internal readonly record struct CallName(string Method, string Key, ClientId Client, string? User = null);

/// <summary>Aborts the code of an abandoned <see cref="ServiceJob"/>. Services must not catch it.</summary>
internal sealed class CallAbandonedException() : Exception("The replica has abandoned this call.");
