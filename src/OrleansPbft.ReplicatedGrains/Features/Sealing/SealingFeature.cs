namespace OrleansPbft.ReplicatedGrains;

/// <summary>Stores the sealing key that each domain has published last. Any client may read it.</summary>
internal sealed class SealingFeature : CheckedFeature
{
    public override byte[]? TryAnswer(BuiltInCall call) =>
        call.Name switch
        {
            nameof(GrainCall.GetSealingKey) => ServiceJson.Encode(Find(call.Transaction, call.Required<string>(0))),
            nameof(GrainCall.SetSealingKey) when call.MayWrite => Set(call.Transaction, call.Required<PublishedKey>(0)),
            _ => null,
        };

    /// <remarks>The authority may have another key by now. Senders notice that, and it then publishes again.</remarks>
    public override string? CheckImported(StoredStateCheck check, RowKind kind, string key) =>
        kind.Prefix == GrainRows.SealingKeys
        && (
            Find(check.Transaction, key[kind.Prefix.Length..]) is not [var published]
            || key != kind.Prefix + published.Domain
            || published.Verify() is null
        )
            ? "it is not a signed sealing key of that domain. Delete the line, and publish the key again."
            : null;

    private static PublishedKey[] Find(GrainTransaction transaction, string domain) =>
        !transaction.Format.HasSealing ? throw new OperationRejectedException(SealedArguments.NeedsVersion)
        : Domain.IsName(domain) && transaction.State.FindBytes(GrainRows.SealingKeys + domain) is { } row
            ? [GrainImport.Read<PublishedKey>(row)]
        : [];

    private static byte[] Set(GrainTransaction transaction, PublishedKey published)
    {
        var domain = FailureText.Shorten(published.Domain, 100);
        var version = Find(transaction, published.Domain) is [var before] ? before.Version : 0;
        if (
            transaction is not { Caller: { } caller, User: null }
            || !transaction.RoleAuthority.MayActFor(published.Domain, caller)
        )
            throw new UnauthorizedAccessException(
                $"Only the authority of the domain {domain} may publish its sealing key. Check the domain, and use the authority's key."
            );
        GrainMeter.Charge(GrainPrices.StepsPerSignature + GrainPrices.StepsPerPublicKey);
        if (
            published.Verify() is not var (_, authority)
            || !SealedArguments.IsKeyOf(transaction.Caller, authority, transaction.Members)
        )
            throw new OperationRejectedException("The sealing key is malformed, or the caller has not signed it.");
        if (published.Version != version + 1)
            throw new OperationRejectedException(
                $"{domain} has published sealing key number {version}, so the next is not number {published.Version}. Try again."
            );
        using var row = MessagePackBuffer.Rent();
        StoredForm.FromJson(ServiceJson.Encode(published), row);
        transaction.State.PutBytes(GrainRows.SealingKeys + domain, row.Bytes.WrittenSpan);
        // A thief could otherwise keep a stolen key in use by filling the state.
        transaction.Ordered.IsExemptFromQuota = version > 0;
        return ServiceJson.Encode(true);
    }
}
