namespace OrleansPbft.Client;

/// <summary>
/// Limits how often a relay submits one token, with exponential backoff. Each receipt contains its token, so anybody
/// who holds it can resend the token, and each submission adds an entry to the ledger. Thread-safe.
/// </summary>
/// <remarks>The backoff restarts at the token's expiry, because its outcome may change then.</remarks>
internal sealed class TokenBackoff(TimeProvider time)
{
    public const int FreeSubmissions = 4;

    private readonly GenerationalMap<Digest, Submission> _last = new(capacity: 65_536);

    /// <summary>False only for a token that may come straight from its signer.</summary>
    public bool IsReplay(Digest token, Instant expiry) => HasPassed(expiry) || _last.TryGet(token, out _);

    /// <summary>Returns the ledger index of the last submission, or null if the token may be submitted now.</summary>
    public long? FindRecent(Digest token, Instant expiry) =>
        FindLast(token, expiry) is { Count: >= FreeSubmissions } last
        && (time.GetUtcNow() - last.At).TotalSeconds < Math.Pow(2, last.Count - FreeSubmissions)
            ? last.LedgerIndex
            : null;

    public void Record(Digest token, Instant expiry, long ledgerIndex) =>
        _last.Set(token, new(time.GetUtcNow(), ledgerIndex, (FindLast(token, expiry)?.Count ?? 0) + 1));

    private bool HasPassed(Instant expiry) => Instant.Of(time.GetUtcNow()) >= expiry;

    private Submission? FindLast(Digest token, Instant expiry) =>
        _last.TryGet(token, out var last) && (Instant.Of(last.At) >= expiry || !HasPassed(expiry)) ? last : null;

    private readonly record struct Submission(DateTimeOffset At, long LedgerIndex, int Count);
}
