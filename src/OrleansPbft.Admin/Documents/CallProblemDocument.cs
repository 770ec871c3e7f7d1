namespace OrleansPbft.Admin;

/// <summary>A call of a replicated grain on whose outcome the replicas did not all agree.</summary>
/// <param name="Kind">
/// <see cref="NotAgreed"/>, <see cref="NotFinished"/>, <see cref="Outvoted"/> or <see cref="Abandoned"/>.
/// </param>
/// <param name="Call">
/// The grain and the method, such as <c>Account/alice.Deposit</c>. If several calls shared a read, this is "one of" and
/// the first few names. Long names are shortened, and control characters are escaped.
/// </param>
/// <param name="Sequence">The sequence number of the call's batch; 0 for a read that was not ordered.</param>
/// <param name="At">When the replica noticed the problem, by its own clock.</param>
/// <param name="Cause">
/// What differed, with excerpts of results and state, or why the call could not be finished. Null if the replica does
/// not know. Only the operator of the replica's own silo can see this value.
/// </param>
[Experimental("PBFT902")]
public sealed record CallProblemDocument(
    string Kind,
    string Call,
    long Sequence,
    DateTimeOffset At,
    string? Cause = null
)
{
    /// <summary>
    /// A <see cref="Kind"/>: fewer than f + 1 replicas computed the same outcome, so the call failed without effect.
    /// </summary>
    public const string NotAgreed = "not-agreed";

    /// <summary>A <see cref="Kind"/>: too few replicas could finish the call, so it failed without effect.</summary>
    public const string NotFinished = "not-finished";

    /// <summary>A <see cref="Kind"/>: the agreed outcome took effect, but this replica had computed another.</summary>
    public const string Outvoted = "outvoted";

    /// <summary>A <see cref="Kind"/>: this replica could not finish the call, for example because the call hung.</summary>
    public const string Abandoned = "abandoned";

    internal static readonly string[] Kinds = [NotAgreed, NotFinished, Outvoted, Abandoned];
}
