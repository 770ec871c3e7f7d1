namespace OrleansPbft.Core;

/// <summary>The last checks of a received PRE-PREPARE or DRAFT. The two kinds have the same encoding.</summary>
internal static class ProposalValidator
{
    /// <summary>Checks the batch's outcome, and makes the input for the replica.</summary>
    /// <param name="decoded">The fields of the message, whose sender and requests have been checked.</param>
    /// <param name="verify">Verifies the signature and the epoch of an endorsement.</param>
    public static RejectReason Validate(
        MessageKind kind,
        PrePrepare decoded,
        WireLimits limits,
        FrameVerifier verify,
        out Input input
    )
    {
        input = default;
        if (kind == MessageKind.Draft)
        {
            // A correct primary has verified each request's signature, so no client can cause this rejection.
            if (decoded.IsUnauthenticated)
                return RejectReason.BadRequestInBatch;
            if (decoded.Batch.Outcome is not null)
                return RejectReason.Malformed;
            input = Input.Of(new Draft(decoded.View, decoded.Sequence, decoded.Batch, decoded.Sender));
            return RejectReason.None;
        }

        if (!BatchOutcome.IsProven(decoded.Batch, decoded.Sequence, limits, verify))
            return RejectReason.UnprovenOutcome;
        input = Input.Of(decoded);
        return RejectReason.None;
    }
}
