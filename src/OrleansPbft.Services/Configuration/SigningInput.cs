using System.Globalization;
using System.Security.Cryptography;
using System.Text;
using OrleansPbft.Core;
using OrleansPbft.Security;

namespace OrleansPbft.Services;

/// <summary>What a member signs, mostly about the configuration. Its first word says which kind it is.</summary>
internal readonly struct SigningInput
{
    private readonly Digest _hash;

    private SigningInput(Digest hash) => _hash = hash;

    /// <summary>By an administrator: we found this cluster.</summary>
    public static SigningInput Founding(ClusterConfiguration founding) => Of("found", founding.Digest.ToHex());

    /// <summary>By a new key: it belongs to this member. So nobody can claim another member's next key.</summary>
    public static SigningInput Possession(string member) => Of("possess", member);

    /// <summary>By an administrator, in one epoch: we propose and approve these changes.</summary>
    public static SigningInput Proposal(ClusterConfiguration current, string id, ConfigurationChanges changes) =>
        Of("propose", current.Digest.ToHex(), id, changes.Digest.ToHex());

    /// <summary>By an administrator: the answer to a proposal, whose id never comes again in this cluster.</summary>
    public static SigningInput Response(
        ClusterId cluster,
        ProposalResponse response,
        string id,
        ConfigurationChanges changes
    ) => Of(response.ToString(), cluster.ToString(), id, changes.Digest.ToHex());

    /// <summary>By the identity key of the proposed epoch: our silo is ready, in this round of this epoch.</summary>
    public static SigningInput Ready(ClusterConfiguration current, Proposal proposal) =>
        Of("Ready", current.Digest.ToHex(), proposal.Id, proposal.Changes.Digest.ToHex(), Text(proposal.Round ?? 0));

    /// <summary>By an administrator, in one epoch and at one agreed time: this is our next voting key.</summary>
    public static SigningInput Renewal(ClusterConfiguration current, string key, long time) =>
        Of("renew", current.Digest.ToHex(), key, Text(time));

    /// <summary>By an identity key, in a new cluster: our silo has this program. The count prevents replays.</summary>
    public static SigningInput Program(ClusterId cluster, ConfigurationChanges program, long earlier) =>
        Of("run", cluster.ToString(), program.Digest.ToHex(), Text(earlier));

    /// <summary>By a voting key: this is our answer to a request of the outbox.</summary>
    public static SigningInput OutboxAnswer(Guid request, ReadOnlySpan<byte> answer) =>
        Of("answer", request.ToString(), Digest.Of(answer).ToHex());

    /// <summary>What a replica signs with its CHECKPOINT.</summary>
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
    public byte[] Sign(KeyPair key)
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
        return signature is { Length: EnvelopeEncoding.SignatureBytes }
            && verifier?.VerifyHash(hash, signature, DSASignatureFormat.IeeeP1363FixedFieldConcatenation) == true;
    }

    private static string Text(long number) => number.ToString(CultureInfo.InvariantCulture);

    private static SigningInput Of(params string[] words) =>
        new(Digest.Of(Encoding.UTF8.GetBytes($"OrleansPbft/1 statement\0{string.Join('\0', words)}")));
}
