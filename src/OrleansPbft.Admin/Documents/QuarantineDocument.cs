using System.Diagnostics.CodeAnalysis;
using OrleansPbft.Client;

namespace OrleansPbft.Admin;

/// <summary>Grain calls that a silo refuses, because such calls have hung or its process has ended during them.</summary>
[Experimental("PBFT902")]
public sealed record QuarantineDocument
{
    internal const string Path = "/v1/quarantines";

    /// <summary>The class and the method, such as <c>Account.Deposit</c>. Visible only to cluster members.</summary>
    public string? Method { get; init; }

    /// <summary>Describes the method, the grains and the callers. Visible only to cluster members.</summary>
    public string? Calls { get; init; }

    /// <summary>True if the last incident was a call that hung. False if the process ended during the call.</summary>
    public required bool HasHung { get; init; }

    /// <summary>True if the silo refuses only unordered reads, and still runs the calls when they are ordered.</summary>
    public required bool IsOnlyForReads { get; init; }

    /// <summary>When the quarantine ends, by the silo's clock. Null while a call still hangs.</summary>
    public DateTimeOffset? Until { get; init; }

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
