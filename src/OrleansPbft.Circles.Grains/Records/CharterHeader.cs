namespace OrleansPbft.Circles;

/// <summary>The part of a charter that the cluster sees.</summary>
/// <param name="Previous">The fingerprint of the charter that this one renews; zero in version 1.</param>
/// <param name="Rest">The digest of all that the cluster does not see, such as the roles and the program.</param>
internal sealed record CharterHeader(int Version, Digest Previous, int Needed, Signatory[] Signatories, Digest Rest)
    : IArrayRecord<CharterHeader>
{
    private Digest? _digest;

    /// <summary>The charter's fingerprint.</summary>
    public Digest Digest => _digest ??= Digest.Of(this.Encode());

    /// <summary>The id of a circle that this charter founds. So nobody can found a circle under the id of another.</summary>
    public string FoundedId => Digest.ToHex()[..32];

    public IEnumerable<Signatory> Parties => Signatories.Where(static one => one.IsParty);

    public static CharterHeader Map(ref RecordCodec c, CharterHeader? r) =>
        new(
            c.Of("version"u8, r?.Version),
            c.OfDigest("previous"u8, r?.Previous),
            c.Of("needed"u8, r?.Needed),
            c.Of("signatories"u8, r?.Signatories),
            c.OfDigest("rest"u8, r?.Rest)
        );

    public Signatory? Find(PublicKey key) => Array.Find(Signatories, one => one.Key == key);

    public bool IsParty(PublicKey key) => Find(key) is { IsParty: true };

    public string? FindProblem() =>
        Signatories is not { Length: <= CircleLimits.MaxParticipants }
        || Array.Exists(Signatories, static one => one?.Name is null)
        || Parties.Count() is 0 or > CircleLimits.MaxParties
            ? $"A circle has 1 to {CircleLimits.MaxParties} parties, and at most {CircleLimits.MaxParticipants} parties and guests together."
        : !Signatories.All(static one => Domain.IsName(one.Name) && one.Name.Length <= 50)
            ? "A participant's name has 1 to 50 small letters, digits, dots, dashes and underscores."
        : Signatories.DistinctBy(static one => one.Name).Count() < Signatories.Length
        || Signatories.DistinctBy(static one => one.Key).Count() < Signatories.Length
            ? "Each participant needs a name and keys of its own."
        : Needed <= Parties.Count() / 2 || Needed > Parties.Count()
            ? $"A call must need more than half of the parties, and at most all {Parties.Count()}."
        : null;
}

/// <summary>A party or a guest, with the key that signs its messages.</summary>
internal sealed record Signatory(string Name, PublicKey Key, bool IsParty) : IArrayRecord<Signatory>
{
    public static Signatory Map(ref RecordCodec c, Signatory? r) =>
        new(c.Of("name"u8, r?.Name), c.OfKey("key"u8, r?.Key), c.Of("isParty"u8, r?.IsParty));
}
