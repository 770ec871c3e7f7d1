namespace OrleansPbft.Services;

/// <summary>The public file with which an organisation founds or joins a cluster.</summary>
/// <param name="Address">Where the member's silo listens, as host:port.</param>
/// <param name="AdminKey">
/// The public key with which the member's administrator approves changes of the configuration. <see cref="Member"/>
/// explains the identity key and the voting key. All keys have 128 hexadecimal digits.
/// </param>
/// <param name="ClientKey">The key with which the member's silo calls the cluster as a client.</param>
/// <param name="Proofs">Each key's signature of <see cref="SigningInput.Possession"/>, by the key's fingerprint.</param>
internal sealed record MemberFile(
    string Name,
    string Address,
    string AdminKey,
    string IdentityKey,
    string VotingKey,
    string ClientKey,
    Dictionary<string, byte[]> Proofs
)
{
    private const int CurrentVersion = 1;

    public int Version { get; init; } = CurrentVersion;

    /// <summary>
    /// Creates a member's file from its key pairs. The file has only the public keys and their proofs of possession.
    /// </summary>
    public static MemberFile Of(
        string name,
        ReplicaAddress address,
        ISigner admin,
        KeyPair identity,
        KeyPair voting,
        KeyPair client
    ) => OfSilo(name, address, identity, voting, client).WithAdmin(admin);

    /// <summary>Creates the file of a silo, which becomes a member's file with <see cref="WithAdmin"/>.</summary>
    public static MemberFile OfSilo(
        string name,
        ReplicaAddress address,
        KeyPair identity,
        KeyPair voting,
        KeyPair client
    ) => new(name, $"{address}", "", $"{identity}", $"{voting}", $"{client}", Prove(name, identity, voting, client));

    /// <summary>Proves that a member holds these keys.</summary>
    public static Dictionary<string, byte[]> Prove(string member, params ISigner[] keys) =>
        keys.ToDictionary(static key => key.PublicKey.Fingerprint, SigningInput.Possession(member).Sign);

    /// <summary>Reads and verifies a file.</summary>
    /// <exception cref="InvalidDataException">The file is not valid. The message names it and says why.</exception>
    /// <param name="isOfSilo">True for a file of <see cref="OfSilo"/>, which has no administrator's key yet.</param>
    public static MemberFile Load(string path, bool isOfSilo = false)
    {
        var text = InputFile.ReadText(path, TextKind.Member);
        try
        {
            var json = JsonElement.Parse(text);
            if (
                json.ValueKind == JsonValueKind.Object
                && json.TryGetProperty("version", out var given)
                && long.TryParse($"{given}", out var version)
                && version != CurrentVersion
            )
                throw new InvalidDataException(FormatVersions.DescribeOther("It", version, CurrentVersion));
            var file = JsonSerializer.Deserialize(json, EpochJson.Default.MemberFile)
                ?? throw new JsonException("It is null.");
            if (file.AdminKey is "" != isOfSilo)
                throw new InvalidDataException(
                    isOfSilo
                        ? $"It has an administrator's key already. Give the {ConfigFolder.Silo} of 'pbft keys silo'."
                        : "It lacks the administrator's key. Run 'pbft keys admin' with it."
                );
            _ = (file.ToMember(isOfSilo ? default : file.Proven(file.AdminKey)), file.ToClient());
            return file;
        }
        catch (Exception wrong) when (wrong is JsonException or InvalidDataException)
        {
            throw new InvalidDataException(
                $"{path} is not a {(isOfSilo ? "silo" : "member")}'s file: {wrong.Message}",
                wrong
            );
        }
    }

    public MemberFile WithAdmin(ISigner admin) =>
        this with
        {
            AdminKey = $"{admin.PublicKey}",
            Proofs = Prove(Name, admin).UnionBy(Proofs, static proof => proof.Key).ToDictionary(),
        };

    public Member ToMember() => ToMember(Proven(AdminKey));

    public ListedClient ToClient() => new(Proven(ClientKey), Name);

    /// <summary>Gets the proof for the <see cref="ClientClaim"/> of the member's silo.</summary>
    public SignedName ToClientProof()
    {
        var key = Proven(ClientKey);
        return new(Name, key, Proofs[key.Fingerprint]);
    }

    public string ToJson() => EpochJson.Indent(this, EpochJson.Default.MemberFile);

    private Member ToMember(PublicKey admin) =>
        ReplicaAddress.TryParse(Address, out var address)
            ? new(Name, address, admin, Proven(IdentityKey), Proven(VotingKey))
            : throw new InvalidDataException("The address must be host:port, such as example.org:7000.");

    private PublicKey Proven(string text) =>
        PublicKey.TryParse(text, out var key)
        && SigningInput.Possession(Name).IsSignedBy(key, Proofs.GetValueOrDefault(key.Fingerprint))
            ? key
            : throw new InvalidDataException("A key has not signed the member's name. Was the file edited?");
}
