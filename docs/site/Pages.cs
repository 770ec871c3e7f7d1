using System.Text;
using System.Text.Json;
using Markdig;
using Markdig.Syntax;
using Markdig.Syntax.Inlines;

namespace OrleansPbft.Site;

/// <summary>Copies the README and all that its links lead to, for DocFX.</summary>
/// <remarks>
/// The pages are plain Markdown, whose links also lead to source files and folders. Each of those becomes a page, so
/// the site needs no repository beside it. All paths are relative to the repository's root, with forward slashes.
/// </remarks>
internal sealed class Pages(SiteFolder site, ApiReference api)
{
    private const string Contents = "docs/README.md";

    private static readonly MarkdownPipeline Parser = new MarkdownPipelineBuilder()
        .UsePipeTables()
        .UsePreciseSourceLocation()
        .Build();
    private static readonly string[] ImageExtensions = [".png", ".svg", ".webp"];

    private readonly HashSet<string> _files = SiteFolder.ListRepository();
    private readonly HashSet<string> _reached = [];
    private readonly Queue<string> _waiting = [];
    private readonly List<string> _brokenLinks = [];

    public int Count => _reached.Count;

    /// <summary>The pages that <c>pbft docs</c> has too.</summary>
    private IEnumerable<string> Manual =>
        _files.Where(static file => file.Split('/') is ["docs", _, _] && IsMarkdown(file));

    public void Copy()
    {
        Reach("README.md");
        WriteNavigation();
        while (_waiting.TryDequeue(out var path))
        {
            if (IsImage(path))
                File.Copy(Path.Combine(SiteFolder.Repository, path), site.GetInput(path));
            else
                File.WriteAllText(site.GetInput(GetPagePath(path)), RewriteLinks(path, GetMarkdown(path)));
        }

        SiteException.ThrowIfAny("These links lead nowhere:", _brokenLinks);
    }

    public string FindInManual(string name) =>
        Manual.FirstOrDefault(file => Path.GetFileNameWithoutExtension(file) == name)
        ?? throw new SiteException($"A comment names 'pbft docs {name}', but the manual has no such page.");

    /// <summary>
    /// Makes the navigation from docs/README.md. A heading of level 2 is a tab, one of level 3 is a group in its side
    /// bar, and the first link of a list item is a page.
    /// </summary>
    private void WriteNavigation()
    {
        List<Entry> tabs = [];
        List<Entry> group = [];
        var unlisted = Manual.ToHashSet();
        foreach (var block in Markdown.Parse(Read(Contents), Parser))
        {
            if (block is HeadingBlock { Level: 2 or 3 } heading)
                (heading.Level == 2 ? tabs : tabs[^1].Items!).Add(new(GetText(heading.Inline!), Items: group = []));
            if (block is not ListBlock list)
                continue;
            foreach (var link in list.Select(static item => item.Descendants<LinkInline>().First()))
            {
                var path = Resolve(Contents, link.Url!);
                unlisted.Remove(path);
                group.Add(new(GetText(link), $"../../{GetPagePath(path)}"));
            }
        }

        SiteException.ThrowIfAny($"{Contents} does not list these pages:", unlisted);
        foreach (var tab in tabs)
            WriteTableOfContents($"{GetFolder(tab)}toc.yml", tab.Items!);
        WriteTableOfContents(
            "toc.yml",
            [.. tabs.Select(tab => new Entry(tab.Name, GetFolder(tab))), new("API", "api/", TopicUid: "OrleansPbft")]
        );

        static string GetFolder(Entry tab) => $"docs/{tab.Name.ToLowerInvariant()}/";
    }

    // JSON is also YAML.
    private void WriteTableOfContents(string path, List<Entry> entries) =>
        File.WriteAllText(site.GetInput(path), JsonSerializer.Serialize(entries, JsonSerializerOptions.Web));

    /// <summary>Reads a page, or makes one that shows a source file or lists a folder.</summary>
    private string GetMarkdown(string path)
    {
        if (IsMarkdown(path))
            return Read(path);
        if (_files.Contains(path))
            return $"# {path}\n\n`````{GetLanguage(path)}\n{Read(path)}\n`````\n";
        var links = GetFilesBelow(path)
            .Order(StringComparer.Ordinal)
            .Select(file => $"* [{file[(path.Length + 1)..]}]({GetRelativePath(path, file)})\n");
        return $"# {path}\n\n{string.Concat(links)}";
    }

    /// <summary>Points each link to its target's page, and links the first mention of a public type to its API.</summary>
    private string RewriteLinks(string path, string markdown)
    {
        var document = Markdown.Parse(markdown, Parser);
        List<(SourceSpan Span, string Text)> edits = [];
        foreach (var link in document.Descendants<LinkInline>())
        {
            if (link.Url!.Contains(':', StringComparison.Ordinal) || link.Url.StartsWith('#'))
                continue;
            var target = Resolve(path, link.Url);
            if (!Reach(target))
                _brokenLinks.Add($"{path}:{link.Line + 1}: {link.Url}");
            var anchor = link.Url.Split('#') is [_, var name] ? $"#{name}" : "";
            edits.Add((link.UrlSpan, GetRelativePath(GetPagePath(path), GetPagePath(target)) + anchor));
        }

        var mentions = document
            .Descendants<ParagraphBlock>()
            .SelectMany(static paragraph => paragraph.Inline!.Descendants<CodeInline>())
            .Where(static code => !code.ContainsParentOfType<LinkInline>())
            .DistinctBy(static code => code.Content);
        foreach (var code in mentions)
        {
            if (api.FindType(code.Content) is { } id)
                edits.Add((code.Span, $"[`{code.Content}`](xref:{Uri.EscapeDataString(id)})"));
        }

        var text = new StringBuilder(markdown);
        foreach (var (span, replacement) in edits.OrderByDescending(static edit => edit.Span.Start))
            text.Remove(span.Start, span.Length).Insert(span.Start, replacement);
        return text.ToString();
    }

    /// <summary>Queues a file or folder, unless a link has led there before. Returns false if it does not exist.</summary>
    private bool Reach(string path)
    {
        if (!_files.Contains(path) && !GetFilesBelow(path).Any())
            return false;
        if (_reached.Add(path))
            _waiting.Enqueue(path);
        return true;
    }

    /// <summary>Gets the path that a link leads to. A folder with a README stands for that page.</summary>
    private string Resolve(string page, string link)
    {
        var path = new Uri(new($"http://site/{page}"), link).LocalPath.Trim('/');
        return _files.Contains($"{path}/README.md") ? $"{path}/README.md" : path;
    }

    private IEnumerable<string> GetFilesBelow(string folder) =>
        _files.Where(file => file.StartsWith($"{folder}/", StringComparison.Ordinal));

    /// <summary>Gets the path of a file's page in DocFX's input. Web servers hide names that begin with a dot.</summary>
    private static string GetPagePath(string path) =>
        IsImage(path) ? path
        : Path.GetFileName(path) == "README.md" ? $"{path[..^"README.md".Length]}index.md"
        : IsMarkdown(path) ? path
        : $"source/{$"/{path}".Replace("/.", "/_", StringComparison.Ordinal)[1..]}.md";

    private static string GetRelativePath(string page, string target) =>
        string.Concat(Enumerable.Repeat("../", page.Count('/'))) + target;

    private static string GetLanguage(string path) =>
        Path.GetExtension(path) switch
        {
            "" => "sh",
            ".csproj" or ".props" or ".targets" => "xml",
            ".service" => "ini",
            ".cs" or ".css" or ".go" or ".html" or ".js" or ".json" or ".sh" or ".ts" or ".yaml" or ".yml" =>
                Path.GetExtension(path)[1..],
            _ => "text",
        };

    private static string GetText(ContainerInline inline) =>
        string.Concat(
            inline.Descendants<LeafInline>().Select(static leaf => (leaf as CodeInline)?.Content ?? $"{leaf}")
        );

    private static string Read(string path) => File.ReadAllText(Path.Combine(SiteFolder.Repository, path));

    private static bool IsMarkdown(string path) => Path.GetExtension(path) == ".md";

    private static bool IsImage(string path) => ImageExtensions.Contains(Path.GetExtension(path));

    /// <summary>An entry of a table of contents of DocFX: a link, or a group of entries.</summary>
    /// <param name="TopicUid">For a tab, the page that it opens, if that is not its first page.</param>
    private sealed record Entry(string Name, string? Href = null, List<Entry>? Items = null, string? TopicUid = null);
}
