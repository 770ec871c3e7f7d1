using OrleansPbft.Client;
using OrleansPbft.Core;
using OrleansPbft.Services;

namespace OrleansPbft.ReplicatedGrains;

/// <summary>Gives the token of a write at most one <see cref="SignedOutcome"/>, however often it is submitted (ADR 0080).</summary>
internal sealed class SignedCallGuard(SignedCall signed, ServiceState state, OperationContext context)
{
    private readonly IdempotencyStore _ids = new(state, context.Timestamp);
    private string? _room;

    /// <summary>How long a signed call's id is kept. Proofs of absence rely on this, so no option changes it.</summary>
    public static TimeSpan Retention { get; } = TimeSpan.FromHours(2 * SignedCall.ProofHours);

    private string Key => field ??= IdempotencyStore.KeyOf(signed.Signer, signed.Call, isSigned: true);

    // If defaults were left out, an upgrade could turn a token's conflict into a repetition.
    private byte[] Digest => field ??= CallDigest.OfSent(signed.Call);

    private Instant EndOfProof => signed.ExpiresAt.Plus(TimeSpan.FromHours(SignedCall.ProofHours));

    /// <exception cref="OperationRejectedException">The token is forged, or not for this cluster or this relay's domain.</exception>
    public void Authenticate(GrainSettings settings)
    {
        if (signed.Claims.Cluster != settings.Cluster)
            throw new OperationRejectedException(
                $"The call was signed for another cluster than {settings.Cluster}. After a recovery or an import, load the new cluster file, and read whether the call has run."
            );
        if (
            new ClientDirectory(state, settings.RoleAuthority).FindRelayRefusal(context.Client, signed.Signer) is
            { } refusal
        )
            throw new OperationRejectedException(refusal);
        signed.RequireSignature();
    }

    /// <summary>Gets the outcome of a token that has run or expired. No code of the application runs.</summary>
    /// <exception cref="OperationRejectedException">An eviction could falsify the answer.</exception>
    public bool TryGetOutcome(out ReadOnlyMemory<byte> outcome)
    {
        var found = signed.Claims.IsRead ? null : _ids.Find(Key);
        if (found is { } spent && spent.ExpiresAt.Plus(-Retention) is var spentAt && spentAt < signed.ExpiresAt)
        {
            // An earlier token has spent this id. Once that is evicted, this token could run, or seem to have expired.
            if (spent.ExpiresAt < EndOfProof)
                throw new OperationRejectedException(
                    "The call's id was spent too long ago to be repeated. Read whether the first call has run."
                );
            outcome = spent.Digest.Span.SequenceEqual(Digest)
                ? SignedOutcome.Repeated(spent.Result.Span, spentAt)
                : SignedOutcome.Conflict;
            return true;
        }

        if (context.Timestamp >= EndOfProof)
            throw new OperationRejectedException(
                $"The call expired more than {SignedCall.ProofHours} hours ago, so the replicas no longer know whether it has run. If it is new, check the signer's clock."
            );
        if (found is not null && context.Timestamp < signed.ExpiresAt)
            throw new OperationRejectedException(
                "The call's id was spent before a recovery set the time back. Read whether the first call has run."
            );
        outcome = SignedOutcome.Expired;
        return context.Timestamp >= signed.ExpiresAt;
    }

    /// <exception cref="OperationRejectedException">The call may not begin now, or not through this relay.</exception>
    public void RequireRunnable()
    {
        if (signed.Claims.Relay != $"{context.Client}")
            throw new OperationRejectedException(
                $"The call was signed for another relay than {context.Client}, and has not run so far. Ask again when it has expired."
            );
        if (signed.ExpiresAt > context.Timestamp.Plus(TimeSpan.FromSeconds(SignedCall.MaxLifetimeSeconds)))
            throw new OperationRejectedException(
                $"The call expires in more than {SignedCall.MaxLifetimeSeconds} s. Check the signer's clock."
            );
        if (!signed.Claims.IsRead)
            _room = _ids.RequireRoomOfSigner(signed.Signer);
    }

    public void Spend(ReadOnlyMemory<byte> outcome)
    {
        if (!signed.Claims.IsRead)
            _ids.Add(Key, new(context.Timestamp.Plus(Retention), Digest, outcome, _room));
    }
}
