using System.Globalization;
using System.Text.RegularExpressions;
using System.Xml.Linq;
using Microsoft.Playwright;
using static Microsoft.Playwright.Assertions;

namespace OrleansPbft.EndToEnd.Dashboard;

/// <summary>Compares the message sequence diagram of a new request with figure 1 of the PBFT paper.</summary>
[Collection(nameof(BrowserFixture))]
[Trait("Category", "Nightly")]
public abstract class SequenceTests(SiloFixture fixture, BrowserFixture browser)
{
    private static readonly XNamespace Svg = "http://www.w3.org/2000/svg";

    private protected SiloProcess Silo => fixture.Silo;

    private protected BrowserFixture Browser => browser;

    [Theory]
    [InlineData(ColorScheme.Light)]
    [InlineData(ColorScheme.Dark)]
    public async Task Each_phase_has_one_hue_in_column_arrows_bars_and_legend(ColorScheme scheme)
    {
        await using var page = await OpenWithRequestAsync("one", "hue");
        await page.Page.EmulateMediaAsync(new() { ColorScheme = scheme });

        foreach (var phase in (string[])["pre-prepare", "prepare", "commit", "reply"])
        {
            var column = await StylesAsync(page, $".band[data-phase={phase}] rect", "fill");
            Assert.Single(column);
            Assert.Equal(column, await StylesAsync(page, $".message[data-phase={phase}] .arrow", "stroke"));
            Assert.Equal(column, await StylesAsync(page, $".bar[data-phase={phase}] rect", "fill"));
            Assert.Equal(column, await StylesAsync(page, $"#legend [data-phase={phase}] .arrow", "stroke"));
        }
    }

    /// <summary>
    /// Simulates protanopia, deuteranopia and tritanopia with the matrices of Machado et al. (2009), and
    /// measures distances in Oklab, where about 0.02 is just noticeable.
    /// </summary>
    [Theory]
    [InlineData(ColorScheme.Light)]
    [InlineData(ColorScheme.Dark)]
    public async Task The_hues_of_one_diagram_differ_for_colour_blind_people(ColorScheme scheme)
    {
        await using var page = await Browser.OpenAsync(Silo.Address, new() { ColorScheme = scheme });
        string[][] diagrams =
        [
            ["request", "endorse", "pre-prepare", "prepare", "commit", "execute", "reply"],
            ["request", "endorse", "new-view", "prepare", "commit", "execute", "reply"],
            ["suspect", "view-change", "new-view"],
        ];

        var alike = await page.Page.EvaluateAsync<string[]>(
            """
            (diagrams) => {
              const visions = {
                normal: [[1, 0, 0], [0, 1, 0], [0, 0, 1]],
                protanopia: [[0.152, 1.053, -0.205], [0.115, 0.786, 0.099], [-0.004, -0.048, 1.052]],
                deuteranopia: [[0.367, 0.861, -0.228], [0.280, 0.673, 0.047], [-0.012, 0.043, 0.969]],
                tritanopia: [[1.256, -0.077, -0.179], [-0.078, 0.931, 0.148], [0.005, 0.691, 0.304]],
              };
              const times = (matrix, vector) => matrix.map((row) => row.reduce((sum, value, i) => sum + value * vector[i], 0));
              const probe = document.body.appendChild(document.createElement('i'));
              const seenWith = (vision, phase) => {
                probe.dataset.phase = phase;
                probe.style.color = 'color(from var(--hue) srgb-linear r g b)';
                const seen = times(visions[vision], getComputedStyle(probe).color.match(/ [\d.e-]+/g).map(Number));
                probe.style.color = `oklab(from color(srgb-linear ${seen.map((value) => Math.max(0, Math.min(1, value))).join(' ')}) l a b)`;
                return getComputedStyle(probe).color.match(/-?\d[\d.e-]*/g).map(Number);
              };
              const distance = (a, b) => Math.hypot(...a.map((value, i) => value - b[i]));
              return Object.keys(visions).flatMap((vision) => diagrams.flatMap((phases) => phases.flatMap((a, i) => phases.slice(0, i)
                .filter((b) => !(distance(seenWith(vision, a), seenWith(vision, b)) > 0.09)).map((b) => `${a} and ${b} with ${vision}`))));
            }
            """,
            diagrams
        );

        Assert.Empty(alike);
    }

    [Fact]
    public async Task In_real_time_arrows_point_forward_and_the_phases_begin_in_order_and_differ_in_their_dashes()
    {
        await using var page = await OpenWithRequestAsync("forward", "only");

        await page.Page.GetByRole(AriaRole.Radio, new() { Name = "Real time" }).CheckAsync();

        await Expect(page.Columns).ToHaveCountAsync(0);
        var dashes = await StylesAsync(page, ".message:not([data-phase=request]) .arrow", "strokeDasharray");
        Assert.Equal(4, dashes.Length);
        Assert.Equivalent(
            dashes,
            await StylesAsync(page, "#legend [data-phase] .arrow", "strokeDasharray"),
            strict: true
        );
        var arrows = await page
            .Diagram.Locator("path.arrow")
            .EvaluateAllAsync<string[]>("arrows => arrows.map(arrow => arrow.getAttribute('d'))");
        var commits = await FirstPlaceAsync(page, "commit");
        var prepares = await FirstPlaceAsync(page, "prepare");
        var proposals = await FirstPlaceAsync(page, "pre-prepare");

        Assert.All(arrows, static path =>
        {
            var numbers = path[1..].Split(['M', 'L', ' '], StringSplitOptions.RemoveEmptyEntries);
            Assert.True(
                double.Parse(numbers[2], CultureInfo.InvariantCulture)
                    >= double.Parse(numbers[0], CultureInfo.InvariantCulture),
                path
            );
        });
        Assert.True(proposals <= prepares && prepares <= commits, $"{proposals}, {prepares}, {commits}");
    }

    [Fact]
    public async Task Arrow_keys_belong_to_a_field_until_Enter_has_sent_it()
    {
        await using var page = await OpenWithRequestAsync("enter", "first");
        var field = page.Page.GetByLabel("Value", new() { Exact = true });

        await field.FillAsync("second");
        await field.PressAsync("ArrowLeft");
        await Expect(page.Caption).ToBeEmptyAsync();
        await field.PressAsync("Enter");
        await Expect(page.Answer).ToHaveTextAsync(new Regex(@"= second.*, in (\d\.\d\d|\d\d\.\d|\d{3}) m?s$"));
        await page.ShowsTraceAsync(await page.AnsweredSequenceAsync());
        await page.Page.Keyboard.PressAsync("ArrowRight");

        await Expect(page.Caption).ToContainTextAsync("REQUEST");
    }

    [Fact]
    public async Task The_time_axis_has_a_scale_on_a_phone_for_each_duration()
    {
        await using var page = await Browser.OpenAsync(Silo.Address);

        var fewest = await page.Page.EvaluateAsync<int>(
            """
            async () => {
              const { layOut } = await import(new URL('sequence-layout.js', document.querySelector('script[type=module]').src));
              const traceOf = (us) => ({ kind: 'checkpoint', replicas: 4, hosted: [], messages: [], phases: [{ endedUs: us }] });
              return Math.min(...Array.from({ length: 100 }, (_, i) => layOut(traceOf(1000 * (i + 1)), { width: 340, scale: 1, zoom: 1 }).time.ticks.length));
            }
            """
        );

        Assert.Equal(2, fewest);
    }

    /// <summary>A federation's backup executes requests that arrived elsewhere, so it has batches but no latency.</summary>
    [Fact]
    public async Task A_silo_without_a_latency_does_not_deny_the_requests_that_it_executed()
    {
        const string AsBackup = """
            const parse = JSON.parse;
            JSON.parse = (text) => parse(text, (name, value) => (name === 'latency' ? undefined : value));
            """;
        await using var page = await Browser.OpenAsync(Silo.Address, before: AsBackup);

        await page.PutAsync("from", "elsewhere");

        await Expect(page.Page.Locator("#latency-detail")).ToContainTextAsync("measured where requests arrive");
    }

    [Fact]
    public async Task The_names_of_the_replicas_stay_in_view_when_the_diagram_is_zoomed()
    {
        await using var page = await OpenWithRequestAsync("look", "closer");
        var scroller = page.Page.Locator("#diagram");
        await scroller.FocusAsync();

        await page.Page.Keyboard.PressAsync("+");
        await page.Page.Keyboard.PressAsync("+");
        await Expect(page.Page.Locator("#zoom-level")).ToHaveTextAsync("4×");
        await scroller.EvaluateAsync("diagram => { diagram.scrollLeft = diagram.scrollWidth; }");

        await Expect(page.Diagram.Locator("g.names")).ToHaveAttributeAsync("transform", new Regex("translate"));
        var name = (await page.Diagram.Locator("text.lane-name").First.BoundingBoxAsync())!;
        var frame = (await scroller.BoundingBoxAsync())!;
        Assert.InRange(name.X, frame.X, frame.X + 100);
        await page.Page.Keyboard.PressAsync("0");
        await Expect(page.Page.Locator("#zoom-level")).ToHaveTextAsync("1×");
    }

    [Fact]
    public async Task The_exported_svg_file_is_self_contained()
    {
        await using var page = await OpenWithRequestAsync("keep", "it");

        var download = await page.Page.RunAndWaitForDownloadAsync(() =>
            page.Page.GetByRole(AriaRole.Button, new() { Name = "Export SVG" }).ClickAsync()
        );

        Assert.Equal($"pbft-n{await page.AnsweredSequenceAsync()}.svg", download.SuggestedFilename);
        await using var stream = await download.CreateReadStreamAsync();
        var file = await XDocument.LoadAsync(stream, LoadOptions.None, TestContext.Current.CancellationToken);
        Assert.Equal(Svg + "svg", file.Root!.Name);
        var arrows = file.Descendants(Svg + "g")
            .Where(static group => group.Attribute("data-kind") is not null)
            .ToArray();
        Assert.Equal(DashboardPage.MessagesOf(4).Sum(static messages => messages.Count), arrows.Length);
        Assert.All(arrows, static arrow =>
            Assert.StartsWith(
                "rgb",
                arrow.Descendants(Svg + "path").First().Attribute("stroke")!.Value,
                StringComparison.Ordinal
            )
        );
        Assert.All(file.Descendants(), static element => Assert.Null(element.Attribute("class")));
        Assert.DoesNotContain("var(", file.ToString(), StringComparison.Ordinal);
    }

    private protected async Task<DashboardPage> OpenWithRequestAsync(string key, string value)
    {
        await Silo.SettledStatusAsync();
        var page = await Browser.OpenAsync(Silo.Address);
        await page.PutUntilAllTakePartAsync(4, key, value);
        return page;
    }

    /// <summary>The different values that the selected elements have for a property of their style.</summary>
    private static Task<string[]> StylesAsync(DashboardPage page, string selector, string property) =>
        page
            .Page.Locator(selector)
            .EvaluateAllAsync<string[]>(
                "(nodes, property) => [...new Set(nodes.map((node) => getComputedStyle(node)[property]))]",
                property
            );

    private static async Task<double> FirstPlaceAsync(DashboardPage page, string kind)
    {
        var places = await page.Arrows(kind)
            .Locator(".arrow")
            .EvaluateAllAsync<double[]>(
                "arrows => arrows.map(arrow => Number(/^M([\\d.]+)/.exec(arrow.getAttribute('d'))[1]))"
            );
        return places.Min();
    }
}

/// <summary>Adds what only a silo that sees all messages can draw.</summary>
public sealed class LocalSequenceTests(FaultySiloFixture fixture, BrowserFixture browser)
    : SequenceTests(fixture, browser),
        IClassFixture<FaultySiloFixture>
{
    [Fact]
    public async Task The_diagram_of_a_request_has_the_same_messages_as_in_the_paper()
    {
        await using var page = await OpenWithRequestAsync("figure", "one");

        foreach (var (kind, count) in DashboardPage.MessagesOf(4))
            await Expect(page.Arrows(kind)).ToHaveCountAsync(count);
        await Expect(page.Diagram.Locator("text.lane-name"))
            .ToHaveTextAsync(["client", "primary 0", "replica 1", "replica 2", "replica 3"]);
        await Expect(page.Columns).ToHaveTextAsync(["request", "pre-prepare", "prepare", "commit", "reply"]);
        await page.KeepsArrowsInColumnsAsync();
        await Expect(page.Diagram.Locator(".mark, .not-seen")).ToHaveCountAsync(0);
        await Expect(page.Caption).ToBeEmptyAsync(); // the hint at the keys is ordinary text
        Assert.Equal(4, await page.Diagram.Locator(".dot.executed").CountAsync());
        Assert.True(await page.Page.Locator("#diagram svg.waterfall .bar").CountAsync() >= 4 * 3);
    }

    [Fact]
    public async Task The_diagram_can_be_read_as_a_table()
    {
        await using var page = await OpenWithRequestAsync("read", "aloud");

        await page.Page.Locator("#message-table summary").ClickAsync();

        await Expect(page.Page.Locator("#message-rows tr"))
            .ToHaveCountAsync(DashboardPage.MessagesOf(4).Sum(static messages => messages.Count));
        await Expect(page.Page.Locator("#message-rows tr").First).ToContainTextAsync("request");
    }

    [Fact]
    public async Task Arrow_keys_step_through_the_diagram_from_the_request_to_the_last_reply()
    {
        await using var page = await OpenWithRequestAsync("step", "by step"); // the focus is on Put

        await page.Page.Keyboard.PressAsync("ArrowRight");
        await Expect(page.Page.Locator("#step-number")).ToContainTextAsync("step 1 of ");
        await Expect(page.Caption).ToContainTextAsync("REQUEST from the client to replica 0");
        await Expect(page.Diagram.Locator(".message[data-step=now]")).ToHaveCountAsync(1);

        await page.Page.Keyboard.PressAsync("ArrowRight");
        await Expect(page.Caption)
            .ToContainTextAsync("PRE-PREPARE from replica 0 to replica 1, replica 2 and replica 3");
        await Expect(page.Diagram.Locator(".message[data-step=now]")).ToHaveCountAsync(3);
        await Expect(page.Diagram.Locator(".message[data-step=past]")).ToHaveCountAsync(1);
        await Expect(page.Page.Locator("#explanation")).ToContainTextAsync("a sequence number");

        await page.Page.Keyboard.PressAsync("ArrowLeft");
        await Expect(page.Caption).ToContainTextAsync("REQUEST");
        await page.Page.Locator("#diagram").PressAsync("End");
        await Expect(page.Diagram.Locator(".message[data-step]")).ToHaveCountAsync(0);
        await page.Page.Keyboard.PressAsync("ArrowLeft");
        await Expect(page.Caption).ToContainTextAsync("REPLY from replica");
    }
}

public sealed class MemberSequenceTests(MemberFixture fixture, BrowserFixture browser)
    : SequenceTests(fixture, browser),
        IClassFixture<MemberFixture>;
