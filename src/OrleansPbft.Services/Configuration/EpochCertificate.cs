using System.Text.Json;
using OrleansPbft.Core;

namespace OrleansPbft.Services;

/// <summary>A checkpoint certificate as stored in files. The epoch's configuration verifies it.</summary>
/// <param name="Signatures">
/// The signatures of q members' CHECKPOINTs, by their names. None for the start of an epoch.
/// </param>
internal sealed record CertifiedState(long Sequence, byte[] Header, Dictionary<string, byte[]> Signatures)
{
    /// <summary>Takes the signatures from a replica's certificate.</summary>
    /// <param name="votingKey">Its key. A replica signs its own CHECKPOINT only when it sends it.</param>
    public static CertifiedState Of(
        ClusterConfiguration configuration,
        CheckpointCertificate certificate,
        StateHeader header,
        KeyPair votingKey
    ) =>
        new(
            certificate.Sequence.Value,
            header.Encode(),
            certificate.Checkpoints.ToDictionary(
                one => configuration.Members[one.Sender.Index].Name,
                one =>
                    one.Envelope.IsEmpty
                        ? SigningInput
                            .Checkpoint(configuration.Membership.Id, one.Sender, certificate.Id)
                            .Sign(votingKey)
                        : one.Envelope[^EnvelopeEncoding.SignatureBytes..].ToArray()
            )
        );

    /// <summary>Reads which state it claims to be. Nothing is verified.</summary>
    /// <exception cref="InvalidDataException">The header is malformed.</exception>
    public (CheckpointId Id, StateHeader Header) Read() =>
        Sequence is > 0 and <= WireLimits.MaxNumber && StateHeader.TryRead(Header, out var header)
            ? (new(new(Sequence), header.ComputeDigest(Digest.Zero, new(Sequence))), header)
            : throw new InvalidDataException("The header of the state is malformed.");

    /// <summary>Checks that a quorum of an epoch's members has signed this state.</summary>
    /// <exception cref="InvalidDataException">It has not.</exception>
    public void Verify(ClusterConfiguration configuration)
    {
        var (id, quorum) = (Read().Id, configuration.Membership.Cluster.Quorum);
        foreach (var (name, signature) in Signatures)
        {
            if (
                configuration.ReplicaOf(name) is not { } signer
                || !SigningInput
                    .Checkpoint(configuration.Membership.Id, signer, id)
                    .IsSignedBy(configuration.Members[signer.Index].VotingKey, signature)
            )
                throw new InvalidDataException(
                    $"A signature of the checkpoint {id.Sequence} is not that of a member of epoch {configuration.Epoch}."
                );
        }

        if (Signatures.Count < quorum)
            throw new InvalidDataException(
                $"{Signatures.Count} members of epoch {configuration.Epoch} have signed the checkpoint {id.Sequence}, and {quorum} must."
            );
    }
}

/// <summary>Proves how an epoch ended: with which state, and which configuration follows.</summary>
/// <param name="Changes">What makes the next configuration of this epoch's.</param>
/// <param name="State">The epoch's last checkpoint, whose header has the digest of the next configuration.</param>
internal sealed record EpochCertificate(ConfigurationChanges Changes, CertifiedState State)
{
    /// <summary>Reads the JSON of <see cref="ClusterFile.EpochsPath"/>. Anything else has no certificates.</summary>
    public static EpochCertificate[] DecodePage(ReadOnlySpan<byte> json)
    {
        try
        {
            return JsonSerializer.Deserialize(json, EpochJson.Default.EpochCertificateArray) ?? [];
        }
        catch (JsonException)
        {
            return []; // anybody may have sent it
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
            foreach (var certificate in page.TakeWhile(static one => one is not null))
                proven.Add(current = certificate.Verify(current));
        }
        catch (InvalidDataException)
        {
            // A faulty replica's certificate is as good as none.
        }

        return [.. proven];
    }

    /// <summary>Verifies it, and returns the next configuration.</summary>
    /// <exception cref="InvalidDataException">It does not end the epoch of <paramref name="current"/>.</exception>
    public ClusterConfiguration Verify(ClusterConfiguration current)
    {
        State.Verify(current);
        var next = current.Next(Changes);
        // Only the result of the changes is signed. Without the first check anybody could pad them to any size.
        return current.FindRedundant(Changes) is null && ReadNextDigest() == next.Digest
            ? next
            : throw new InvalidDataException($"The members of epoch {current.Epoch} have not signed these changes.");
    }

    /// <summary>Reads the claimed digest of the next configuration, unverified; zero if there is none.</summary>
    /// <exception cref="InvalidDataException">The header is malformed.</exception>
    public Digest ReadNextDigest() =>
        State.Read().Header.Tables[^1]
            is { Name: IConfigurationService.TableName, Header: { Length: Digest.Bytes } named }
            ? new(named.AsSpan())
            : Digest.Zero;
}
