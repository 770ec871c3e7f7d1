namespace OrleansPbft.ClientConsole;

/// <summary>The console's exit codes.</summary>
internal static class ExitCode
{
    /// <summary>Everything worked.</summary>
    public const int Done = 0;

    /// <summary>
    /// A failure without a code of its own. For example, no silo answers, the service refused the operation, or a
    /// benchmark had errors.
    /// </summary>
    public const int Failure = 1;

    /// <summary>The command line is wrong. Nothing was sent.</summary>
    public const int Usage = 2;

    /// <summary>The requested item, such as a key of the key-value store, does not exist.</summary>
    public const int NotFound = 3;

    /// <summary>
    /// The key-value store's entry does not meet the operation's precondition, such as an expected version. Nothing
    /// changed.
    /// </summary>
    public const int Conflict = 4;

    /// <summary>Fewer than f + 1 equal answers came in time. The operation may have been executed.</summary>
    public const int NoQuorum = 5;

    /// <summary>The cluster was too busy until the time-out.</summary>
    public const int Busy = 6;

    /// <summary>The cluster works, but <c>doctor</c> has found something that needs attention.</summary>
    public const int Degraded = 7;

    /// <summary>A receipt is intact, but rests on keys that have been retired.</summary>
    public const int RetiredKeys = 8;
}
