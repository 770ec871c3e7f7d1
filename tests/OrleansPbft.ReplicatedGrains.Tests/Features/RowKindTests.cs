using System.Text.RegularExpressions;
using OrleansPbft.Services;
using OrleansPbft.Tests;

namespace OrleansPbft.ReplicatedGrains.Tests;

/// <summary>Checks the register of the kinds of rows. The simulator checks that each row of its runs has a kind.</summary>
public sealed partial class RowKindTests
{
    [Fact]
    public void Each_prefix_is_spelled_once_in_the_product_and_has_a_kind()
    {
        // These name logs and subjects of histories, and so are only a later part of keys. Inherited keys are in another table.
        // No disclosed value outlasts its call.
        string[] names = ["~changes", "~disclosed/", "~inherited/", "~names", "~observers", "~stream:"];
        string[] folders = ["src", "client"];

        var spelled = folders
            .SelectMany(static folder =>
                Directory.EnumerateFiles(Path.Combine(Repository.Root, folder), "*.cs", SearchOption.AllDirectories)
            )
            .SelectMany(static file => TextWithTilde().Matches(File.ReadAllText(file)))
            .Select(static match => match.Groups[1].Value);

        Assert.Equal(GrainRows.All.Select(static kind => kind.Prefix).Concat(names).Order(), spelled.Order());
    }

    [Fact]
    public void No_kind_hides_another() =>
        Assert.All(GrainRows.All, static kind => Assert.Same(kind, GrainRows.KindOf(kind.Prefix)));

    [Fact]
    public void A_recovery_knows_the_prefix_of_each_kind_that_it_must_report() =>
        Assert.Equal(
            GrainRows
                .All.Where(static kind => kind.Recovery == OnRecovery.Report)
                .Select(static kind => kind.Prefix)
                .Order(),
            typeof(ReportedRows).GetFields().Select(static prefix => $"{prefix.GetRawConstantValue()}").Order()
        );

    [Fact]
    public void The_reference_lists_each_kind_with_its_rules()
    {
        var page = File.ReadAllLines(Path.Combine(Repository.Root, "docs", "reference", "stored-format.md"));

        Assert.Equal(
            GrainRows.All.Select(static kind =>
                $"| `{kind.Prefix}` | {kind.Import} | {kind.Quota} | {kind.Recovery} |"
            ),
            page.SkipWhile(static line => line != "## Kinds of rows")
                .SkipWhile(static line => !line.StartsWith("| `~", StringComparison.Ordinal))
                .TakeWhile(static line => line.Length > 0)
        );
    }

    [GeneratedRegex(@"""(~[a-z][-a-z]*[/:]?)")]
    private static partial Regex TextWithTilde();
}
