namespace OrleansPbft.Client;

/// <summary>Seals values with one client's key, for the published keys that it has verified. Thread-safe.</summary>
/// <param name="lifetime">How long a published key and the sender's name are used before they are read again.</param>
internal sealed class Sealer(ISigner signer, TimeSpan? lifetime = null)
{
    private readonly TimeSpan _lifetime = lifetime ?? TimeSpan.FromMinutes(1);
    private readonly ConcurrentDictionary<string, KnownKey> _keys = new(StringComparer.Ordinal);
    private readonly ConditionalWeakTable<IPbftClient, KnownName> _names = []; // one key can call for many users

    private ISigner Signer => signer;

    /// <param name="grain">The grain's type, a slash and its key in canonical form.</param>
    /// <param name="id">Null for a random <see cref="SealedEnvelope.Fingerprint"/>.</param>
    /// <exception cref="PbftSealingException">A reader has no key that its authority has signed.</exception>
    public static async Task<SealedEnvelope> SealAsync(
        IPbftClient client,
        ReadOnlyMemory<byte> json,
        string grain,
        IEnumerable<string> readers,
        string? id,
        CancellationToken cancellationToken
    )
    {
        var sealer = client.Signer.Sealer;
        string[] domains = [.. readers.Distinct().Order(StringComparer.Ordinal)];
        if (domains.Length is 0 or > SealedEnvelope.MaxReaders)
            throw new PbftSealingException($"Name 1 to {SealedEnvelope.MaxReaders} domains as readers.");
        List<(string, HpkePublicKey)> keys = [];
        foreach (var domain in domains)
            keys.Add((domain, await GetKeyAsync(client, domain, cancellationToken)));
        var sender = await sealer.GetNameAsync(client, cancellationToken);
        var fingerprint = id is null
            ? RandomNumberGenerator.GetBytes(SealedEnvelope.FingerprintBytes)
            : sealer.FingerprintOf([id, sender, grain, .. domains], json.Span);
        return SealedEnvelope.Seal(json.Span, sealer.Signer, sender, grain, keys, fingerprint);
    }

    /// <summary>Gets a domain's published key, if the client's cluster file names its signer as that domain's authority.</summary>
    /// <inheritdoc cref="SealAsync" path="/exception"/>
    public static async Task<HpkePublicKey> GetKeyAsync(
        IPbftClient client,
        string domain,
        CancellationToken cancellationToken
    )
    {
        var (sealer, time) = (client.Signer.Sealer, client.Signer.Time);
        if (
            !sealer._keys.TryGetValue(domain, out var known)
            || time.GetElapsedTime(known.ReadAt) >= sealer._lifetime
            || !IsAuthority(client, domain, known.Authority)
        )
        {
            var (readAt, seen) = (time.GetTimestamp(), known?.Version ?? 0);
            var published = await FindAsync(client, domain, cancellationToken)
                ?? throw new PbftSealingException(
                    $"The domain {domain} is unknown, or has published no sealing key. Check its name, or let its authority run 'pbft keys sealing'."
                );
            if (published.Domain != domain || published.Verify() is not var (key, authority))
                throw new PbftSealingException(
                    $"The sealing key of {domain} has no valid signature, so the replicas lie. Nothing was sealed. Tell the members."
                );
            if (!IsAuthority(client, domain, authority.ClientId))
                throw new PbftSealingException(
                    $"The sealing key of {domain} is signed by {authority.Fingerprint}, which your cluster file does not name as its authority. "
                        + "Nothing was sealed. If that domain has replaced its authority's key, it must run 'pbft keys sealing' again."
                );
            if (published.Version < seen && known!.Authority == authority.ClientId)
                throw new PbftSealingException(
                    $"The replicas offer sealing key number {published.Version} of {domain}, which number {seen} has replaced. Nothing was sealed. Tell the members."
                );
            var read = new KnownKey(
                known?.Key.Key == key ? known.Key : new(key),
                published.Version,
                authority.ClientId,
                readAt
            );
            known = sealer._keys.AddOrUpdate(domain, read, (_, other) => other.ReadAt > readAt ? other : read);
        }

        return known.Key;
    }

    /// <summary>Publishes a key file's newest key, unless this authority has done so.</summary>
    /// <exception cref="PbftSealingException">The file lacks the published key, which is not declared lost.</exception>
    public static async Task<PublishedKey> PublishAsync(
        IPbftClient authority,
        string domain,
        SealingKey key,
        bool replacesLostKey,
        CancellationToken cancellationToken
    )
    {
        var sealer = authority.Signer.Sealer;
        if (key.Find(sealer.Signer.PublicKey.ClientId) is not null)
            throw new PbftSealingException(
                "This is the authority's own key, which no reader may get. Name a new file."
            );
        var before = await FindAsync(authority, domain, cancellationToken);
        if (before?.Verify() is var (old, signer))
        {
            if (key.Find(old.ClientId) is null && !replacesLostKey)
                throw new PbftSealingException(
                    $"{domain} has published the sealing key {old.Fingerprint}, which this file lacks, so it cannot open the existing values. "
                        + "Use the file with that key. If it is lost, add --replace-lost (in a program, replacesLostKey)."
                );
            if (old == key.PublicKey && signer == sealer.Signer.PublicKey)
                return before;
        }

        var published = PublishedKey.Create(domain, (before?.Version ?? 0) + 1, key.PublicKey, sealer.Signer);
        await new GrainClient(authority).AskAsync(
            GrainCall.SetSealingKey(published),
            isReadOnly: false,
            cancellationToken
        );
        return published;
    }

    public static async Task<PublishedKey?> FindAsync(
        IPbftClient client,
        string domain,
        CancellationToken cancellationToken
    ) =>
        Domain.IsName(domain)
            ? (
                await new GrainClient(client).ReadAsync<PublishedKey[]>(
                    GrainCall.GetSealingKey(domain),
                    cancellationToken
                )
            ).FirstOrDefault()
            : throw new PbftSealingException(
                $"'{ErrorText.Abridge(domain)}' is not a domain, which has {Domain.NameRule}."
            );

    /// <remarks>A local cluster has no cluster file, and one owner of all its replicas.</remarks>
    private static bool IsAuthority(IPbftClient client, string domain, ClientId key) =>
        client.Signer.TrustedCluster?.Configuration?.RoleAuthority is not { } authorities
        || authorities.MayActFor(domain, key);

    private async Task<string?> GetNameAsync(IPbftClient client, CancellationToken cancellationToken)
    {
        var time = client.Signer.Time;
        if (_names.TryGetValue(client, out var known) && time.GetElapsedTime(known.ReadAt) < _lifetime)
            return known.Name;
        var name = (await new GrainClient(client).ReadAsync<ClientInfo?>(GrainCall.WhoAmI, cancellationToken))?.Name;
        if (name is not null) // a key without a name may be about to get one
            _names.AddOrUpdate(client, new(name, time.GetTimestamp()));
        return name;
    }

    /// <summary>Only the sender can compute this, so nobody else can test a guess of the value against it.</summary>
    private byte[] FingerprintOf(string?[] context, ReadOnlySpan<byte> json)
    {
        var key =
            signer as KeyPair
            ?? throw new PbftSealingException(
                "A signing client cannot seal with an id. Repeat a call with the same sealed value."
            );
        var secret = HKDF.DeriveKey(
            HashAlgorithmName.SHA256,
            key.Secret.ToArray(),
            Digest.Bytes,
            info: Encoding.ASCII.GetBytes("OrleansPbft/1 fingerprint")
        );
        return HMACSHA256.HashData(secret, (byte[])[.. ServiceJson.Encode(context), .. json])[
            ..SealedEnvelope.FingerprintBytes
        ];
    }

    private sealed record KnownKey(HpkePublicKey Key, long Version, ClientId Authority, long ReadAt);

    private sealed record KnownName(string Name, long ReadAt);
}
