namespace OrleansPbft;

/// <summary>The final outcome of a call that a user has signed.</summary>
public enum SignedCallStatus
{
    /// <summary>The method has returned. No other outcome changes a grain.</summary>
    Returned,

    /// <summary>The grain threw, or the call was not authorized or did not match the method's signature.</summary>
    Failed,

    /// <summary>The call expired before it ran.</summary>
    Expired,

    /// <summary>Another call of the signer has already used the call id.</summary>
    Conflict,
}

/// <summary>A call in the ledger whose signature by a user has been verified, by the replicas and by this process.</summary>
/// <remarks>
/// A resent write produces another entry and receipt, but does not run again. Deduplicate writes by
/// <see cref="Signer"/>, <see cref="Id"/> and <see cref="Time"/>, which are equal in all such entries.
/// </remarks>
public sealed class SignedCallInfo
{
    private readonly SignedCall _token;

    internal SignedCallInfo(SignedCall token) => _token = token;

    /// <summary>The id of the user's key.</summary>
    public ClientId Signer => _token.Signer;

    /// <summary>The call id that the signer chose. The signer can reuse the id after a day.</summary>
    public string Id => _token.Claims.Id;

    /// <summary>True if the call was signed as a read, which runs each time that it is sent.</summary>
    public bool IsRead => _token.Claims.IsRead;

    /// <summary>The grain's type; empty for a built-in read.</summary>
    public string Grain => _token.Call.Grain;

    /// <summary>The grain's key as text.</summary>
    public string Key => _token.Call.Key;

    /// <summary>The method's name.</summary>
    public string Method => _token.Call.Call;

    /// <summary>
    /// The arguments as they were signed. If a grain's method has returned, it received these values under these names,
    /// and null for any that are missing. A number may be in a string. 1.0.0-rc.3 did not guarantee that, so prefer the
    /// <see cref="LedgerCall.Result"/>.
    /// </summary>
    public JsonElement Arguments => JsonElement.Parse(_token.Call.Encode()).GetProperty("args");

    /// <summary>The call's outcome. <see cref="LedgerCall.Result"/> contains the value or the reason.</summary>
    public SignedCallStatus Status { get; internal init; }

    /// <summary>The agreed time at which the call ran, in UTC; the entry's time if it never ran.</summary>
    public DateTimeOffset Time { get; internal init; }

    /// <summary>True if the call did not run again: this entry repeats the outcome from <see cref="Time"/>.</summary>
    public bool IsRepetition { get; internal init; }
}
