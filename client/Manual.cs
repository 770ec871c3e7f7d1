namespace OrleansPbft.ClientConsole;

/// <summary>The manual's pages, embedded so that messages can refer to the help for the same release.</summary>
internal static class Manual
{
    private const string Prefix = "manual/"; // the project file names the resources manual/FOLDER/NAME.md

    /// <summary>The folders, in the order in which a newcomer needs them.</summary>
    private static readonly string[] Folders = ["tutorials", "guides", "concepts", "reference", "internals"];

    public static IReadOnlyList<ManualPage> Pages { get; } =
    [
        .. from resource in typeof(Manual).Assembly.GetManifestResourceNames()
        where resource.StartsWith(Prefix, StringComparison.Ordinal)
        let path = resource.Split('/', '\\')
        orderby Array.IndexOf(Folders, path[1]), resource
        select new ManualPage(path[1], Path.GetFileNameWithoutExtension(path[2]), resource),
    ];
}

/// <param name="Name">The name of the page's file, without ".md". No two pages have the same name.</param>
internal sealed partial record ManualPage(string Folder, string Name, string Resource)
{
    public string ReadTitle() => Heading().Match(Read()).Groups["text"].Value;

    /// <summary>Reads the whole page, as Markdown.</summary>
    public string Read() =>
        InputFile
            .ReadText(typeof(Manual).Assembly.GetManifestResourceStream(Resource)!, Name, TextKind.Note)
            .ReplaceLineEndings("\n");

    /// <summary>Reads each section with its subsections. A section's name is the anchor that links to it use.</summary>
    public IEnumerable<(string Name, string Text)> ReadSections()
    {
        var page = Read();
        var headings = Heading().Matches(page).Where(static match => match.Groups["level"].Success).ToList();
        foreach (var heading in headings.Skip(1))
        {
            var next = headings.Find(later =>
                later.Index > heading.Index && later.Groups["level"].Length <= heading.Groups["level"].Length
            );
            var name = Punctuation().Replace(heading.Groups["text"].Value.ToLowerInvariant(), "").Replace(' ', '-');
            yield return (name, page[heading.Index..(next?.Index ?? page.Length)].TrimEnd() + "\n");
        }
    }

    // The second alternative consumes a block of code, in which # begins a comment.
    [GeneratedRegex("^(?<level>#+) (?<text>[^\n]+)|^ *```.*?^ *```", RegexOptions.Multiline | RegexOptions.Singleline)]
    private static partial Regex Heading();

    [GeneratedRegex(@"[^\w -]")]
    private static partial Regex Punctuation();
}
