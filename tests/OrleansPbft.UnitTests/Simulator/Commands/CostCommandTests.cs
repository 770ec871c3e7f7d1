using System.Xml.Linq;
using OrleansPbft.Simulator.Commands;
using OrleansPbft.Tests;

namespace OrleansPbft.Simulator.Tests.Commands;

/// <summary>
/// The cost of a request, from the command line: the measured numbers match the formula, and the plot and
/// docs/internals/performance.md show them.
/// </summary>
public sealed class CostCommandTests : IDisposable
{
    private static readonly XNamespace Svg = "http://www.w3.org/2000/svg";

    private readonly DirectoryInfo _directory = Directory.CreateTempSubdirectory("orleanspbft-cost-");

    [Fact]
    [Trait("Category", "Nightly")]
    [Trait("Category", "Sweep")]
    public async Task The_json_output_has_the_measurements_and_the_formula_and_is_reproducible()
    {
        string[] arguments = ["cost", "--from", "4", "--to", "7", "--batch", "1,3", "--requests", "6", "--json"];
        var run = await SimulatorRun.OfAsync(arguments);

        Assert.Equal(ExitCode.Done, run.ExitCode);
        Assert.Equal(run.Output, (await SimulatorRun.OfAsync(arguments)).Output);
        Assert.True(run.Json.GetProperty("equal").GetBoolean());
        var points = run.Json.GetProperty("points").EnumerateArray().ToArray();
        Assert.Equal(4, points.Length);
        Assert.Equal(
            [(1, 4), (1, 7), (3, 4), (3, 7)],
            points.Select(static point => (point.GetProperty("batch").GetInt32(), point.GetProperty("n").GetInt32()))
        );
        Assert.All(points, static point =>
        {
            var (n, b) = (point.GetProperty("n").GetDouble(), point.GetProperty("batch").GetDouble());
            Assert.Equal(
                Math.Round((2 * n * (n - 1) / b) + n + 1, 4),
                point.GetProperty("perRequest").GetProperty("messages").GetDouble()
            );
            Assert.Equal(point.GetProperty("formula").GetRawText(), point.GetProperty("perRequest").GetRawText());
            Assert.Equal(
                Math.Round(n * (n - 1) / (128 * b), 4),
                point.GetProperty("checkpointPerRequest").GetProperty("messages").GetDouble()
            );
            Assert.Equal(b > 1 ? 6 : 5, point.GetProperty("latencyDelays").GetProperty("max").GetDouble());
            Assert.Empty(point.GetProperty("differences").EnumerateArray());
        });
    }

    [Fact]
    public async Task The_text_has_a_row_for_each_cluster_and_for_each_kind_of_message()
    {
        var run = await SimulatorRun.OfAsync("cost", "--from", "4", "--to", "4", "--batch", "1", "--requests", "4");

        Assert.Equal(ExitCode.Done, run.ExitCode);
        Assert.Matches(@"\n *4 +1 +1 +29 +29 +[\d,]+ +[\d,]+ +2 +2 +29 +29 +5 +5 +0\.094\n", run.Output);
        Assert.Matches(@"\n *1 +Prepare +9 +9 +", run.Output);
        Assert.Contains(
            "the measurements match the formula, by kind and to the byte, in all 1 clusters",
            run.Output,
            StringComparison.Ordinal
        );
    }

    [Fact]
    [Trait("Category", "Nightly")]
    [Trait("Category", "Sweep")]
    public async Task The_plot_is_svg_with_a_dot_for_each_number_and_names_for_its_axes()
    {
        var path = Path.Combine(_directory.FullName, "cost.svg");
        var run = await SimulatorRun.OfAsync(
            "cost",
            "--from",
            "4",
            "--to",
            "10",
            "--batch",
            "1,4",
            "--requests",
            "4",
            "--svg",
            path
        );
        var first = await File.ReadAllTextAsync(path, TestContext.Current.CancellationToken);
        await SimulatorRun.OfAsync(
            "cost",
            "--from",
            "4",
            "--to",
            "10",
            "--batch",
            "1,4",
            "--requests",
            "4",
            "--seed",
            "9",
            "--svg",
            path
        );

        Assert.Equal(ExitCode.Done, run.ExitCode);
        Assert.Equal(first, await File.ReadAllTextAsync(path, TestContext.Current.CancellationToken));
        var svg = XDocument.Parse(first).Root!;
        var texts = svg.Descendants(Svg + "text").Select(static text => text.Value).ToArray();
        Assert.All(
            (string[])
                [
                    "Messages for each request",
                    "Bytes for each request",
                    "Signatures made for each request",
                    "MACs made for each request",
                    "message delays",
                    "4 requests in a batch",
                ],
            text => Assert.Contains(text, texts)
        );
        Assert.Equal(5, texts.Count(static text => text == "n, replicas"));

        Assert.Equal(3 * 2 * 5, svg.Descendants(Svg + "circle").Count()); // three sizes, two batches, five panels
        Assert.Contains("prefers-color-scheme: dark", first, StringComparison.Ordinal);
        Assert.Contains($"plot: {path}\n", run.Output, StringComparison.Ordinal);
    }

    /// <summary>
    /// The command that docs/internals/performance.md names made that page. This test measures its rows for 4 and 7 replicas
    /// again.
    /// </summary>
    [Fact]
    [Trait("Category", "Nightly")]
    [Trait("Category", "Sweep")]
    public async Task The_cost_page_matches_the_measurements()
    {
        var run = await SimulatorRun.OfAsync("cost", "--from", "4", "--to", "7");
        var page = Rows(
                await File.ReadAllTextAsync(
                    Path.Combine(Repository.Root, "docs", "internals", "performance.md"),
                    TestContext.Current.CancellationToken
                )
            )
            .ToHashSet();

        var rows = Rows(run.Output).ToArray();
        Assert.Equal(3 * 2, rows.Length); // batch sizes times cluster sizes
        Assert.All(rows, row => Assert.Contains(row, page));
        Assert.True(File.Exists(Path.Combine(Repository.Root, "docs", "images", "cost.svg")));
    }

    [Theory]
    [InlineData("--from (7) must not be above --to (4)", "--from", "7", "--to", "4")]
    [InlineData("4 to 64 replicas, not 3", "--from", "3")]
    [InlineData("4 to 64 replicas, not 67", "--from", "64", "--to", "67")]
    [InlineData("'1,x' is not a list of batch sizes", "--batch", "1,x")]
    [InlineData("1 to 256 requests here, not 0", "--batch", "0")]
    [InlineData("At most 6 batch sizes", "--batch", "1,2,3,4,5,6,7")]
    [InlineData("1 to 8192 requests can be measured, not 0", "--requests", "0")]
    public async Task Invalid_cost_options_are_refused(string reason, params string[] arguments)
    {
        var run = await SimulatorRun.OfAsync(["cost", .. arguments]);

        Assert.Equal((ExitCode.Usage, ""), (run.ExitCode, run.Output));
        Assert.Contains(reason, run.Errors, StringComparison.Ordinal);
    }

    public void Dispose() => _directory.Delete(recursive: true);

    /// <summary>The lines that consist of numbers, whatever separates them.</summary>
    private static IEnumerable<string> Rows(string text) =>
        text.Split('\n')
            .Select(static line => line.Split([' ', '|'], StringSplitOptions.RemoveEmptyEntries))
            .Where(static words =>
                words.Length > 10 && words.All(static word => word.All(static c => char.IsDigit(c) || c is ',' or '.'))
            )
            .Select(static words => string.Join(' ', words));
}
