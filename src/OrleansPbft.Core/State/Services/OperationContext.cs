namespace OrleansPbft.Core;

/// <summary>Everything that an operation may use besides the state. It is the same on every replica.</summary>
/// <param name="Timestamp">
/// The time on which the replicas have agreed for this batch, in UTC and whole microseconds. It follows the
/// primary's clock. It is later than that of every batch before it.
/// </param>
/// <param name="Sequence">The sequence number of the batch that contains the operation.</param>
/// <param name="Position">The operation's index in its batch, counted through all requests, from 0.</param>
/// <param name="Seed">
/// A seed for pseudo-random numbers, which differs for every operation. It is not secret, and a faulty primary can
/// influence it.
/// </param>
/// <param name="FormatVersion">The version whose behaviour the batch has.</param>
internal readonly record struct OperationContext(
    ClientId Client,
    Instant Timestamp,
    SequenceNumber Sequence,
    int Position,
    ulong Seed,
    int FormatVersion
)
{
    /// <summary>The operation's index in its request, from 0.</summary>
    public int IndexInRequest { get; init; }

    /// <summary>The members' shares of the state when this batch began; null outside a federation.</summary>
    public MemberQuota? Quota { get; init; }

    /// <summary>The member for which the operation's growth counts; null for none.</summary>
    public string? Member { get; init; }

    /// <summary>
    /// True if the state had reached its size limit (<see cref="ProtocolOptions.MaxStateMiB"/>) when this batch began, or
    /// the <see cref="Member"/> had reached its own.
    /// </summary>
    public bool IsStateFull
    {
        get => field || Quota?.IsAtLimit(Member) == true;
        init;
    }

    /// <summary>Like <see cref="IsStateFull"/>, but true from <see cref="StateQuota.NearLimit"/> on.</summary>
    public bool IsStateNearlyFull
    {
        get => field || IsStateFull || Quota?.IsNearLimit(Member) == true;
        init;
    }

    /// <summary>Given the context of a request's first operation, returns that of the operation at an index.</summary>
    public OperationContext At(int index) => this with { Position = Position + index, IndexInRequest = index };
}
