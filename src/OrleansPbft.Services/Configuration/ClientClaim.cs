namespace OrleansPbft.Services;

/// <summary>
/// A configuration's statement that a key is that of a permanent client, or of a domain's authority. The key must prove
/// that with its signature. Otherwise an organisation could claim another's key, name it and erase its calls.
/// </summary>
/// <param name="Holder">The client's name, or the <see cref="AuthorityOf"/> a domain.</param>
internal readonly record struct ClientClaim(string Holder, ClientId Client)
{
    /// <summary>Limits the signatures that one proposal makes the replicas verify.</summary>
    public const int MaxInProposal = 64;

    /// <summary>No client has an @ in its name, so a client's proof never counts for a domain of the same name.</summary>
    public static string AuthorityOf(string domain) => $"authority@{domain}";

    public static IEnumerable<ClientClaim> In(ClusterConfiguration configuration) =>
        configuration
            .RoleAuthority.Domains.SelectMany(static domain =>
                domain.Keys.Select(key => new ClientClaim(AuthorityOf(domain.Name), key))
            )
            .Concat(configuration.Clients.Select(static client => new ClientClaim(client.Name, client.Key.ClientId)));

    public static SignedName Prove(string holder, ISigner key) =>
        new(holder, key.PublicKey, SigningInput.Possession(holder).Sign(key));

    /// <summary>Verifies at most one signature for each claim.</summary>
    /// <param name="proofs">Untrusted results of <see cref="Prove"/>, as text.</param>
    /// <exception cref="InvalidDataException">A claim has no valid proof.</exception>
    public static void RequireProofs(IEnumerable<ClientClaim> claims, IEnumerable<string>? proofs)
    {
        var byClaim = (proofs ?? [])
            .Select(SignedName.TryParse)
            .OfType<SignedName>()
            .ToLookup(static proof => new ClientClaim(proof.Name, proof.Key.ClientId));
        foreach (var claim in claims)
        {
            if (
                byClaim[claim].FirstOrDefault() is not { } proof
                || !SigningInput.Possession(claim.Holder).IsSignedBy(proof.Key, proof.Signature)
            )
                throw ConfigurationRules.Invalid(claim.DescribeMissingProof());
        }
    }

    private BuiltInError DescribeMissingProof() =>
        Domain.In(Holder) is { } domain
            ? new("authority-key-not-proven", domain, Client)
            : new("client-key-not-proven", Holder, Client);
}
