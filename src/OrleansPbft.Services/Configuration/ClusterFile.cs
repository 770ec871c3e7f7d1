using System.Collections;

namespace OrleansPbft.Services;

/// <summary>
/// The public history of a cluster: its founding document, and an <see cref="EpochCertificate"/> for each epoch that
/// has ended. Every instance is verified, so whoever trusts the founding document can trust the current configuration.
/// </summary>
/// <remarks>
/// The chain of trust assumes that the signing keys of at most f replicas of each past epoch are ever stolen
/// (docs/reference/cluster-file.md). Verification takes milliseconds for each epoch, so a process avoids verifying an
/// epoch twice.
/// </remarks>
internal sealed class ClusterFile
{
    /// <summary>
    /// The HTTP path at which a silo serves epoch certificates. The query parameter <c>from</c> names the first epoch.
    /// </summary>
    public const string EpochsPath = "/v1/epochs";

    public const int PageSize = 16;

    private const int Version = 5;
    private const int Rc3Version = 4;

    // The configurations of old epochs are rarely needed, so they are built on demand.
    private readonly ImmutableList<Lazy<ClusterConfiguration>> _configurations;
    private string? _json; // cached, because an epoch change writes the file to several places

    private ClusterFile(
        ImmutableList<Lazy<ClusterConfiguration>> configurations,
        ImmutableSortedDictionary<string, byte[]> signatures,
        ImmutableList<EpochCertificate> certificates
    )
    {
        _configurations = configurations;
        Signatures = signatures;
        Certificates = certificates;
    }

    public IReadOnlyList<ClusterConfiguration> Configurations => new LazyList(_configurations);

    /// <summary>
    /// The signatures of the founding document, by the signers' names. The signers are the founders, which are the
    /// cluster's first members.
    /// </summary>
    public ImmutableSortedDictionary<string, byte[]> Signatures { get; }

    /// <summary>The certificate of each epoch but the current one.</summary>
    public ImmutableList<EpochCertificate> Certificates { get; }

    /// <summary>
    /// The unverified proofs of the founding document's <see cref="ClientClaim"/>s, which each founder checks before it
    /// signs. They are saved only until all have signed.
    /// </summary>
    public string[]? ClientProofs { get; private init; }

    public ClusterConfiguration Founding => _configurations[0].Value;

    /// <summary>The newest configuration that this file knows.</summary>
    public ClusterConfiguration Current => _configurations[^1].Value;

    public ClusterId Id => Founding.Membership.Id;

    /// <summary>The checkpoint at which the current epoch starts.</summary>
    public CheckpointId Start => Certificates.IsEmpty ? Founding.Recovered : Certificates[^1].State.Read().Id;

    /// <summary>The founders that have yet to sign.</summary>
    public string[] Unsigned => [.. Founding.Members.Select(static member => member.Name).Except(Signatures.Keys)];

    /// <summary>Makes the file of a new cluster, which nobody has signed yet.</summary>
    public static ClusterFile Of(ClusterConfiguration founding, string[]? clientProofs = null) =>
        founding.Epoch == 0
            ? new([new(founding)], ImmutableSortedDictionary.Create<string, byte[]>(StringComparer.Ordinal), [])
            {
                ClientProofs = clientProofs,
            }
            : throw new InvalidDataException("The founding document must have the epoch 0.");

    /// <summary>Adds a founder's signature.</summary>
    /// <exception cref="InvalidDataException">
    /// The signature is not that founder's signature of the founding document.
    /// </exception>
    public ClusterFile WithSignature(string founder, byte[] signature) =>
        Founding.Find(founder) is { } member && SigningInput.Founding(Founding).IsSignedBy(member.AdminKey, signature)
            ? new(_configurations, Signatures.SetItem(founder, signature), Certificates) { ClientProofs = ClientProofs }
            : throw new InvalidDataException(
                "The founding document is not the one that its founders signed. Get it again."
            );

    /// <summary>Adds the certificate that ends the current epoch.</summary>
    /// <exception cref="InvalidDataException">The certificate is invalid, or belongs to another epoch.</exception>
    public ClusterFile With(EpochCertificate certificate) =>
        new(_configurations.Add(new(certificate.Verify(Current))), Signatures, Certificates.Add(certificate));

    /// <summary>Adds untrusted certificates of the next epochs, up to the first invalid one.</summary>
    public ClusterFile WithProven(EpochCertificate[] page)
    {
        var proven = EpochCertificate.Verify(Current, page);
        return proven.Length == 0
            ? this
            : new(
                _configurations.AddRange(proven.Select(static next => new Lazy<ClusterConfiguration>(next))),
                Signatures,
                Certificates.AddRange(page[..proven.Length])
            );
    }

    public ClusterFile UpTo(long epoch) =>
        new(_configurations.GetRange(0, (int)epoch + 1), Signatures, Certificates.GetRange(0, (int)epoch));

    /// <summary>Returns one page of certificates, starting with the certificate that ends the given epoch.</summary>
    public EpochCertificate[] PageFrom(long epoch) =>
        [.. Certificates.Skip((int)Math.Clamp(epoch, 0, Certificates.Count)).Take(PageSize)];

    /// <summary>All values that a setting has had, the oldest first.</summary>
    public IEnumerable<string> ValuesOf(string setting) =>
        Certificates
            .Select(certificate => certificate.Changes.Values.GetValueOrDefault(setting))
            .Prepend(Founding.Settings.GetValueOrDefault(setting))
            .OfType<string>();

    /// <summary>Returns whichever of the two files has more epochs.</summary>
    /// <exception cref="InvalidDataException">The files belong to different clusters, or disagree about an epoch.</exception>
    public ClusterFile Newest(ClusterFile other)
    {
        RequireSameHistory($"{other.Id}", other.Certificates);
        return other.Certificates.Count > Certificates.Count ? other : this;
    }

    public ClusterFileContent ToContent() =>
        new(
            Version,
            Id.ToString(),
            ConfigurationChanges.Of(Founding.Settings),
            new(Signatures),
            [.. Certificates],
            Unsigned is [] ? null : ClientProofs
        );

    public string ToJson() => _json ??= EpochJson.Indent(ToContent(), EpochJson.Default.ClusterFileContent);

    /// <summary>Saves the file, replacing any existing file at the path.</summary>
    public void Save(string path) => FileSync.ReplacePublic(path, file => file.Write(Encoding.UTF8.GetBytes(ToJson())));

    /// <summary>
    /// Synchronizes with an untrusted copy on disk. If the copy is newer, its additional certificates are verified and
    /// adopted. If the copy is older, it is overwritten.
    /// </summary>
    /// <returns>The file with the longer history.</returns>
    /// <exception cref="InvalidDataException">The copy is invalid, or has a different history.</exception>
    public ClusterFile Exchange(string path)
    {
        var copy = File.Exists(path) ? Read(path, static json => Decode(json)) : UpTo(0).ToContent();
        RequireSameHistory(copy.Id, copy.Epochs);
        if (copy.Epochs.Length >= Certificates.Count)
            return WithAll(copy.Epochs[Certificates.Count..]);
        Save(path);
        MarkVerified(path, ToJson());
        return this;
    }

    /// <summary>Overwrites an older copy on disk, so that the next run need not fetch the new epochs again.</summary>
    /// <returns>Null if the copy is now up to date. Otherwise an error message, for example about a read-only folder.</returns>
    public string? TryUpdate(string path)
    {
        try
        {
            Exchange(path);
            return null;
        }
        catch (Exception failure) when (failure is IOException or UnauthorizedAccessException or InvalidDataException)
        {
            return failure.Message;
        }
    }

    /// <summary>Reads and verifies a file.</summary>
    /// <param name="allowsUnsigned">True to accept a founding document that not all founders have signed.</param>
    /// <exception cref="InvalidDataException">The file is not valid. The message names it and says why.</exception>
    public static ClusterFile Load(string path, bool allowsUnsigned = false) =>
        Read(path, json => Parse(json, allowsUnsigned));

    /// <summary>
    /// Parses and verifies a file that is needed only for its public keys, for example to verify receipts. Receipts
    /// stay valid for ever, so this also accepts the files of 1.0.0-rc.3, which differ only in their version number.
    /// No replica may run with the result.
    /// </summary>
    public static ClusterFile ParseTrustAnchor(string json) => Of(Decode(json, acceptsRc3: true));

    /// <summary>True for a saved response to <c>GET /v1/cluster</c>, which people also call cluster.json.</summary>
    public static bool IsResponse(string json) => json.Contains("\"clusterId\"", StringComparison.Ordinal);

    /// <summary>
    /// Reads the file in a member's or client's own folder. A long history is verified only once. An HMAC of the
    /// contents is then saved beside the file, and lets later runs skip the verification. The HMAC's key is the
    /// folder's private client key, so nobody else can forge the HMAC.
    /// </summary>
    /// <inheritdoc cref="Load" path="/exception"/>
    public static ClusterFile LoadOwn(string path) => Read(path, json =>
        {
            if (
                File.Exists(MarkOf(path))
                && Encoding.ASCII.GetString(InputFile.ReadOwnBytes(MarkOf(path))) == ComputeMark(path, json)
            )
                return ParseVerified(json).RequireSigned(path);
            var file = Parse(json).RequireSigned(path);
            file.MarkVerified(path, json);
            return file;
        });

    /// <summary>Reads and verifies the text that <see cref="ToJson"/> writes.</summary>
    /// <exception cref="InvalidDataException">The text is malformed, or fails verification.</exception>
    public static ClusterFile Parse(string json, bool allowsUnsigned = false) => Of(Decode(json), allowsUnsigned);

    /// <summary>
    /// Parses a text that was fully verified before. Only the first and the last epoch are checked, to detect
    /// accidental damage.
    /// </summary>
    /// <inheritdoc cref="Parse" path="/exception"/>
    public static ClusterFile ParseVerified(string json)
    {
        var content = Decode(json);
        var (founded, epochs) = (Of(content with { Epochs = [] }), content.Epochs);
        if (epochs.Length == 0)
            return founded;
        var (configurations, settings) = (founded._configurations.ToBuilder(), founded.Founding.Settings);
        for (var i = 1; i < epochs.Length; i++)
        {
            var (epoch, own) = (i, settings = epochs[i - 1].Changes.ApplyTo(settings));
            configurations.Add(
                new(() =>
                {
                    var previous = epoch == 1 ? founded.Founding.Digest : epochs[epoch - 2].ReadNextDigest();
                    var linked = ClusterConfiguration.Linked(own, epoch, previous, founded.Id);
                    return linked.Digest == epochs[epoch - 1].ReadNextDigest()
                        ? new ClusterConfiguration(linked)
                        : throw new InvalidDataException($"The cluster file is damaged in or before epoch {epoch}.");
                })
            );
        }

        return new ClusterFile(configurations.ToImmutable(), founded.Signatures, [.. epochs[..^1]]).With(epochs[^1]);
    }

    /// <inheritdoc cref="Parse"/>
    public static ClusterFile Of(ClusterFileContent content, bool allowsUnsigned = false)
    {
        var file = Of(new ClusterConfiguration(content.Founding), content.ClientProofs);
        if (content.Version != Version || file.Id.ToString() != content.Id)
            throw new InvalidDataException(
                $"The cluster file says that it describes the cluster {content.Id}, but its founding document is that of {file.Id}. "
                    + "Do not edit it: 'pbft members propose' changes a cluster."
            );
        file = content.Signatures.Aggregate(file, static (file, signature) =>
            file.WithSignature(signature.Key, signature.Value)
        );
        if (file.Unsigned is [_, ..] unsigned && !(allowsUnsigned && content.Epochs.Length == 0))
            throw new InvalidDataException(
                $"The founding document is not signed by {string.Join(", ", unsigned)}. Each founder runs 'pbft keys sign'."
            );
        return file.WithAll(content.Epochs);
    }

    /// <summary>Reads and parses a file that describes a cluster, and names the file in each error.</summary>
    public static T Read<T>(string path, Func<string, T> parse)
    {
        var json = InputFile.ReadText(path, TextKind.Cluster);
        try
        {
            return parse(json);
        }
        catch (InvalidDataException wrong)
        {
            throw new InvalidDataException($"{path}: {wrong.Message}", wrong);
        }
    }

    private static ClusterFileContent Decode(string json, bool acceptsRc3 = false)
    {
        try
        {
            var content = JsonSerializer.Deserialize(json, EpochJson.Default.ClusterFileContent);
            if (acceptsRc3 && content is { Version: Rc3Version })
                content = content with { Version = Version };
            RequireVersion($"{content?.Version ?? Version}");
            return content is null ? throw new JsonException("It is null.")
                : content.Epochs.Contains(null) ? throw new JsonException("An epoch is null.")
                : content;
        }
        catch (Exception wrong) when (wrong is JsonException or InvalidOperationException)
        {
            if (IsResponse(json))
                throw new InvalidDataException(
                    $"It is a response of /v1/cluster, which lacks the founders' signatures. Give the {ConfigFolder.Cluster} from a member's or a client's folder.",
                    wrong
                );
            // An InvalidOperationException comes from a JSON string with an unpaired surrogate.
            RequireVersion(VersionIn(json)); // another format version has other JSON properties
            throw new InvalidDataException($"The cluster file is not valid: {wrong.Message}", wrong);
        }
    }

    private static string VersionIn(string json)
    {
        try
        {
            return JsonElement.Parse(json).TryGetProperty("version", out var found) ? $"{found}" : $"{Version}";
        }
        catch (Exception wrong) when (wrong is JsonException or InvalidOperationException)
        {
            return $"{Version}"; // the caller reports the malformed JSON
        }
    }

    private static void RequireVersion(string version)
    {
        if (version != $"{Version}")
            throw new InvalidDataException(
                long.TryParse(version, out var found)
                    ? FormatVersions.DescribeOther("The cluster file", found, Version)
                    : "The cluster file has no valid version.",
                new NotSupportedException() // lets callers distinguish another version from damage
            );
    }

    private static string MarkOf(string path) => Path.ChangeExtension(path, ".verified");

    /// <summary>Computes the HMAC that marks a file as verified. Returns null if the folder has no client key.</summary>
    private static string? ComputeMark(string path, string json)
    {
        var key = Path.Combine(Path.GetDirectoryName(path)!, ConfigFolder.ClientKey);
        return File.Exists(key)
            ? Convert.ToHexStringLower(HMACSHA256.HashData(InputFile.ReadOwnBytes(key), Encoding.UTF8.GetBytes(json)))
            : null;
    }

    /// <summary>Lets a founder save the finished document from anybody, because no other than the one that it has signed will do.</summary>
    private ClusterFile RequireSigned(string path)
    {
        var signed = Path.Combine(Path.GetDirectoryName(path)!, ConfigFolder.SignedDigest);
        return !File.Exists(signed) || InputFile.ReadText(signed, TextKind.Note).Trim() == Founding.Digest.ToHex()
            ? this
            : throw new InvalidDataException(
                $"This member has last signed another founding document. Get that one, or check this one with 'keys sign'. If the member joins a running cluster instead, delete {signed}."
            );
    }

    private void MarkVerified(string path, string json)
    {
        try
        {
            if (Certificates.Count > PageSize && ComputeMark(path, json) is { } mark)
                File.WriteAllText(MarkOf(path), mark);
        }
        catch (Exception failure) when (failure is IOException or UnauthorizedAccessException)
        {
            // The mark is only an optimization. In a read-only folder, every run verifies the file again.
        }
    }

    private ClusterFile WithAll(EpochCertificate[] certificates) =>
        certificates.Aggregate(this, static (file, certificate) =>
            file.With(certificate ?? throw new InvalidDataException("An epoch is null."))
        );

    private void RequireSameHistory(string id, IReadOnlyList<EpochCertificate> others)
    {
        if (id != $"{Id}")
            throw new InvalidDataException($"One file is of the cluster {Id}, and the other of {id}.");
        var common = Math.Min(Certificates.Count, others.Count);
        // Each configuration includes the digest of its predecessor, so comparing the last common epoch compares the
        // whole common history.
        if (common > 0 && others[common - 1].ReadNextDigest() != Certificates[common - 1].ReadNextDigest())
            throw new InvalidDataException(
                $"Two files of the cluster {Id} differ in epoch {common}. If both are valid, more than f keys of an earlier epoch have signed both."
            );
    }

    private sealed class LazyList(ImmutableList<Lazy<ClusterConfiguration>> items) : IReadOnlyList<ClusterConfiguration>
    {
        public int Count => items.Count;

        public ClusterConfiguration this[int index] => items[index].Value;

        public IEnumerator<ClusterConfiguration> GetEnumerator() =>
            items.Select(static item => item.Value).GetEnumerator();

        IEnumerator IEnumerable.GetEnumerator() => GetEnumerator();
    }
}

/// <summary>The JSON object of a cluster file.</summary>
internal sealed record ClusterFileContent(
    int Version,
    string Id,
    ConfigurationChanges Founding,
    Dictionary<string, byte[]> Signatures,
    EpochCertificate[] Epochs,
    [property: JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)] string[]? ClientProofs = null
);
