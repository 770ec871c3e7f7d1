using System.Collections.Immutable;
using System.Text;
using System.Text.Json;
using OrleansPbft.Core;

namespace OrleansPbft.Cryptography;

/// <summary>
/// The public history of a cluster: its founding document, and the certificate of each epoch that has ended. Every
/// instance is verified, so whoever trusts the founding document can trust the current configuration.
/// </summary>
/// <remarks>
/// That assumes that at most f voting keys of each past epoch are ever stolen (docs/reference/cluster-file.md).
/// </remarks>
internal sealed class ClusterFile
{
    /// <summary>Where a silo serves the certificates, from the epoch in the query parameter <c>from</c> on.</summary>
    public const string EpochsPath = "/v1/epochs";

    /// <summary>The most certificates in one answer.</summary>
    public const int PageSize = 16;

    private const int Version = 2;
    private const int MaxFileBytes = 256 << 20;

    private ClusterFile(
        ImmutableList<ClusterConfiguration> configurations,
        ImmutableSortedDictionary<string, byte[]> signatures,
        ImmutableList<EpochCertificate> certificates
    ) => (Configurations, Signatures, Certificates) = (configurations, signatures, certificates);

    /// <summary>The configuration of each epoch.</summary>
    public ImmutableList<ClusterConfiguration> Configurations { get; }

    /// <summary>The founders' signatures of the founding document, by their names.</summary>
    public ImmutableSortedDictionary<string, byte[]> Signatures { get; }

    /// <summary>The certificate of each epoch but the current one.</summary>
    public ImmutableList<EpochCertificate> Certificates { get; }

    public ClusterConfiguration Founding => Configurations[0];

    /// <summary>The newest configuration that this file knows.</summary>
    public ClusterConfiguration Current => Configurations[^1];

    public ClusterId Id => Founding.Membership.Id;

    /// <summary>The checkpoint at which the current epoch starts.</summary>
    public CheckpointId Start => Certificates.IsEmpty ? Founding.Recovered : Certificates[^1].State.Read().Id;

    /// <summary>The founders that have yet to sign.</summary>
    public string[] Unsigned => [.. Founding.Members.Select(static one => one.Name).Except(Signatures.Keys)];

    /// <summary>Makes the file of a new cluster, which nobody has signed yet.</summary>
    public static ClusterFile Of(ClusterConfiguration founding) =>
        founding.Epoch == 0
            ? new([founding], ImmutableSortedDictionary.Create<string, byte[]>(StringComparer.Ordinal), [])
            : throw new InvalidDataException("The founding document must have the epoch 0.");

    /// <summary>Adds a founder's signature.</summary>
    /// <exception cref="InvalidDataException">It is not that founder's signature of this document.</exception>
    public ClusterFile WithSignature(string founder, byte[] signature) =>
        Founding.Find(founder) is { } member && SigningInput.Founding(Founding).IsSignedBy(member.AdminKey, signature)
            ? new(Configurations, Signatures.SetItem(founder, signature), Certificates)
            : throw new InvalidDataException(
                "The founding document is not the one that its founders signed. Get it again."
            );

    /// <summary>Adds the certificate that ends the current epoch.</summary>
    /// <exception cref="InvalidDataException">It does not.</exception>
    public ClusterFile With(EpochCertificate certificate) =>
        new(Configurations.Add(certificate.Verify(Current)), Signatures, Certificates.Add(certificate));

    /// <summary>Adds the certificates that somebody has sent for the epochs from the current one on, up to the first false one.</summary>
    public ClusterFile WithProven(EpochCertificate[] page)
    {
        var proven = EpochCertificate.Verify(Current, page);
        return proven.Length == 0
            ? this
            : new(Configurations.AddRange(proven), Signatures, Certificates.AddRange(page[..proven.Length]));
    }

    /// <summary>The file as it was in an earlier epoch.</summary>
    public ClusterFile UpTo(long epoch) =>
        new(Configurations.GetRange(0, (int)epoch + 1), Signatures, Certificates.GetRange(0, (int)epoch));

    /// <summary>The certificates that one answer has for somebody who is in an epoch.</summary>
    public EpochCertificate[] PageFrom(long epoch) =>
        [.. Certificates.Skip((int)Math.Clamp(epoch, 0, Certificates.Count)).Take(PageSize)];

    /// <summary>Returns whichever file knows more.</summary>
    /// <exception cref="InvalidDataException">The two are not of one history.</exception>
    public ClusterFile Newest(ClusterFile other)
    {
        var (older, newer) = other.Certificates.Count > Certificates.Count ? (this, other) : (other, this);
        if (other.Id != Id)
            throw new InvalidDataException($"One file is of the cluster {Id}, and the other of {other.Id}.");
        return newer.Configurations[older.Certificates.Count].Digest == older.Current.Digest
            ? newer
            : throw new InvalidDataException(
                $"Two files of the cluster {Id} differ in epoch {older.Current.Epoch}. More than f keys of an earlier epoch have signed both."
            );
    }

    public ClusterFileContent ToContent() =>
        new(Version, Id.ToString(), ConfigurationChanges.Of(Founding.Settings), new(Signatures), [.. Certificates]);

    /// <summary>Writes the text of the file.</summary>
    public string ToJson() => EpochJson.Indent(ToContent(), EpochJson.Default.ClusterFileContent);

    /// <summary>Writes the file, and replaces what is there.</summary>
    /// <exception cref="IOException">It cannot be written.</exception>
    public void Save(string path) => FileSync.Replace(path, file => file.Write(Encoding.UTF8.GetBytes(ToJson())));

    /// <summary>Replaces an older copy, so that the next start need not follow again.</summary>
    /// <returns>Why it was not replaced, such as a read-only folder; null if the file is up to date.</returns>
    public string? TryUpdate(string path)
    {
        try
        {
            if (Load(path) is var saved && saved.Current.Epoch < Current.Epoch)
                saved.Newest(this).Save(path);
            return null;
        }
        catch (Exception failure) when (failure is IOException or UnauthorizedAccessException or InvalidDataException)
        {
            return failure.Message;
        }
    }

    /// <summary>Reads and verifies a file.</summary>
    /// <param name="path">The file.</param>
    /// <param name="allowsUnsigned">True to accept a founding document that not all founders have signed.</param>
    /// <exception cref="InvalidDataException">The file is not valid. The message names it and says why.</exception>
    /// <exception cref="IOException">The file cannot be read.</exception>
    public static ClusterFile Load(string path, bool allowsUnsigned = false)
    {
        if (new FileInfo(path) is { Exists: true, Length: > MaxFileBytes })
            throw new InvalidDataException($"The file {path} is too long to be a cluster file.");
        try
        {
            return Parse(File.ReadAllText(path), allowsUnsigned);
        }
        catch (InvalidDataException wrong)
        {
            throw new InvalidDataException($"{path}: {wrong.Message}", wrong);
        }
    }

    /// <summary>Reads and verifies the text that <see cref="ToJson"/> writes.</summary>
    /// <exception cref="InvalidDataException">It is not valid. The message says why.</exception>
    public static ClusterFile Parse(string json, bool allowsUnsigned = false)
    {
        try
        {
            // First, because other versions have other members.
            if (
                JsonElement.Parse(json) is { ValueKind: JsonValueKind.Object } all
                && all.TryGetProperty("version", out var version)
                && $"{version}" != $"{Version}"
            )
                throw new InvalidDataException(
                    $"The cluster file has version {version}; this program reads version {Version}."
                );
            return Of(
                JsonSerializer.Deserialize(json, EpochJson.Default.ClusterFileContent)
                    ?? throw new JsonException("It is null."),
                allowsUnsigned
            );
        }
        catch (Exception wrong) when (wrong is JsonException or InvalidOperationException) // half a surrogate pair
        {
            throw new InvalidDataException($"The cluster file is not valid: {wrong.Message}", wrong);
        }
    }

    /// <inheritdoc cref="Parse"/>
    public static ClusterFile Of(ClusterFileContent content, bool allowsUnsigned = false)
    {
        var file = Of(new ClusterConfiguration(content.Founding));
        if (content.Version != Version || file.Id.ToString() != content.Id)
            throw new InvalidDataException(
                $"The cluster file says that it describes the cluster {content.Id}, but its founding document is that of {file.Id}. "
                    + "Do not edit it: 'pbft proposals' changes a cluster."
            );
        file = content.Signatures.Aggregate(file, static (file, one) => file.WithSignature(one.Key, one.Value));
        if (file.Unsigned is [_, ..] unsigned && !(allowsUnsigned && content.Epochs.Length == 0))
            throw new InvalidDataException(
                $"The founding document is not signed by {string.Join(", ", unsigned)}. Each founder runs 'pbft keys sign'."
            );
        return content.Epochs.Aggregate(file, static (file, one) =>
            file.With(one ?? throw new InvalidDataException("An epoch is null."))
        );
    }
}

/// <summary>The JSON object of a cluster file.</summary>
internal sealed record ClusterFileContent(
    int Version,
    string Id,
    ConfigurationChanges Founding,
    Dictionary<string, byte[]> Signatures,
    EpochCertificate[] Epochs
);
