using System.Text.RegularExpressions;
using System.Xml.Linq;
using OrleansPbft.Server;

namespace OrleansPbft.Tests.Reference;

/// <summary>
/// Generates errors.md from the comments of the exceptions and of <see cref="ProblemMapper"/>, and from
/// <see cref="BuiltInErrorTexts"/>.
/// </summary>
public sealed partial class ErrorReferenceTests
{
    internal static IEnumerable<string> HttpCodes => HttpErrors.SelectMany(Comments.CodesOf);

    private static IEnumerable<XElement> HttpErrors => Comments.In(typeof(ProblemMapper).Assembly, "error");

    [Fact]
    public void The_page_is_current() =>
        GeneratedPage.AssertCurrent(
            "errors",
            new()
            {
                ["exceptions"] =
                    from type in typeof(PbftException)
                        .Assembly.GetExportedTypes()
                        .OrderBy(static type => type.Name, StringComparer.Ordinal)
                    where type.IsSubclassOf(typeof(PbftException))
                    select GeneratedPage.Item([type.Name], Comments.SummaryOf(type)),
                ["http"] =
                    from error in HttpErrors
                    select GeneratedPage.Item(
                        Comments.CodesOf(error),
                        Comments.ToMarkdown(error),
                        error.Attribute("status")!.Value.Replace(" ", ", ", StringComparison.Ordinal)
                    ),
                ["built-in"] =
                    from part in BuiltInErrorTexts.Table.Split("# ", StringSplitOptions.RemoveEmptyEntries)
                    let lines = part.Split('\n', StringSplitOptions.TrimEntries | StringSplitOptions.RemoveEmptyEntries)
                    select $"* **{lines[0]}:** {string.Join(", ", lines[1..].Select(static line => Describe(line.Split(':')[0])))}",
            }
        );

    [Fact]
    public void The_comments_explain_the_HTTP_codes_that_the_source_has()
    {
        string[] answered =
        [
            .. ShippedSource.Matches("src", Answer()).Select(static answer => $"{answer.Groups[1]} {answer.Groups[2]}"),
        ];
        var explained =
            from error in HttpErrors
            from status in error.Attribute("status")!.Value.Split(' ')
            from code in Comments.CodesOf(error)
            select $"{status} {code}";

        Assert.True(answered.Length > 20);
        Assert.Empty(answered.Except(explained));
        Assert.Empty(HttpCodes.Except(ShippedSource.CodesIn(ShippedSource.Files("src"))));
    }

    [Fact]
    public void Each_sentence_shows_exactly_the_arguments_that_it_names() =>
        Assert.All(BuiltInErrorTexts.ByCode.Keys, static code =>
        {
            var count = ArgumentsOf(code).Length;

            var sentence = new BuiltInError(code, [.. Enumerable.Range(0, 10).Select(static i => $"<{i}>")]).ToString();

            Assert.Equal(
                Enumerable.Range(0, count),
                Enumerable.Range(0, 10).Where(i => sentence.Contains($"<{i}>", StringComparison.Ordinal))
            );
        });

    private static string Describe(string code) =>
        ArgumentsOf(code) is [_, ..] arguments ? $"`{code}` ({string.Join(", ", arguments)})" : $"`{code}`";

    private static string[] ArgumentsOf(string code) =>
        [
            .. from argument in NamedArgument().Matches(BuiltInErrorTexts.ByCode[code])
            orderby argument.Value[1]
            select argument.Groups[1].Value,
        ];

    [GeneratedRegex(@"\{\d:([^}]+)\}")]
    private static partial Regex NamedArgument();

    /// <summary>A status, followed by the literal of a code.</summary>
    [GeneratedRegex(@"StatusCodes\.Status(\d{3})\w+(?:,| => \()\s*""([a-z-]+)""")]
    private static partial Regex Answer();
}
