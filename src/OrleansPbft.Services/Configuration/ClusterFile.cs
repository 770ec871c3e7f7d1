using System.Collections;
using System.Collections.Immutable;
using System.Security.Cryptography;
using System.Text;
using System.Text.Json;
using OrleansPbft.Core;
using OrleansPbft.Security;

namespace OrleansPbft.Services;

/// <summary>
/// The public history of a cluster: its founding document, and the certificate of each epoch that has ended. Every
/// instance is verified, so whoever trusts the founding document can trust the current configuration.
/// </summary>
/// <remarks>
/// That assumes that at most f voting keys of each past epoch are ever stolen (docs/reference/cluster-file.md).
/// Verifying takes milliseconds for each epoch, so a program verifies only the epochs that are new to it.
/// </remarks>
internal sealed class ClusterFile
{
    /// <summary>Where a silo serves the certificates, from the epoch in the query parameter <c>from</c> on.</summary>
    public const string EpochsPath = "/v1/epochs";

    /// <summary>The most certificates in one answer.</summary>
    public const int PageSize = 16;

    private const int Version = 3;
    private const int Rc1Version = 2;
    private const int MaxFileBytes = 256 << 20;

    // Those of old epochs are made when somebody asks for them.
    private readonly ImmutableList<Lazy<ClusterConfiguration>> _configurations;
    private string? _json; // a handover writes it to several places

    private ClusterFile(
        ImmutableList<Lazy<ClusterConfiguration>> configurations,
        ImmutableSortedDictionary<string, byte[]> signatures,
        ImmutableList<EpochCertificate> certificates
    ) => (_configurations, Signatures, Certificates) = (configurations, signatures, certificates);

    /// <summary>The configuration of each epoch.</summary>
    public IReadOnlyList<ClusterConfiguration> Configurations => new LazyList(_configurations);

    /// <summary>The founders' signatures of the founding document, by their names.</summary>
    public ImmutableSortedDictionary<string, byte[]> Signatures { get; }

    /// <summary>The certificate of each epoch but the current one.</summary>
    public ImmutableList<EpochCertificate> Certificates { get; }

    public ClusterConfiguration Founding => _configurations[0].Value;

    /// <summary>The newest configuration that this file knows.</summary>
    public ClusterConfiguration Current => _configurations[^1].Value;

    public ClusterId Id => Founding.Membership.Id;

    /// <summary>The checkpoint at which the current epoch starts.</summary>
    public CheckpointId Start => Certificates.IsEmpty ? Founding.Recovered : Certificates[^1].State.Read().Id;

    /// <summary>The founders that have yet to sign.</summary>
    public string[] Unsigned => [.. Founding.Members.Select(static one => one.Name).Except(Signatures.Keys)];

    /// <summary>Makes the file of a new cluster, which nobody has signed yet.</summary>
    public static ClusterFile Of(ClusterConfiguration founding) =>
        founding.Epoch == 0
            ? new([new(founding)], ImmutableSortedDictionary.Create<string, byte[]>(StringComparer.Ordinal), [])
            : throw new InvalidDataException("The founding document must have the epoch 0.");

    /// <summary>Adds a founder's signature.</summary>
    /// <exception cref="InvalidDataException">It is not that founder's signature of this document.</exception>
    public ClusterFile WithSignature(string founder, byte[] signature) =>
        Founding.Find(founder) is { } member && SigningInput.Founding(Founding).IsSignedBy(member.AdminKey, signature)
            ? new(_configurations, Signatures.SetItem(founder, signature), Certificates)
            : throw new InvalidDataException(
                "The founding document is not the one that its founders signed. Get it again."
            );

    /// <summary>Adds the certificate that ends the current epoch.</summary>
    /// <exception cref="InvalidDataException">It does not.</exception>
    public ClusterFile With(EpochCertificate certificate) =>
        new(_configurations.Add(new(certificate.Verify(Current))), Signatures, Certificates.Add(certificate));

    /// <summary>Adds untrusted certificates of the next epochs, up to the first invalid one.</summary>
    public ClusterFile WithProven(EpochCertificate[] page)
    {
        var proven = EpochCertificate.Verify(Current, page);
        return proven.Length == 0
            ? this
            : new(
                _configurations.AddRange(proven.Select(static one => new Lazy<ClusterConfiguration>(one))),
                Signatures,
                Certificates.AddRange(page[..proven.Length])
            );
    }

    /// <summary>The file as it was in an earlier epoch.</summary>
    public ClusterFile UpTo(long epoch) =>
        new(_configurations.GetRange(0, (int)epoch + 1), Signatures, Certificates.GetRange(0, (int)epoch));

    /// <summary>The certificates that one answer has for somebody who is in an epoch.</summary>
    public EpochCertificate[] PageFrom(long epoch) =>
        [.. Certificates.Skip((int)Math.Clamp(epoch, 0, Certificates.Count)).Take(PageSize)];

    /// <summary>All values that a setting has had, the oldest first.</summary>
    public IEnumerable<string> ValuesOf(string setting) =>
        Certificates
            .Select(one => one.Changes.Values.GetValueOrDefault(setting))
            .Prepend(Founding.Settings.GetValueOrDefault(setting))
            .OfType<string>();

    /// <summary>Returns whichever file knows more.</summary>
    /// <exception cref="InvalidDataException">The two are not of one history.</exception>
    public ClusterFile Newest(ClusterFile other)
    {
        RequireSameHistory($"{other.Id}", other.Certificates);
        return other.Certificates.Count > Certificates.Count ? other : this;
    }

    public ClusterFileContent ToContent() =>
        new(Version, Id.ToString(), ConfigurationChanges.Of(Founding.Settings), new(Signatures), [.. Certificates]);

    /// <summary>Writes the text of the file.</summary>
    public string ToJson() => _json ??= EpochJson.Indent(ToContent(), EpochJson.Default.ClusterFileContent);

    /// <summary>Writes the file, and replaces what is there.</summary>
    public void Save(string path) => FileSync.Replace(path, file => file.Write(Encoding.UTF8.GetBytes(ToJson())));

    /// <summary>Brings this and a copy that need not be trusted up to date with each other.</summary>
    /// <returns>The newer of the two.</returns>
    /// <exception cref="InvalidDataException">The copy is not valid, or of another history.</exception>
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

    /// <summary>Replaces an older copy, so that the next start need not follow again.</summary>
    /// <returns>Why it was not replaced, such as a read-only folder; null if the file is up to date.</returns>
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
    /// Reads and verifies a file only for the keys in it. Receipts stay valid for ever, so this also accepts a file of
    /// 1.0.0-rc.1, which differs only in its version. No replica may run with the result.
    /// </summary>
    /// <inheritdoc cref="Load" path="/exception"/>
    public static ClusterFile LoadTrustAnchor(string path) =>
        Read(path, static json => Of(Decode(json, acceptsRc1: true)));

    /// <summary>
    /// Reads the file in a member's or client's own folder. A long history is verified once, and a MAC beside the file
    /// says so from then on. Its key is the folder's client key, so nobody else can make one.
    /// </summary>
    /// <inheritdoc cref="Load" path="/exception"/>
    public static ClusterFile LoadOwn(string path) => Read(path, json =>
        {
            if (File.Exists(MarkOf(path)) && File.ReadAllText(MarkOf(path)) == ComputeMark(path, json))
                return ParseVerified(json);
            var file = Parse(json);
            file.MarkVerified(path, json);
            return file;
        });

    /// <summary>Reads and verifies the text that <see cref="ToJson"/> writes.</summary>
    /// <exception cref="InvalidDataException">It is not valid. The message says why.</exception>
    public static ClusterFile Parse(string json, bool allowsUnsigned = false) => Of(Decode(json), allowsUnsigned);

    /// <summary>Reads a text that was verified before. It checks only the first and last epoch, for damage.</summary>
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
        var file = Of(new ClusterConfiguration(content.Founding));
        if (content.Version != Version || file.Id.ToString() != content.Id)
            throw new InvalidDataException(
                $"The cluster file says that it describes the cluster {content.Id}, but its founding document is that of {file.Id}. "
                    + "Do not edit it: 'pbft members propose' changes a cluster."
            );
        file = content.Signatures.Aggregate(file, static (file, one) => file.WithSignature(one.Key, one.Value));
        if (file.Unsigned is [_, ..] unsigned && !(allowsUnsigned && content.Epochs.Length == 0))
            throw new InvalidDataException(
                $"The founding document is not signed by {string.Join(", ", unsigned)}. Each founder runs 'pbft keys sign'."
            );
        return file.WithAll(content.Epochs);
    }

    private static T Read<T>(string path, Func<string, T> parse)
    {
        if (new FileInfo(path) is { Exists: true, Length: > MaxFileBytes })
            throw new InvalidDataException($"The file {path} is too long to be a cluster file.");
        try
        {
            return parse(File.ReadAllText(path));
        }
        catch (InvalidDataException wrong)
        {
            throw new InvalidDataException($"{path}: {wrong.Message}", wrong);
        }
    }

    private static ClusterFileContent Decode(string json, bool acceptsRc1 = false)
    {
        try
        {
            var content = JsonSerializer.Deserialize(json, EpochJson.Default.ClusterFileContent);
            if (acceptsRc1 && content is { Version: Rc1Version })
                content = content with { Version = Version };
            RequireVersion($"{content?.Version ?? Version}");
            return content is null ? throw new JsonException("It is null.")
                : content.Epochs.Contains(null) ? throw new JsonException("An epoch is null.")
                : content;
        }
        catch (Exception wrong) when (wrong is JsonException or InvalidOperationException) // half a surrogate pair
        {
            RequireVersion(VersionIn(json)); // other versions have other members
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
            return $"{Version}"; // the caller says what is wrong with it
        }
    }

    private static void RequireVersion(string version)
    {
        if (version != $"{Version}")
            throw new InvalidDataException(
                long.TryParse(version, out var found)
                    ? FormatVersions.DescribeOther("The cluster file", found, Version, Rc1Version)
                    : "The cluster file has no valid version.",
                new NotSupportedException() // which tells it from damage
            );
    }

    private static string MarkOf(string path) => Path.ChangeExtension(path, ".verified");

    /// <summary>Null if no private key is beside the file.</summary>
    private static string? ComputeMark(string path, string json)
    {
        var key = Path.Combine(Path.GetDirectoryName(path)!, ConfigFolder.ClientKey);
        return File.Exists(key)
            ? Convert.ToHexStringLower(HMACSHA256.HashData(File.ReadAllBytes(key), Encoding.UTF8.GetBytes(json)))
            : null;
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
            // In a read-only folder, each start verifies the file.
        }
    }

    private ClusterFile WithAll(EpochCertificate[] certificates) =>
        certificates.Aggregate(this, static (file, one) =>
            file.With(one ?? throw new InvalidDataException("An epoch is null."))
        );

    private void RequireSameHistory(string id, IReadOnlyList<EpochCertificate> others)
    {
        if (id != $"{Id}")
            throw new InvalidDataException($"One file is of the cluster {Id}, and the other of {id}.");
        var common = Math.Min(Certificates.Count, others.Count);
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
            items.Select(static one => one.Value).GetEnumerator();

        IEnumerator IEnumerable.GetEnumerator() => GetEnumerator();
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
