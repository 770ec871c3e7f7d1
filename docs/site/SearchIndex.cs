using System.Text.Json.Nodes;
using System.Text.RegularExpressions;

namespace OrleansPbft.Site;

/// <summary>The texts that the site's search reads. template/public/main.js prepares the queries.</summary>
internal static partial class SearchIndex
{
    /// <summary>
    /// DocFX 2.81 splits text only at spaces, hyphens, dots and parentheses, so it would not find the name in
    /// <c>IReplicatedList&lt;T&gt;</c> or <c>Pbft:Replicas</c>. This puts a space without width after the other punctuation of code.
    /// </summary>
    public static void SeparateNames(SiteFolder site)
    {
        var file = Path.Combine(site.Html, "index.json");
        var index = JsonNode.Parse(File.ReadAllText(file))!.AsObject();
        foreach (var (_, page) in index)
        {
            foreach (var field in (string[])["title", "summary"])
                page![field] = Punctuation().Replace((string?)page[field] ?? "", "$0\uFEFF");
        }

        File.WriteAllText(file, index.ToJsonString());
    }

    [GeneratedRegex(@"(?<=\w)[^\w\s.()'-]+(?=\w)")]
    private static partial Regex Punctuation();
}
