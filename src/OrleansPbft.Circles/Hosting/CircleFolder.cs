using System.Globalization;

namespace OrleansPbft.Circles;

/// <summary>
/// The private folder of a party or guest: its keys, the charters that it has accepted, and its copy of the rows. Only
/// the keys cannot be replaced.
/// </summary>
internal sealed class CircleFolder : IDisposable
{
    private const string KeysPrefix = "keys-";

    private readonly List<CircleKeys> _keys = [];

    public CircleFolder(string path)
    {
        Location = Path.GetFullPath(path);
        foreach (var number in KeyNumbers)
            _keys.Add(CircleKeys.Load(KeysFile(number)));
    }

    public string Location { get; }

    public string Copy => Path.Combine(Location, "copy");

    public bool HasKeys => _keys.Count > 0;

    /// <exception cref="InvalidDataException">The folder has no keys.</exception>
    public CircleKeys Newest =>
        _keys.LastOrDefault()
        ?? throw new InvalidDataException(
            $"{Location} has no {KeysPrefix}1.pem. Restore your keys from your backup, or create new ones with 'pbft grains circle keys'."
        );

    private string Charters => Path.Combine(Location, "charters");

    private IEnumerable<int> KeyNumbers =>
        (Directory.Exists(Location) ? Directory.GetFiles(Location, $"{KeysPrefix}*.pem") : [])
            .Select(static file => Path.GetFileNameWithoutExtension(file)[KeysPrefix.Length..])
            .Select(static text => int.TryParse(text, CultureInfo.InvariantCulture, out var number) ? number : 0)
            .Where(static number => number > 0)
            .Order();

    /// <summary>Creates keys after those that exist, and returns their file.</summary>
    public string AddKeys()
    {
        PrivateFiles.CreateDirectory(Location);
        var file = KeysFile(KeyNumbers.LastOrDefault() + 1);
        _keys.Add(CircleKeys.LoadOrCreate(file));
        return file;
    }

    /// <summary>Writes the public card of the newest keys, and returns its file.</summary>
    public string WriteCard(string name)
    {
        var file = Path.Combine(Location, $"{name}.card.json");
        File.WriteAllText(file, JsonSerializer.Serialize(new CardFile(name, Newest.Card), CardFile.Json));
        return file;
    }

    /// <summary>Finds this folder's place in a charter; null if the charter has none of its keys.</summary>
    public (CircleParticipant Self, CircleKeys Keys)? FindIn(IEnumerable<CircleParticipant> participants) =>
        (
            from keys in _keys
            from participant in participants
            where participant.Card == keys.Card
            select ((CircleParticipant, CircleKeys)?)(participant, keys)
        ).LastOrDefault();

    /// <summary>Lists the accepted charters, the oldest first.</summary>
    public Charter[] ReadCharters() =>
        Directory.Exists(Charters)
            ? [.. Directory.GetFiles(Charters, "*.json").Select(Charter.Load).OrderBy(static one => one.Version)]
            : [];

    public Charter? FindPrevious(Charter charter) =>
        Array.Find(ReadCharters(), old => old.Header.Digest == charter.Header.Previous);

    /// <summary>Finds this folder's place in a charter that it can accept; null if it leaves the circle.</summary>
    /// <exception cref="InvalidDataException">It is the charter of another circle, or of other participants.</exception>
    public CircleParticipant? Check(Charter charter)
    {
        if (ReadCharters() is [var first, ..] && first.Circle != charter.Circle)
            throw new InvalidDataException(
                $"{Location} belongs to the circle {first.Circle}, but this is the charter of {charter.Circle}. Give each circle a folder of its own."
            );
        _ = Newest;
        var self = FindIn(charter.Participants)?.Self;
        return (self, FindIn(FindPrevious(charter)?.Participants ?? [])?.Self) switch
        {
            (null, not { IsGuest: false }) => throw new InvalidDataException(
                $"The charter has no keys of {Location}. Give its drafter your card, and ask for another charter."
            ),
            ({ IsGuest: true }, { IsGuest: false }) => throw new InvalidDataException(
                $"The host in {Location} must approve this renewal as a party. To become a guest, create keys in another folder, and ask for a charter with that card."
            ),
            _ => self,
        };
    }

    /// <summary>Keeps a charter for all later starts. Another draft of its version is no longer approved.</summary>
    public void Accept(Charter charter)
    {
        var file = Path.Combine(PrivateFiles.CreateDirectory(Charters).FullName, $"{charter.Version}.json");
        if (Array.Find(ReadCharters(), old => old.Version == charter.Version) is { } rival)
        {
            if (rival.Fingerprint == charter.Fingerprint)
                return;
            File.Move(file, $"{file}.replaced-{Guid.CreateVersion7():N}");
        }

        charter.Save(file);
    }

    public void Dispose() => _keys.ForEach(static keys => keys.Dispose());

    private string KeysFile(int number) => Path.Combine(Location, $"{KeysPrefix}{number}.pem");
}

/// <summary>What a participant gives to the drafter of a charter.</summary>
internal sealed record CardFile(string Name, string Card)
{
    public static JsonSerializerOptions Json { get; } =
        new(JsonSerializerOptions.Strict) { PropertyNamingPolicy = JsonNamingPolicy.CamelCase };

    /// <exception cref="InvalidDataException">The file is not a card.</exception>
    public static CardFile Load(string path)
    {
        try
        {
            return JsonSerializer.Deserialize<CardFile>(InputFile.ReadText(path, TextKind.Key), Json)
                ?? throw new JsonException();
        }
        catch (JsonException failure)
        {
            throw new InvalidDataException($"{path} is not a card of 'pbft grains circle keys'.", failure);
        }
    }
}
