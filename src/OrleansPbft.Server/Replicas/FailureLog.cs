namespace OrleansPbft.Server;

/// <summary>Logs the exceptions of failed operations with their stack traces, which callers do not receive. Thread-safe.</summary>
/// <remarks>
/// Any client can cause failures, and every replica in this process reports the same failure. So each combination of
/// method and exception type is logged only once in a period, and at most <see cref="MaxPerPeriod"/> failures are
/// logged in that period.
/// </remarks>
internal sealed class FailureLog(TimeProvider time, ILogger log)
{
    /// <summary>How many exceptions are logged in a period.</summary>
    public const int MaxPerPeriod = 10;

    /// <summary>How long a period lasts.</summary>
    public static readonly TimeSpan Period = TimeSpan.FromSeconds(10);

    private const int MaxNameLength = 200;

    private const int MaxExceptions = 32;

    private readonly Lock _gate = new();
    private readonly HashSet<(string Method, Type Exception)> _logged = [];
    private long _periodBegan;
    private long _suppressed;

    public void Report(ReadOnlySpan<byte> operation, ClientId caller, Exception failure)
    {
        if (IsExplained(failure))
            return;
        var call = GrainCall.NameIn(operation) ?? "An operation";
        if (!TryAdmit(call, failure, out var suppressed))
            return;
        var sent = UserClient.TryDecode(operation is [>= 0x80, ..] ? operation[1..] : operation);
        var id = sent?.Id is null ? "" : $" with the id {Shorten(sent.Id)}";
        var user = sent?.User is null ? "" : $" for {Shorten(sent.User.Name)}";
        Write($"{Shorten(call)}{id}, from the client {caller}{user},", failure, suppressed);
    }

    /// <summary>Logs the failure of a call or a reminder.</summary>
    /// <param name="call">The call's name, such as <c>Account/alice.Deposit</c>.</param>
    /// <param name="failure">The exception.</param>
    public void Report(string call, Exception failure)
    {
        if (TryAdmit(call, failure, out var suppressed))
            Write(Shorten(call), failure, suppressed);
    }

    private static string Shorten(string name) =>
        name.Length > MaxNameLength ? $"{name[..(MaxNameLength / 2)]}...{name[^(MaxNameLength / 2)..]}" : name;

    private static Exception CauseOf(Exception failure) =>
        failure is OperationRejectedException { InnerException: { } inner } ? inner : failure;

    private void Write(string call, Exception failure, long suppressed)
    {
        var cause = CauseOf(failure);
        try
        {
            log.OperationFailed(call, LogLimiter.Describe(suppressed), Limit(cause));
        }
        // The application's exception threw from its Message or ToString, which must not halt the replica.
        catch (AggregateException)
        {
            log.FailureNotLogged(call, cause.GetType().Name);
        }
    }

    /// <summary>Loggers recurse into inner exceptions, so too many of those could overflow the stack.</summary>
    private static Exception Limit(Exception failure) =>
        EscapedException.Flatten(failure).Skip(MaxExceptions).Any()
            ? EscapedException.Flatten(failure).First(static cause => cause.InnerException is null)
            : failure;

    /// <summary>True for a deliberate refusal, whose message tells its caller all there is to know.</summary>
    private static bool IsExplained(Exception failure) =>
        failure is OperationRejectedException { InnerException: null };

    private bool TryAdmit(string call, Exception failure, out long suppressed)
    {
        var kind = (call[(call.LastIndexOf('.') + 1)..], CauseOf(failure).GetType());
        lock (_gate)
        {
            if (_logged.Count == 0 || time.GetElapsedTime(_periodBegan) >= Period)
            {
                _periodBegan = time.GetTimestamp();
                _logged.Clear();
            }

            var isAdmitted = _logged.Count < MaxPerPeriod && _logged.Add(kind);
            (suppressed, _suppressed) = (_suppressed, isAdmitted ? 0 : _suppressed + 1);
            return isAdmitted;
        }
    }
}
