namespace OrleansPbft.ReplicatedGrains;

/// <summary>Checks each sealed value that enters the grains. They cannot make one, so a stored value needs no check.</summary>
internal static class SealedArguments
{
    public const string NeedsVersion =
        "Sealed values need FormatVersion 3. See 'pbft docs upgrades' for how the members raise it.";

    /// <exception cref="CodecException">The caller has not sealed the value for this grain.</exception>
    public static void Check(GrainTransaction transaction, GrainPath grain, SealedEnvelope value)
    {
        if (!transaction.Format.HasSealing)
            throw new CodecException($"is sealed. {NeedsVersion}");
        GrainMeter.Charge(GrainPrices.StepsPerToken);
        if (!IsKeyOf(transaction.Caller, value.Signer, transaction.Members))
            throw new CodecException(
                "was sealed by another key than the caller's. Only its sender can send a sealed value."
            );
        if (!value.HasValidSignature())
            throw new CodecException("is a damaged sealed value, whose signature is invalid. Seal it again.");
        if (value.Sender != transaction.CallerInfo?.Name)
            throw new CodecException(
                $"was not sealed under the caller's name, which is {transaction.CallerInfo?.Name ?? "none"}. Seal it with the client that calls."
            );
        if (value.Grain != $"{grain}")
            throw new CodecException(
                $"was sealed for another grain than {grain}. Seal it for the grain that you call."
            );
    }

    public static bool IsKeyOf(ClientId? client, PublicKey key, MemberKeys members)
    {
        if (key.ClientId == client)
            return true;
        if (!members.Keys.IsEmpty || client is not { } caller)
            return false;
        using var standIn = CreateStandIn(caller);
        return key == standIn.PublicKey;
    }

    /// <summary>The clients of a tester have ids, but no keys.</summary>
    public static KeyPair CreateStandIn(ClientId client) =>
        KeyPair.FromSecret(SHA256.HashData(Encoding.ASCII.GetBytes($"{client}")));
}
