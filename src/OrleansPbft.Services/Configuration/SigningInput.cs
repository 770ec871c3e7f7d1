namespace OrleansPbft.Services;

/// <summary>
/// The hash of a statement that a member signs, mostly about the configuration. Each kind of statement has its own tag,
/// so a signature of one kind is never valid for another kind.
/// </summary>
internal readonly struct SigningInput
{
    private readonly Digest _hash;

    private SigningInput(Digest hash) => _hash = hash;

    /// <summary>The statement with which an administrator approves the founding document.</summary>
    public static SigningInput Founding(ClusterConfiguration founding) => Of("found", founding.Digest.ToHex());

    /// <summary>
    /// The statement that a new key signs to prove that it belongs to a member, or to the holder in a
    /// <see cref="ClientClaim"/>. Without this proof, a member could register another's public key as its own.
    /// </summary>
    public static SigningInput Possession(string holder) => Of("possess", holder);

    /// <summary>The statement of a <see cref="KeyConsent"/>.</summary>
    public static SigningInput Consent(string name) => Of("consent", name);

    /// <summary>An authority publishes its domain's sealing key. No cluster is named, so that it outlasts a recovery.</summary>
    public static SigningInput SealingKey(string domain, long version, PublicKey key) =>
        Of("sealing key", domain, Text(version), key.ToString());

    /// <summary>A client has sealed the envelope with this digest.</summary>
    public static SigningInput Seal(Digest envelope) => Of("seal", envelope.ToHex());

    /// <summary>A party of a circle has drafted the charter with this fingerprint.</summary>
    public static SigningInput Charter(Digest charter) => Of("charter", charter.ToHex());

    /// <summary>A participant of a circle lets one client carry a message to the cluster.</summary>
    public static SigningInput Circle(string kind, Digest charter, ClientId carrier, Digest message) =>
        Of("circle", kind, charter.ToHex(), $"{carrier}", message.ToHex());

    /// <summary>
    /// The statement with which an administrator proposes and approves changes. It is valid only until the
    /// configuration changes.
    /// </summary>
    public static SigningInput Proposal(ClusterConfiguration current, string id, ConfigurationChanges changes) =>
        Of("propose", current.Digest.ToHex(), id, changes.Digest.ToHex());

    /// <summary>
    /// The statement with which an administrator approves or withdraws a proposal. A cluster never reuses a proposal's
    /// id, so the signature cannot be replayed for another proposal.
    /// </summary>
    public static SigningInput Response(
        ClusterId cluster,
        ProposalResponse response,
        string id,
        ConfigurationChanges changes
    ) => Of(response.ToString(), cluster.ToString(), id, changes.Digest.ToHex());

    /// <summary>
    /// The statement that a silo is ready to run a proposed configuration. It covers the current configuration and the
    /// time at which the cluster began to collect these statements, so an old statement cannot be replayed. The silo
    /// signs with the identity key that it has in the proposed configuration.
    /// </summary>
    public static SigningInput Ready(ClusterConfiguration current, ConfigurationProposal proposal) =>
        Of("Ready", current.Digest.ToHex(), proposal.Id, proposal.Changes.Digest.ToHex(), Text(proposal.Round ?? 0));

    /// <summary>
    /// The statement with which an administrator names the next voting key. The statement is valid only in the current
    /// configuration, for a short period from <paramref name="time"/>.
    /// </summary>
    public static SigningInput Renewal(ClusterConfiguration current, string key, long time) =>
        Of("renew", current.Digest.ToHex(), key, Text(time));

    /// <summary>
    /// The statement with which a silo of a new cluster declares which build of the replicated code it runs. The silo
    /// signs with its identity key. The number of earlier declarations prevents replays.
    /// </summary>
    public static SigningInput Program(ClusterId cluster, ConfigurationChanges program, long earlier) =>
        Of("run", cluster.ToString(), program.Digest.ToHex(), Text(earlier));

    /// <summary>
    /// The statement with which a member vouches for an external system's answer. A replicated grain cannot call such a
    /// system itself, so it stores a request that is carried out for it. The member signs with the key that also signs
    /// its replica's protocol messages.
    /// </summary>
    public static SigningInput OutboxAnswer(Guid request, ReadOnlySpan<byte> answer) =>
        Of("answer", request.ToString(), Digest.Of(answer).ToHex());

    /// <summary>The statement with which a member retries or discards failed work of grains. It signs with its voting key.</summary>
    public static SigningInput WorkDecision(string cluster, ClientId submitter, ReadOnlySpan<byte> decision) =>
        Of("decide", cluster, submitter.ToString(), Digest.Of(decision).ToHex());

    /// <summary>Reconstructs the hash that a replica signs in its CHECKPOINT message.</summary>
    public static SigningInput Checkpoint(ClusterId epoch, ReplicaId signer, CheckpointId id)
    {
        var checkpoint = new Checkpoint(id.Sequence, id.Digest, signer);
        var signed = new byte[EnvelopeEncoding.HeaderBytes(checkpoint.Kind) + checkpoint.BodyBytes];
        var writer = new WireWriter(signed);
        EnvelopeEncoding.WriteHeader(ref writer, checkpoint.Kind, epoch, signer, checkpoint.BodyBytes);
        checkpoint.WriteBody(ref writer);
        return new(SigningHash.OfEnvelope(signed));
    }

    /// <summary>Returns the signature: r ‖ s, 64 bytes.</summary>
    public byte[] Sign(ISigner key)
    {
        var signature = new byte[EnvelopeEncoding.SignatureBytes];
        key.Sign(_hash, signature);
        return signature;
    }

    public bool IsSignedBy(PublicKey key, byte[]? signature)
    {
        Span<byte> hash = stackalloc byte[Digest.Bytes];
        _hash.CopyTo(hash);
        using var verifier = key.TryImport();
        return verifier is not null && EcdsaSignature.Verify(verifier, hash, signature);
    }

    /// <summary>Like <see cref="IsSignedBy(PublicKey, byte[])"/>, for a key that signs often. Importing it takes longer than verifying.</summary>
    public bool IsSignedBy(PublicKey key, byte[] signature, SignatureVerifier verifier) =>
        signature.Length == EnvelopeEncoding.SignatureBytes
        && verifier.Verify(_hash, key, signature) == RejectReason.None;

    private static string Text(long number) => number.ToString(CultureInfo.InvariantCulture);

    // Words must be printable text, or a TLS 1.2 handshake could sign a statement with an identity key
    // (docs/internals/hosts.md#the-links-of-a-federation).
    private static SigningInput Of(params string[] words) =>
        new(Digest.Of(Encoding.UTF8.GetBytes($"OrleansPbft/1 statement\0{string.Join('\0', words)}")));
}
