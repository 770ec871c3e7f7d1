namespace OrleansPbft.Services;

/// <summary>
/// A checkpoint with its certificate, in the form that files use. Verifying it requires the configuration of its epoch.
/// </summary>
/// <param name="Signatures">
/// The signatures of a quorum's CHECKPOINT messages, by member name. Empty for the initial state of an epoch.
/// </param>
internal sealed record CertifiedState(long Sequence, byte[] Header, Dictionary<string, byte[]> Signatures)
{
    /// <summary>Takes the signatures from a replica's certificate.</summary>
    /// <param name="votingKey">
    /// The key with which the replica signs its protocol messages. A replica keeps its own CHECKPOINT unsigned, so that
    /// signature is created here.
    /// </param>
    public static CertifiedState Of(
        ClusterConfiguration configuration,
        CheckpointCertificate certificate,
        StateHeader header,
        KeyPair votingKey
    ) => Of(configuration.Membership, NamesOf(configuration), certificate, header, votingKey);

    /// <inheritdoc cref="Of(ClusterConfiguration, CheckpointCertificate, StateHeader, KeyPair)"/>
    /// <param name="names">The names of the replicas, in the order of their ids.</param>
    public static CertifiedState Of(
        Membership membership,
        string[] names,
        CheckpointCertificate certificate,
        StateHeader header,
        KeyPair votingKey
    ) =>
        new(
            certificate.Sequence.Value,
            header.Encode(),
            certificate.Checkpoints.ToDictionary(
                vote => names[vote.Sender.Index],
                vote =>
                    vote.Envelope.IsEmpty
                        ? SigningInput.Checkpoint(membership.Id, vote.Sender, certificate.Id).Sign(votingKey)
                        : vote.Envelope[^EnvelopeEncoding.SignatureBytes..].ToArray()
            )
        );

    /// <summary>Decodes the claimed checkpoint and state header, without verifying the signatures.</summary>
    /// <exception cref="InvalidDataException">The header is malformed.</exception>
    /// <param name="settings">The <see cref="ReplicatedState.Configuration"/>, which only a local cluster has.</param>
    public (CheckpointId Id, StateHeader Header) Read(Digest settings = default) =>
        Sequence is > 0 and <= WireLimits.MaxNumber && StateHeader.TryRead(Header, out var header)
            ? (new(new(Sequence), header.ComputeDigest(settings, new(Sequence))), header)
            : throw new InvalidDataException("The header of the state is malformed.");

    /// <summary>Checks that a quorum of an epoch's members has signed this state.</summary>
    /// <exception cref="InvalidDataException">A signature is invalid, or the signers are fewer than a quorum.</exception>
    public void Verify(ClusterConfiguration configuration) =>
        Verify(configuration.Membership, NamesOf(configuration), Read().Id);

    /// <inheritdoc cref="Verify(ClusterConfiguration)"/>
    /// <param name="names">The names of the replicas, in the order of their ids.</param>
    /// <param name="id">The checkpoint that <see cref="Read"/> returns.</param>
    public void Verify(Membership membership, string[] names, CheckpointId id)
    {
        var quorum = membership.Cluster.Quorum;
        var voters = membership.Cluster.All.ToDictionary(
            replica => names[replica.Index],
            replica => (Id: replica, VotingKey: membership.Replicas[replica.Index])
        );
        foreach (var (name, signature) in Signatures)
        {
            if (
                !voters.TryGetValue(name, out var signer)
                || !SigningInput.Checkpoint(membership.Id, signer.Id, id).IsSignedBy(signer.VotingKey, signature)
            )
                throw new InvalidDataException(
                    $"A signature of the checkpoint {id.Sequence} is not that of a member of epoch {membership.Epoch}."
                );
        }

        if (Signatures.Count < quorum)
            throw new InvalidDataException(
                $"{Signatures.Count} members of epoch {membership.Epoch} have signed the checkpoint {id.Sequence}, and {quorum} must."
            );
    }

    private static string[] NamesOf(ClusterConfiguration configuration) =>
        [.. configuration.Members.Select(static member => member.Name)];
}

/// <summary>Proves how an epoch ended: with which state, and which configuration follows.</summary>
/// <param name="Changes">The changes that turn this epoch's configuration into the next configuration.</param>
/// <param name="State">The epoch's last checkpoint, whose header has the digest of the next configuration.</param>
internal sealed record EpochCertificate(ConfigurationChanges Changes, CertifiedState State)
{
    /// <summary>Parses a response from <see cref="ClusterFile.EpochsPath"/>. Returns an empty array for malformed JSON.</summary>
    public static EpochCertificate[] DecodePage(ReadOnlySpan<byte> json)
    {
        try
        {
            return JsonSerializer.Deserialize(json, EpochJson.Default.EpochCertificateArray) ?? [];
        }
        catch (JsonException)
        {
            return []; // the sender is not trusted
        }
    }

    public static byte[] EncodePage(EpochCertificate[] page) =>
        JsonSerializer.SerializeToUtf8Bytes(page, EpochJson.Default.EpochCertificateArray);

    /// <summary>Returns the configurations that certificates lead to, up to the first invalid one.</summary>
    public static ClusterConfiguration[] Verify(ClusterConfiguration current, EpochCertificate[] page)
    {
        List<ClusterConfiguration> proven = [];
        try
        {
            foreach (var certificate in page.TakeWhile(static item => item is not null))
                proven.Add(current = certificate.Verify(current));
        }
        catch (InvalidDataException)
        {
            // An invalid certificate is treated like a missing certificate. The epochs before it are still proven.
        }

        return [.. proven];
    }

    /// <summary>Verifies the certificate, and returns the next epoch's configuration.</summary>
    /// <exception cref="InvalidDataException">The certificate does not end the epoch of <paramref name="current"/>.</exception>
    public ClusterConfiguration Verify(ClusterConfiguration current)
    {
        // A quorum includes a correct replica, which signs only a state that it has reached by execution. So the next
        // configuration in that state has passed the checks and approvals that a configuration change needs, and f
        // faulty members cannot forge an epoch.
        State.Verify(current);
        var next = current.Next(Changes);
        // The signatures cover only the resulting configuration, and not the list of changes. So changes without an
        // effect are rejected, or anybody could pad a valid certificate to any size.
        return current.FindRedundant(Changes) is null && ReadNextDigest() == next.Digest
            ? next
            : throw new InvalidDataException($"The members of epoch {current.Epoch} have not signed these changes.");
    }

    /// <summary>Returns true if the epoch had ended before the sequence number or the time of a ledger's entry.</summary>
    public bool EndsBefore(SequenceNumber sequence, Instant time) =>
        sequence.Value > State.Sequence || time.Microseconds > State.Read().Header.Timestamp.Microseconds;

    /// <summary>Reads the claimed digest of the next configuration, unverified; zero if there is none.</summary>
    /// <exception cref="InvalidDataException">The header is malformed.</exception>
    public Digest ReadNextDigest() =>
        State.Read().Header.Tables[^1]
            is { Name: IConfigurationService.TableName, Header: { Length: Digest.Bytes } named }
            ? new(named.AsSpan())
            : Digest.Zero;
}
