namespace OrleansPbft.Values.Tests;

/// <summary>The program before or after its edits.</summary>
internal enum Release
{
    Old,
    New,
}

/// <summary>Where the guide promises that an edit works. Elsewhere a value may be refused, but never changed.</summary>
internal enum Promise
{
    None,
    StoredData,
    StoredDataAndCallers,
}

/// <summary>One thing in both releases.</summary>
internal sealed record Pair<T>(T Old, T New)
{
    public Pair(Func<Release, T> create)
        : this(create(Release.Old), create(Release.New)) { }

    public T this[Release release] => release == Release.Old ? Old : New;

    public static implicit operator Pair<T>(T unchanged) => new(unchanged, unchanged);
}

/// <summary>A generated type in both releases, with a model of what its edit means.</summary>
/// <param name="Name">The type in C#.</param>
/// <param name="Draw">
/// Draws a value that the given release can write. Returns what the value is in each release, in the
/// <see cref="Notation"/>.
/// </param>
/// <param name="IsKey">True if sets and dictionaries can hash and sort the values.</param>
internal sealed record Shape(Pair<string> Name, Func<Release, Pair<string>> Draw, bool IsStruct, bool IsKey = false)
{
    /// <summary>
    /// Stands for a part that the reader's type cannot hold. A value with such a part must be refused.
    /// </summary>
    public const string Lost = "<lost>";

    /// <summary>
    /// Stands for a member that was removed, but not retired. Only the reader of a result may skip it.
    /// </summary>
    public const string Unknown = "\"<unknown>\"";
}

/// <summary>A type with one edit somewhere inside. Each case has a namespace and a grain with its name.</summary>
internal sealed record Case(string Name, string Edit, Promise Promise, Shape Type, Pair<string> Declarations)
{
    private const int MaxChars = 6000; // an answer of the outbox has the value twice, and at most 16 KiB

    /// <summary>Draws a value that is small enough for every use.</summary>
    public Pair<string> Draw(Release writer) =>
        Type.Draw(writer) is { New.Length: < MaxChars } value ? value : Draw(writer);

    public override string ToString() =>
        $"""
            {Name}, with the edit '{Edit}'
            The old type is {Type.Name.Old}
            {Declarations.Old}
            The new type is {Type.Name.New}
            {string.Join('\n', Declarations.New.Split('\n').Except(Declarations.Old.Split('\n')))}
            """;
}
