namespace OrleansPbft.Admin;

/// <summary>Grain calls that a silo refuses, because such calls have hung or its process has ended during them.</summary>
/// <param name="HasHung">True if the last incident was a call that hung. False if the process ended during the call.</param>
/// <param name="IsOnlyForReads">
/// True if the silo refuses only unordered reads, and still runs the calls when they are ordered.
/// </param>
/// <param name="Method">The class and the method, such as <c>Account.Deposit</c>. Visible only to cluster members.</param>
/// <param name="Calls">Describes the method, the grains and the callers. Visible only to cluster members.</param>
/// <param name="Until">When the quarantine ends, by the silo's clock. Null while a call still hangs.</param>
[Experimental("PBFT902")]
public sealed record QuarantineDocument(
    bool HasHung,
    bool IsOnlyForReads,
    string? Method = null,
    string? Calls = null,
    DateTimeOffset? Until = null
)
{
    internal const string Path = "/v1/quarantines";

    /// <summary>Ends the quarantines of a method at one silo, as its operator.</summary>
    /// <inheritdoc cref="SiloHttp.AskAsync" path="/exception"/>
    internal static Task EndAsync(Uri silo, string method, CancellationToken cancelled) =>
        SiloHttp.AskAsync(
            HttpMethod.Delete,
            silo,
            $"{Path}?method={Uri.EscapeDataString(method)}",
            json: null,
            cancelled
        );
}
