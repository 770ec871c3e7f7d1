namespace OrleansPbft.Server;

/// <summary>The single-use codes in the links that sign in to the dashboard. Thread-safe.</summary>
/// <remarks>
/// A link gets into a browser's history and its command line, so it must not carry a token. The code is in the
/// fragment, which no browser sends to a server or a proxy.
/// </remarks>
internal sealed class SignInCodes(TimeProvider time)
{
    public const int MaxCodes = 64;

    public static readonly TimeSpan Lifetime = TimeSpan.FromMinutes(15);

    private readonly List<(string Code, OperatorToken Holder, long MadeAt)> _codes = []; // its own lock

    /// <summary>Makes the part of a link that follows the silo's address.</summary>
    /// <param name="holder">The operator whom the link signs in; null for a link without a code.</param>
    public string CreatePath(OperatorToken? holder)
    {
        if (holder is null)
            return "/";
        var code = OperatorToken.NewSecret();
        lock (_codes)
        {
            if (_codes.Count == MaxCodes)
                _codes.RemoveAt(0);
            _codes.Add((code, holder, time.GetTimestamp()));
        }

        return $"/#sign-in={code}";
    }

    /// <summary>Uses a code up. Returns its operator; null if the code is unknown, used or expired.</summary>
    public OperatorToken? Redeem(string? code)
    {
        lock (_codes)
        {
            _codes.RemoveAll(old =>
                time.GetElapsedTime(old.MadeAt) > Lifetime || old.Holder.Withdrawal.IsCancellationRequested
            );
            var index = _codes.FindIndex(known => Caller.IsToken(code, known.Code));
            if (index < 0)
                return null;
            var holder = _codes[index].Holder;
            _codes.RemoveAt(index);
            return holder;
        }
    }
}
