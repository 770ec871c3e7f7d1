using Microsoft.AspNetCore.Http.Extensions;

namespace OrleansPbft.Server;

/// <summary>Logs the operators' requests and the refused tokens for <see cref="RequestGuard"/>. Thread-safe.</summary>
/// <remarks>
/// A dashboard repeats its reads every 2 s. So a read is logged once in each interval, and its repetitions are counted.
/// A busy token's requests to the key-value store share entries, so that the log keeps up with thousands a second.
/// Nothing else that an operator does is ever left out. Bodies are not logged, because they contain user data.
/// </remarks>
internal sealed class OperatorLog(HttpAccess access, TimeProvider time, ILogger<OperatorLog> log)
    : PeriodicService(TimeSpan.FromMinutes(10), time)
{
    /// <summary>Limits the number and the length of counted reads. Other reads are logged each time.</summary>
    internal const int MaxCounted = 1024;

    /// <summary>How fast one token may add to the log, after a burst of <see cref="Burst"/>. A log that overflows drops entries.</summary>
    internal const int CharsPerSecond = 256 << 10;

    private const int CharsPerEntry = 150; // beside the request
    private const int MaxSubjectChars = 2048; // more than the names of a grain type, a key and a method

    private static readonly TimeSpan Burst = TimeSpan.FromSeconds(2);
    private static readonly TimeSpan MaxWait = TimeSpan.FromSeconds(5);

    private readonly RequestLogBatcher _shared = new(time, log);
    private readonly Dictionary<(string Name, string Origin, string Request), long> _repetitions = []; // its own lock

    // Separate limiters, so that a stranger's flood cannot hide the misuse of a known token.
    private readonly (string Token, LogLimiter Limiter)[] _refusals =
    [
        ("an unknown token", new(time.TimestampFrequency)),
        ("the application's token", new(time.TimestampFrequency)),
        ("a client's token", new(time.TimestampFrequency)),
        (
            $"a missing token (give the client one, or set {OpenAccessSetting.Key}=ClientPort)",
            new(time.TimestampFrequency)
        ),
    ];

    /// <summary>Marks a route that has no stored data, and that the dashboard polls with ever new arguments.</summary>
    public static object Polled { get; } = new();

    /// <summary>Marks a route whose URL says all that the log needs, and that programs may call very often.</summary>
    public static object Frequent { get; } = new();

    /// <summary>Names what a request's body addresses, such as a grain and its method. Never pass an argument.</summary>
    public static void SetSubject(HttpContext context, string subject) => context.Items[typeof(OperatorLog)] = subject;

    /// <summary>Logs a request before it is served, so that neither a crash nor an endless stream hides it.</summary>
    public async Task ServeAsync(HttpContext context, RequestDelegate next, bool mayChange)
    {
        var (request, token) = (context.Request, Caller.Of(context).Token);
        var isPolled = context.GetEndpoint() is not { } endpoint || (!mayChange && endpoint.Metadata.Contains(Polled));
        var user = request.Headers.TryGetValue(AspNetCore.InputGuard.UserHeader, out var named) ? $" for {named}" : "";
        var what = Redact(isPolled ? RouteOf(context) : $"{request.Method} {request.GetEncodedPathAndQuery()}{user}");
        var (who, origin) = (token?.Name ?? "(no token)", OriginOf(context));
        await using var withdrawal = (token?.Withdrawal.Token ?? default).Register(context.Abort);
        if (!mayChange && TryCount((who, origin, what), adds: false))
        {
            await next(context);
            return;
        }

        // Wait before counting, so that a request which gives up meanwhile cannot hide its repetitions.
        // The header with the user is free text, which could pass for further requests of a shared entry.
        var isShared = user is "" && context.GetEndpoint()?.Metadata.Contains(Frequent) == true && IsBusy(token);
        var overhead = isShared ? RequestLogBatcher.CharsPerRequest : (mayChange ? 2 : 1) * CharsPerEntry;
        if (Reserve(token, overhead + what.Length, MaxWait) is not { } wait)
        {
            context.Response.Headers.RetryAfter = "5";
            await ProblemMapper.WriteAsync(
                context,
                StatusCodes.Status429TooManyRequests,
                "busy",
                "This operator's token has sent more requests than the silo can log. Nothing was done. Try again, or use the application's token for calls of grains."
            );
            return;
        }

        await Task.Delay(wait, Time, context.RequestAborted);
        if (isShared)
        {
            await _shared.AddAsync(who, origin, what, () => Reserve(token, CharsPerEntry, TimeSpan.MaxValue));
            await ServeSharedAsync(context, next, who, what, mayChange);
            return;
        }

        if (mayChange || !TryCount((who, origin, what), adds: true))
            log.OperatorRequested(context.TraceIdentifier, who, origin, what);
        try
        {
            await next(context);
        }
        finally
        {
            if (mayChange)
            {
                var subject = context.Items[typeof(OperatorLog)] is string text ? $": {Redact(text)}" : "";
                subject = subject[..Math.Min(subject.Length, MaxSubjectChars)];
                Reserve(token, subject.Length, TimeSpan.MaxValue);
                log.OperatorAnswered(context.TraceIdentifier, who, context.Response.StatusCode, subject);
            }
        }
    }

    public void Refuse(HttpContext context)
    {
        var kind = Caller.Of(context) switch
        {
            { HasWrongToken: true } => 0,
            { IsApplication: true } => 1,
            { Kind: CallerKind.TokenClient } => 2,
            _ => 3,
        };
        var (token, limiter) = _refusals[kind];
        if (limiter.TryAdmit(Time.GetTimestamp(), out var suppressed))
            log.TokenRefused(token, OriginOf(context), RouteOf(context), LogLimiter.Describe(suppressed));
    }

    public override async Task StopAsync(CancellationToken cancellationToken)
    {
        await base.StopAsync(cancellationToken);
        await OnTickAsync(cancellationToken);
    }

    protected override ValueTask OnTickAsync(CancellationToken stop)
    {
        lock (_repetitions)
        {
            foreach (var (read, count) in _repetitions.Where(static read => read.Value > 0))
                log.OperatorRepeated(count, read.Name, read.Origin, read.Request);
            _repetitions.Clear();
        }

        foreach (var (token, limiter) in _refusals)
        {
            if (limiter.TakeSuppressed() is > 0 and var count)
                log.TokensRefused(token, count);
        }

        return default;
    }

    // This has no text of the caller's: a stranger can neither write into the log, nor leave a mistyped token there.
    private static string RouteOf(HttpContext context) =>
        context.GetEndpoint() is RouteEndpoint route
            ? $"{context.Request.Method} {route.RoutePattern.RawText}"
            : "an unknown route";

    // Anybody can send X-Forwarded-For, so it never replaces the connection's address. The nearest proxy writes its
    // last entry. If the host has ASP.NET Core apply that header, the entry has moved to RemoteIpAddress.
    private static string OriginOf(HttpContext context)
    {
        var (peer, applied) = (Caller.Of(context).Address, context.Connection.RemoteIpAddress);
        var claim =
            applied?.MapToIPv6().Equals(peer.MapToIPv6()) == false
                ? $"{applied}"
                : $"{context.Request.Headers["X-Forwarded-For"]}".Split(',')[^1].Trim();
        return IPEndPoint.TryParse(claim, out var client) ? $"{peer} (forwarded for {client.Address})" : $"{peer}";
    }

    /// <summary>Serves a request whose entry has no id. Only a change that does not succeed gets an entry at its end.</summary>
    private async Task ServeSharedAsync(
        HttpContext context,
        RequestDelegate next,
        string who,
        string what,
        bool mayChange
    )
    {
        var hasSucceeded = false;
        try
        {
            await next(context);
            hasSucceeded = context.Response.StatusCode < StatusCodes.Status400BadRequest;
        }
        finally
        {
            if (mayChange && !hasSucceeded)
            {
                Reserve(Caller.Of(context).Token, CharsPerEntry + what.Length, TimeSpan.MaxValue);
                log.OperatorAnswered(context.TraceIdentifier, who, context.Response.StatusCode, $": {what}");
            }
        }
    }

    /// <summary>True if a token has used more than half of its burst.</summary>
    private bool IsBusy(OperatorToken? token)
    {
        lock (_repetitions)
            return token?.PacedUntil > Time.GetElapsedTime(0) - (Burst / 2);
    }

    /// <summary>Charges a token for its entries, so that its flood cannot push one of its downloads out of the log.</summary>
    /// <returns>How long the entries must wait; null, without a charge, if that would be longer than the limit.</returns>
    private TimeSpan? Reserve(OperatorToken? token, int chars, TimeSpan limit)
    {
        if (token is null)
            return TimeSpan.Zero;
        var now = Time.GetElapsedTime(0);
        lock (_repetitions)
        {
            var start = token.PacedUntil > now - Burst ? token.PacedUntil.Value : now - Burst;
            var end = start + TimeSpan.FromSeconds((double)chars / CharsPerSecond);
            if (end - now > limit)
                return null;
            token.PacedUntil = end;
            return end > now ? end - now : TimeSpan.Zero;
        }
    }

    /// <summary>Counts a read that is already in the log, and returns false for any other.</summary>
    /// <param name="adds">True if the caller logs such another read, so that its repetitions are counted.</param>
    private bool TryCount((string Name, string Origin, string Request) read, bool adds)
    {
        lock (_repetitions)
        {
            var isKnown = _repetitions.TryGetValue(read, out var count);
            if (isKnown || (adds && _repetitions.Count < MaxCounted && read.Request.Length <= MaxCounted))
                _repetitions[read] = isKnown ? count + 1 : 0;
            return isKnown;
        }
    }

    private string Redact(string text)
    {
        foreach (var secret in access.Secrets)
            text = secret is "" ? text : text.Replace(secret, "***").Replace(Uri.EscapeDataString(secret), "***");
        return text;
    }
}
