using System.Text.RegularExpressions;
using System.Xml.Linq;
using OrleansPbft.Admin;

namespace OrleansPbft.Tests.Reference;

/// <summary>Generates diagnosis.md from the comments of the classes that report findings, and of alerts.yml.</summary>
public sealed partial class DiagnosisReferenceTests
{
    private const string Project = "src/OrleansPbft.Admin";

    internal static IEnumerable<string> FindingCodes => Findings.SelectMany(Comments.CodesOf);

    private static IEnumerable<XElement> Findings => Comments.In(typeof(Doctor).Assembly, "finding");

    [Fact]
    public void The_page_is_current()
    {
        var rules = File.ReadAllText(Path.Combine(Repository.Root, "deploy/prometheus/alerts.yml")).Split("- alert: ")[
            1..
        ];
        Assert.All(rules, static rule => Assert.Matches(Alert(), rule));
        var alerts = rules
            .Select(static rule => Alert().Match(rule).Groups)
            .ToLookup(
                static alert => alert["severity"].Value,
                static alert => GeneratedPage.Item([alert["name"].Value], alert["when"].Value)
            );

        GeneratedPage.AssertCurrent(
            "diagnosis",
            new()
            {
                ["findings"] =
                    from finding in Findings.OrderBy(
                        static finding => Comments.CodesOf(finding)[0],
                        StringComparer.Ordinal
                    )
                    select GeneratedPage.Item(Comments.CodesOf(finding), Comments.ToMarkdown(finding)),
                ["critical"] = alerts["critical"],
                ["warning"] = alerts["warning"],
            }
        );
    }

    [Fact]
    public void The_comments_explain_the_findings_that_the_source_has()
    {
        string[] reported =
        [
            .. ShippedSource.Matches(Project, NewFinding()).Select(static code => code.Groups[1].Value),
        ];

        Assert.True(reported.Length > 20);
        Assert.Empty(reported.Except(FindingCodes));
        Assert.Empty(FindingCodes.Except(ShippedSource.CodesIn(ShippedSource.Files(Project))));
    }

    [GeneratedRegex(@"\bnew(?: Finding)?\(\s*""([a-z-]+)"",")]
    private static partial Regex NewFinding();

    [GeneratedRegex(@"^(?<name>\w+)\s+# When (?<when>[^\r\n]+)[\s\S]+?severity: (?<severity>warning|critical)")]
    private static partial Regex Alert();
}
