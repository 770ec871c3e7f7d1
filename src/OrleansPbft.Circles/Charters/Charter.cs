namespace OrleansPbft;

/// <summary>
/// The agreement that founds or renews a circle: its parties and guests with their keys and roles, and its program. It
/// also carries the circle's secret, sealed for each party. Immutable.
/// </summary>
/// <remarks>
/// One party drafts it, and sends the file to the others. All compare its <see cref="Fingerprint"/> over another channel.
/// </remarks>
public sealed class Charter
{
    private static readonly TextKind Kind = new("a charter", 1 << 20);
    private static readonly JsonSerializerOptions Indented = new(ServiceJson.Options)
    {
        WriteIndented = true,
        NewLine = "\n",
    };

    private readonly CharterDocument _document;

    private Charter(CharterDocument document, CharterHeader header)
    {
        (_document, Header) = (document, header);
        Participants =
        [
            .. document.Participants.Select(static one => new CircleParticipant(one.Name, one.Card, [.. one.Roles])
            {
                IsGuest = one.IsGuest,
            }),
        ];
    }

    /// <summary>The circle's id, which is the key of its <see cref="ICircle"/>. A renewal keeps it.</summary>
    public string Circle => Version == 1 ? Header.FoundedId : _document.Circle;

    /// <summary>A digest of the whole charter, in 64 hexadecimal digits.</summary>
    public string Fingerprint => Header.Digest.ToHex();

    /// <summary>1 for the first charter of a circle, and one more for each renewal.</summary>
    public int Version => _document.Version;

    /// <summary>How many parties must confirm a call.</summary>
    public int Needed => _document.Needed;

    /// <summary>The digest of the program that the parties' hosts must run.</summary>
    public string Program => _document.Program;

    /// <summary>The parties and the guests.</summary>
    public IReadOnlyList<CircleParticipant> Participants { get; }

    internal CharterHeader Header { get; }

    /// <summary>That of the private rows, which is independent of the cluster's.</summary>
    internal int FormatVersion => _document.FormatVersion;

    internal RemovalConsent Removals => new(_document.Removals);

    /// <summary>Drafts the first charter of a new circle, with a random secret.</summary>
    /// <param name="drafter">The keys of one of the parties.</param>
    /// <param name="needed">More than half of the parties; null for all.</param>
    /// <exception cref="ArgumentException">The participants or the number are not valid. The message says why.</exception>
    public static Charter Draft(
        CircleKeys drafter,
        IEnumerable<CircleParticipant> participants,
        string program,
        int? needed = null
    ) => Create(drafter, participants, program, needed, removals: [], previous: null);

    /// <summary>Reads the text of <see cref="ToString"/>, and checks that a party has drafted it.</summary>
    /// <exception cref="InvalidDataException">The text is not a charter, or was changed.</exception>
    public static Charter Parse(string text)
    {
        try
        {
            var document = JsonSerializer.Deserialize<CharterDocument>(text, ServiceJson.Options);
            var header = HeaderOf(document ?? throw new JsonException("It is null."));
            // The drafter knows the secret, so a charter from anybody else must never be used.
            var drafter = header.Parties.FirstOrDefault(party => party.Name == document.Drafter);
            var signed = SigningInput.Charter(header.Digest);
            return drafter is not null && signed.IsSignedBy(drafter.Key, Convert.FromHexString(document.Signature))
                ? new(document, header)
                : throw new InvalidDataException(
                    "The charter was changed, or none of its parties has drafted it. Get the file again."
                );
        }
        catch (Exception problem)
            when (problem is JsonException or FormatException or ArgumentException or OperationRejectedException)
        {
            throw new InvalidDataException($"This is not a valid charter. {problem.Message}", problem);
        }
    }

    /// <summary>Reads a charter's file.</summary>
    /// <inheritdoc cref="Parse" path="/exception"/>
    public static Charter Load(string path) => Parse(InputFile.ReadText(path, Kind));

    /// <summary>Drafts the next charter of this circle, with a new secret. It takes effect when the parties' hosts have it.</summary>
    /// <param name="oldKeys">The keys of a party of this charter, which stays a party.</param>
    /// <param name="needed">More than half of the new parties; null for all.</param>
    /// <param name="removals">The names of the data that the new program may remove, and the choices about their past.</param>
    /// <param name="newKeys">The drafter's keys in the new charter; null if they stay.</param>
    /// <inheritdoc cref="Draft" path="/exception"/>
    public Charter Renew(
        CircleKeys oldKeys,
        IEnumerable<CircleParticipant> participants,
        string program,
        int? needed = null,
        IEnumerable<string>? removals = null,
        CircleKeys? newKeys = null
    )
    {
        ArgumentNullException.ThrowIfNull(oldKeys);
        var secret = Open(oldKeys)?.Cipher?.Secret
            ?? throw new ArgumentException("Only a party can renew its charter.", nameof(oldKeys));
        return Create(newKeys ?? oldKeys, participants, program, needed, [.. removals ?? []], (this, secret));
    }

    /// <summary>Writes the charter to a file. A crash leaves either the old file or the new one.</summary>
    public void Save(string path) => FileSync.Replace(path, file => file.Write(Encoding.UTF8.GetBytes(ToString())));

    /// <summary>The charter as JSON. It shows the names and the roles, but no secret.</summary>
    public override string ToString() => JsonSerializer.Serialize(_document, Indented) + "\n";

    internal string DescribeOtherProgram(string program) =>
        $"Version {Version} of the charter names the program {Program}, but this host runs {program}. Start the drafter's build, or renew the charter.";

    /// <summary>Opens a participant's secrets; null if the charter does not have these keys.</summary>
    /// <exception cref="InvalidDataException">The drafter has sealed something else.</exception>
    internal Seat? Open(CircleKeys keys)
    {
        if (Array.Find(_document.Participants, one => one.Card == keys.Card) is not { } own)
            return null;
        var info = InfoOf(
            _document.Participants.Single(one => one.Name == _document.Drafter).Card,
            _document.Commitment,
            own.Name
        );
        var secrets = keys
            .Sealing.TryOpen(Convert.FromHexString(own.Sealed), info)
            ?.Chunk(CircleCipher.KeyBytes)
            .ToArray();
        if (own.IsGuest && secrets is [{ Length: CircleCipher.KeyBytes } key])
            return new(this, own.Name, keys, new(key));
        var cipher =
            !own.IsGuest && secrets?.Sum(static secret => secret.Length) == Math.Min(Version, 2) * CircleCipher.KeyBytes
                ? new CircleCipher(secrets![0])
                : null;
        if (cipher?.Commitment != _document.Commitment)
            throw new InvalidDataException(
                $"The charter's secret for {own.Name} is wrong. Ask {_document.Drafter} for another charter."
            );
        return new(this, own.Name, keys, new(cipher!.KeyOf(own.Name)), cipher, Version > 1 ? new(secrets![1]) : null);
    }

    private static Charter Create(
        CircleKeys drafter,
        IEnumerable<CircleParticipant> participants,
        string program,
        int? needed,
        string[] removals,
        (Charter Charter, byte[] Secret)? previous
    )
    {
        ArgumentNullException.ThrowIfNull(drafter);
        ArgumentException.ThrowIfNullOrEmpty(program);
        CharterEntry[] entries =
        [
            .. from one in participants
            select new CharterEntry(
                one.Name,
                one.Card,
                [.. one.Roles.Distinct().Order(StringComparer.Ordinal)],
                one.IsGuest,
                ""
            ),
        ];
        var cipher = new CircleCipher(RandomNumberGenerator.GetBytes(CircleCipher.KeyBytes));
        CharterDocument document = new(
            previous?.Charter.Circle ?? "",
            (previous?.Charter.Version ?? 0) + 1,
            (previous?.Charter.Header.Digest ?? Digest.Zero).ToHex(),
            needed ?? entries.Count(static one => !one.IsGuest),
            program,
            FormatVersions.Newest,
            removals,
            Array.Find(entries, one => one.Card == drafter.Card && !one.IsGuest)?.Name
                ?? throw new ArgumentException(
                    "The drafter learns the circle's secret, so it must be one of the charter's parties."
                ),
            entries,
            cipher.Commitment
        );
        HeaderOf(document); // checks the cards and the names before they are used
        document = document with { Participants = Array.ConvertAll(entries, Seal) };
        var header = HeaderOf(document);
        return new(
            document with
            {
                Signature = Convert.ToHexStringLower(SigningInput.Charter(header.Digest).Sign(drafter.Signing)),
            },
            header
        );

        CharterEntry Seal(CharterEntry one)
        {
            byte[] secrets = one.IsGuest ? cipher.KeyOf(one.Name) : [.. cipher.Secret, .. previous?.Secret ?? []];
            var reader = new HpkePublicKey(CircleKeys.ParseCard(one.Card)!.Value.Sealing);
            return one with
            {
                Sealed = Convert.ToHexStringLower(
                    reader.Seal(secrets, InfoOf(drafter.Card, cipher.Commitment, one.Name))
                ),
            };
        }
    }

    /// <summary>It names the drafter, so that no other party can copy a sealed secret into a charter of its own.</summary>
    private static byte[] InfoOf(string drafter, string commitment, string reader) =>
        SHA256.HashData(Encoding.UTF8.GetBytes($"OrleansPbft/1 circle secret\0{drafter}\0{commitment}\0{reader}"));

    /// <exception cref="ArgumentException">The document is not valid.</exception>
    private static CharterHeader HeaderOf(CharterDocument document)
    {
        if (document.FormatVersion is < 3 or > FormatVersions.Newest)
            throw new ArgumentException(
                $"The charter has FormatVersion {document.FormatVersion}. Update OrleansPbft to the drafter's release."
            );
        if (
            !Digest.TryParse(document.Previous, out var previous)
            || (document.Version == 1) != (previous == Digest.Zero)
        )
            throw new ArgumentException("The charter's version does not fit its previous fingerprint.");
        if (document.Participants.Length > CircleLimits.MaxParticipants)
            throw new ArgumentException(
                $"A circle has at most {CircleLimits.MaxParticipants} parties and guests together."
            );
        if (
            Array.Exists(document.Removals, static name => name is null || name.Contains('*', StringComparison.Ordinal))
        )
            throw new ArgumentException("A charter must name each removal, without an asterisk.");
        var signatories = Array.ConvertAll(document.Participants, static one => CircleKeys.ParseCard(one?.Card)
                is not { } card
                ? throw new ArgumentException($"The card of {one?.Name} is malformed.")
            : one!.Roles.Length > 32 || !one.Roles.All(Domain.IsRole)
                ? throw new ArgumentException($"A participant has at most 32 roles, each of {Domain.RoleRule}.")
            : !one.Sealed.All(char.IsAsciiHexDigitLower) || int.IsOddInteger(one.Sealed.Length)
                ? throw new ArgumentException($"The secret of {one.Name} is malformed.")
            : new Signatory(one.Name, card.Signing, !one.IsGuest));
        var rest = Digest.Of(document.Encode());
        CharterHeader header = new(document.Version, previous, document.Needed, signatories, rest);
        return header.FindProblem() is { } problem ? throw new ArgumentException(problem) : header;
    }
}
