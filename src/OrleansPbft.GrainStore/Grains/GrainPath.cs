namespace OrleansPbft.GrainStore;

/// <summary>Identifies a grain, such as <c>Account/alice</c>.</summary>
/// <param name="Key">Its key, in its canonical form.</param>
internal readonly record struct GrainPath(string Name, string Key)
{
    /// <summary>
    /// The storage key prefix for the data that is stored separately from the grain's fields and states, such as
    /// collection entries and reminders. The prefix includes the length of the grain's key, because that key may
    /// contain slashes.
    /// </summary>
    public string Prefix => string.Create(CultureInfo.InvariantCulture, $"{Name}/{Key.Length}/{Key}/");

    /// <summary>Parses the format of <see cref="ToString"/>. Returns null if the text has no slash.</summary>
    public static GrainPath? Parse(string text) =>
        text.IndexOf('/') is >= 0 and var slash ? new(text[..slash], text[(slash + 1)..]) : null;

    /// <summary>Reads the <see cref="Prefix"/> with which a text begins.</summary>
    public static GrainPath OfPrefix(string text)
    {
        var parts = text.Split('/', 3);
        return new(parts[0], parts[2][..int.Parse(parts[1], CultureInfo.InvariantCulture)]);
    }

    public override string ToString() => $"{Name}/{Key}";
}
