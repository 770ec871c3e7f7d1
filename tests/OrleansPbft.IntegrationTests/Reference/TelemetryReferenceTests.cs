using System.Globalization;
using System.Text.RegularExpressions;
using System.Xml.Linq;
using OrleansPbft.Client;
using OrleansPbft.Core;

namespace OrleansPbft.Tests.Reference;

/// <summary>Generates telemetry.md from the names of spans and attributes, the instruments and the log messages.</summary>
public sealed partial class TelemetryReferenceTests
{
    [Fact]
    public void The_page_is_current()
    {
        Dictionary<string, IEnumerable<string>> blocks = new()
        {
            ["spans"] = ItemsOf(typeof(SpanNames)),
            ["attributes"] = ItemsOf(typeof(PbftTelemetry)),
            ["metrics"] =
                from instrument in Instruments
                    .All()
                    .OrderBy(static instrument => instrument.Name, StringComparer.Ordinal)
                select GeneratedPage.Item(
                    [instrument.Name],
                    Instruments.AttributeName().Replace(instrument.Description!, "`$0`"),
                    Instruments.KindOf(instrument) + (instrument.Unit is ['{', ..] ? "" : $", {instrument.Unit}")
                ),
            ["causes"] =
                from cause in Comments.ConstantsOf(typeof(SuspicionCause))
                where cause.Name != nameof(SuspicionCause.None)
                select GeneratedPage.Item([cause.Name], Comments.SummaryOf(cause)),
        };
        foreach (var topic in LogEntries().GroupBy(static entry => TopicOf(entry.Id), static entry => entry.Line))
            blocks.Add(topic.Key, topic);

        GeneratedPage.AssertCurrent("telemetry", blocks);
    }

    [Fact]
    public void Every_log_message_is_read_and_has_an_id_of_its_own() =>
        Assert.Equal(
            ShippedSource.Matches("src", LogAttribute()).Count(),
            ShippedSource.Matches("src", LogMessage()).DistinctBy(static entry => entry.Groups["id"].Value).Count()
        );

    /// <summary>Leaves out the constants that name the meter and the sources, which begin with a capital.</summary>
    private static IEnumerable<string> ItemsOf(Type names) =>
        from field in Comments.ConstantsOf(names)
        let name = (string)field.GetRawConstantValue()!
        where char.IsLower(name[0])
        select GeneratedPage.Item([name], Comments.SummaryOf(field));

    /// <summary>
    /// Each entry with a comment, and each other from Warning up with the first sentence of its message. This reads the
    /// source, because the generator of <c>[LoggerMessage]</c> replaces the comments in the compiler's file.
    /// </summary>
    private static IEnumerable<(int Id, string Line)> LogEntries() =>
        from entry in ShippedSource.Matches("src", LogMessage())
        let id = int.Parse(entry.Groups["id"].Value, CultureInfo.InvariantCulture)
        let level = entry.Groups["level"].Value
        let comment = string.Concat(entry.Groups["comment"].Captures)
        where comment != "" || level is not ("Debug" or "Information")
        let text = comment == ""
            ? $"{entry.Groups["sentence"]}."
            : Comments.ToMarkdown(XElement.Parse(comment, LoadOptions.PreserveWhitespace))
        orderby id
        select (id, GeneratedPage.Item([$"{id}"], text, level));

    private static string TopicOf(int id) =>
        id switch
        {
            (>= 1200 and < 1300) or (>= 1460 and < 1470) or (>= 2080 and < 2090) => "log-calls",
            >= 1300 and < 1400 => "log-epochs",
            (>= 1410 and < 1420) or >= 4000 => "log-outside",
            >= 1470 and < 1480 => "log-operators",
            _ => "log-health",
        };

    [GeneratedRegex(@"\[LoggerMessage\(")]
    private static partial Regex LogAttribute();

    [GeneratedRegex(
        """(?m)^(?: *///(?<comment>.*\n))* *\[LoggerMessage\(\s*(?:EventId = )?(?<id>\d+),\s*(?:(?:Level = )?LogLevel\.(?<level>\w+),\s*)?(?:Message = )?"(?<sentence>.*?)(?:\.[ {"]|")"""
    )]
    private static partial Regex LogMessage();
}
