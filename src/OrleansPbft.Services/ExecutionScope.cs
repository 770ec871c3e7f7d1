namespace OrleansPbft.Services;

/// <summary>
/// Marks the code that a replica runs for an operation, including the tasks that this code starts. Such code must not
/// make external calls: every replica would send its own call, and a rollback could not undo those calls.
/// </summary>
internal sealed class ExecutionScope : IDisposable
{
    private static readonly AsyncLocal<ExecutionScope?> Ambient = new();

    private readonly ExecutionScope? _outer = Ambient.Value;
    private readonly int _thread = Environment.CurrentManagedThreadId;
    private OperationRejectedException? _refusal;

    private ExecutionScope() => Ambient.Value = this;

    /// <summary>The scope that the caller runs in; null outside of any operation.</summary>
    public static ExecutionScope? Current => Ambient.Value;

    public static ExecutionScope Enter() => new();

    /// <summary>
    /// Runs code outside the current scope. This is for work that belongs to the process and not to the operation, and
    /// that other replicas may do at a different time.
    /// </summary>
    public static T RunOutside<T>(Func<T> code)
    {
        var scope = Ambient.Value;
        Ambient.Value = null;
        try
        {
            return code();
        }
        finally
        {
            Ambient.Value = scope;
        }
    }

    /// <inheritdoc cref="RunOutside{T}"/>
    public static void RunOutside(Action code) =>
        RunOutside(() =>
        {
            code();
            return true;
        });

    /// <summary>Refuses a call before it is sent. The operation then fails, even if it catches the exception.</summary>
    /// <param name="call">What was called, such as "IBank.Deposit through Orleans".</param>
    public OperationRejectedException Refuse(string call)
    {
        var refusal = new OperationRejectedException(
            $"Replicated code called {call}. The call was not sent, because every replica would send it, outside of the transaction. "
                + "A replicated grain calls other replicated grains through its GrainFactory property."
        );
        // The timing of other threads differs between replicas, so their refusals must not change the result.
        if (Environment.CurrentManagedThreadId == _thread)
            _refusal ??= refusal;
        return refusal;
    }

    /// <exception cref="OperationRejectedException">A call was refused in this scope.</exception>
    public void ThrowIfEscaped()
    {
        if (TakeRefusal() is { } refusal)
            throw refusal;
    }

    /// <summary>Returns and clears the first refusal; null if there was none.</summary>
    public OperationRejectedException? TakeRefusal() => Interlocked.Exchange(ref _refusal, null);

    public void Dispose() => Ambient.Value = _outer;
}
