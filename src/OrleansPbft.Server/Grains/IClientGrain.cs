using System.Collections.Immutable;

namespace OrleansPbft.Server;

/// <summary>
/// A client of the cluster inside a silo, with a key pair and a session of its own. Its grain key is the session's
/// name, which can be any text. Each silo has its own client for a name.
/// </summary>
/// <remarks>
/// For grains and other callers in the silo. <see cref="PbftClientGrainExtensions.GetPbftClient"/> wraps it in an
/// <see cref="IPbftClient"/>. Several callers can use it at the same time. The window of the session limits how many
/// requests are in flight.
/// </remarks>
[Alias("OrleansPbft.IClientGrain")]
internal interface IClientGrain : IGrainWithStringKey
{
    /// <summary>Has a bundle of operations ordered and executed, one after another with nothing in between.</summary>
    /// <param name="service">The name of one of the cluster's services; null for the first.</param>
    /// <param name="operations">
    /// 1 to B operations, together at most MaxRequestBytes long. Do not change them afterwards.
    /// </param>
    /// <param name="traceParent">The W3C trace context of the caller's span; null for none.</param>
    /// <exception cref="PbftException">There is no such answer; the type says why.</exception>
    /// <exception cref="ArgumentException">There are no operations, too many, or they are too long.</exception>
    [Alias("Submit")]
    Task<BundleOutcome> Submit(string? service, ImmutableArray<ReadOnlyMemory<byte>> operations, string? traceParent);

    /// <summary>
    /// Answers read-only operations from one state of the service. They are ordered only if a read without ordering is
    /// not possible.
    /// </summary>
    /// <inheritdoc cref="Submit"/>
    [Alias("Query")]
    Task<BundleOutcome> Query(string? service, ImmutableArray<ReadOnlyMemory<byte>> operations, string? traceParent);

    /// <summary>Waits for the answer to a read that waits for a change, for 10 s at most.</summary>
    [Alias("Wait")]
    Task Wait(string? service, ReadOnlyMemory<byte> operation);

    /// <summary>Gets the text of a receipt.</summary>
    /// <exception cref="PbftException">There is none; the type says why.</exception>
    /// <exception cref="NotSupportedException">The cluster keeps no ledger.</exception>
    [Alias("GetReceipt")]
    Task<string> GetReceipt(long ledgerIndex);
}
