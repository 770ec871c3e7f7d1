namespace OrleansPbft.ReplicatedGrains;

/// <summary>Allows a signed write at most one <see cref="SignedOutcome"/>, even if resent.</summary>
/// <remarks>
/// Only the status Done is final, because a relay can provoke a rejection. A call without an agreed outcome spends no
/// id. Otherwise replicas would have to verify its signature after ordering, and in each replay.
/// </remarks>
internal sealed class SignedCallGuard(RunningCall call, SignedCall signed) : CallIdGuard(call, signed.Call)
{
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
            new ClientDirectory(Call.State, settings.RoleAuthority).FindRelayRefusal(Context.Client, signed.Signer) is
            { } refusal
        )
            throw new OperationRejectedException(refusal);
        signed.RequireSignature();
    }

    /// <summary>Gets the outcome of a token that has run or expired. No code of the application runs.</summary>
    /// <exception cref="OperationRejectedException">An eviction could falsify the answer.</exception>
    public bool TryGetOutcome(out ReadOnlyMemory<byte> outcome)
    {
        var found = signed.Claims.IsRead ? null : Ids.Find(Key);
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

        if (Context.Timestamp >= EndOfProof)
            throw new OperationRejectedException(
                $"The call expired more than {SignedCall.ProofHours} hours ago, so the replicas no longer know whether it has run. If it is new, check the signer's clock."
            );
        if (found is not null && Context.Timestamp < signed.ExpiresAt)
            throw new OperationRejectedException(
                "The call's id was spent before a recovery set the time back. Read whether the first call has run."
            );
        outcome = SignedOutcome.Expired;
        return Context.Timestamp >= signed.ExpiresAt;
    }

    /// <exception cref="OperationRejectedException">The call may not begin now, or not through this relay.</exception>
    public void RequireRunnable()
    {
        if (signed.Claims.Relay != $"{Context.Client}")
            throw new OperationRejectedException(
                $"The call was signed for another relay than {Context.Client}, so this relay cannot have it run. Ask again when it has expired."
            );
        if (signed.ExpiresAt > Context.Timestamp.Plus(TimeSpan.FromSeconds(SignedCall.MaxLifetimeSeconds)))
            throw new OperationRejectedException(
                $"The call expires in more than {SignedCall.MaxLifetimeSeconds} s. Check the signer's clock."
            );
        if (signed.Claims.IsRead)
            return;
        Ids.RequireUnused(signed.Signer, Request, isSigned: false);
        Reserved = (
            Key,
            new(Context.Timestamp.Plus(Retention), Digest, default, Ids.RequireRoomOfSigner(signed.Signer))
        );
    }

    public override OperationResult? Begin(GrainTransaction transaction)
    {
        if (signed.Claims.IsRead && !Call.Runner.IsReadOnly(Request))
            throw new OperationRejectedException("The call was signed as a read, but names no [ReadOnly] method.");
        if (!signed.Claims.IsRead && Request.Grain.Length == 0)
            throw new OperationRejectedException("A built-in call must be signed as a read.");
        transaction.Relay = Context.Client;
        return null;
    }

    public override OperationResult OnReturned(ReadOnlyMemory<byte> value) => Spend(SignedOutcome.Returned(value.Span));

    /// <remarks>A read changes nothing whenever it runs, so its failure is final without a row.</remarks>
    public override OperationResult OnFailed(ReadOnlyMemory<byte> reason, bool isPassing) =>
        signed.Claims.IsRead ? Settle(reason) : base.OnFailed(reason, isPassing);

    protected override OperationResult Settle(ReadOnlyMemory<byte> reason) =>
        Spend(SignedOutcome.Failed(reason.Span, MaxStoredBytes));

    private OperationResult Spend(ReadOnlyMemory<byte> outcome)
    {
        var result = Call.Runner.Done(outcome, SignedOutcome.RepetitionBytes);
        if (Reserved is var (key, row))
            Ids.Add(key, row with { Result = outcome });
        return result;
    }
}
