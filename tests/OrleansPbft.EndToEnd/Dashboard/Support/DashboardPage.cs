using System.Collections.Concurrent;
using System.Globalization;
using Microsoft.Playwright;
using OrleansPbft.Tests;
using static Microsoft.Playwright.Assertions;

namespace OrleansPbft.EndToEnd.Dashboard;

/// <summary>
/// The dashboard in a browser's window, described by what a person sees, not by how the page is made.
/// </summary>
internal sealed class DashboardPage(IBrowserContext window, Uri silo) : IAsyncDisposable
{
    private const int MaxAttempts = 20;

    private readonly ConcurrentQueue<string> _complaints = [];
    private readonly ConcurrentQueue<string> _requests = [];

    public IPage Page { get; private set; } = null!;

    /// <summary>
    /// Everything that the browser complained about: script errors, violations of the page's policy, and resources that
    /// did not load.
    /// </summary>
    public IReadOnlyCollection<string> Complaints => _complaints;

    /// <summary>Everything that the page requested.</summary>
    public IReadOnlyCollection<string> Requests => _requests;

    public ILocator Diagram => Page.Locator("#diagram svg.sequence");

    public ILocator ConnectionState => Page.Locator("#connection");

    public ILocator Banner => Page.Locator("#banner");

    public ILocator Events => Page.Locator("#event-list li");

    public ILocator Answer => Page.Locator("#answer");

    /// <summary>The mark of the shown trace in the list.</summary>
    public ILocator Badge => Page.Locator("#trace-list [aria-selected=true] .anomalies");

    public ILocator Columns => Diagram.Locator(".band-name");

    public ILocator Caption => Page.Locator("#caption");

    /// <summary>The link to one of the page's views.</summary>
    public ILocator Tab(string name) => Page.GetByRole(AriaRole.Navigation).GetByText(name);

    /// <summary>Loads the page.</summary>
    public async Task OpenAsync()
    {
        Page = await window.NewPageAsync();
        Page.SetDefaultTimeout((float)SafetyNet.Limit.TotalMilliseconds);
        Page.PageError += (_, error) => _complaints.Enqueue(error);
        Page.Console += (_, message) =>
        {
            if (message.Type is "error" or "warning")
                _complaints.Enqueue($"{message.Type}: {message.Text} ({message.Location})");
        };
        Page.Request += (_, request) => _requests.Enqueue(request.Url);
        await Page.GotoAsync(silo.ToString());
    }

    /// <summary>Waits until the page follows the silo and has loaded everything that it shows.</summary>
    public async Task WaitUntilLiveAsync()
    {
        await Expect(ConnectionState).ToHaveTextAsync("live");
        await Expect(Page.Locator("body")).ToHaveAttributeAsync("data-ready", "true");
        await Expect(Page.Locator("#replica-rows tr").First).ToBeVisibleAsync();
    }

    /// <summary>Writes a key in the page's own panel, and waits for the answer.</summary>
    public async Task PutAsync(string key, string value)
    {
        await Page.GetByLabel("Key", new() { Exact = true }).FillAsync(key);
        await Page.GetByLabel("Value", new() { Exact = true }).FillAsync(value);
        await Page.GetByRole(AriaRole.Button, new() { Name = "Put", Exact = true }).ClickAsync();
        await Expect(Answer.Locator("strong")).ToHaveTextAsync($"{key} = {value}");
        await Expect(Answer).Not.ToHaveAttributeAsync("aria-busy", "true");
    }

    /// <summary>The sequence number of the last write, from its answer.</summary>
    public async Task<long> AnsweredSequenceAsync()
    {
        var words = (await Answer.InnerTextAsync()).Split([' ', ',', '\n'], StringSplitOptions.RemoveEmptyEntries);
        return long.Parse(words[Array.IndexOf(words, "sequence") + 1], CultureInfo.InvariantCulture);
    }

    /// <summary>Waits until the diagram of one trace is shown, with all its messages.</summary>
    public async Task ShowsTraceAsync(long sequence)
    {
        await Expect(Page.Locator("#trace-title")).ToContainTextAsync($"n {sequence} ");
        await Expect(Page.Locator("#trace-facts")).Not.ToContainTextAsync("under way");
    }

    /// <summary>Chooses which traces are listed: All, Requests, View changes, Checkpoints.</summary>
    public Task ChooseTracesAsync(string kind) =>
        Page.GetByLabel("Which traces").SelectOptionAsync(new SelectOptionValue { Label = kind });

    /// <summary>
    /// How many messages of each kind one request costs with n replicas, if none of them is late. A replica sends no
    /// message for its own vote.
    /// </summary>
    public static IReadOnlyList<(string Kind, int Count)> MessagesOf(int n) =>
        [("request", 1), ("pre-prepare", n - 1), ("prepare", (n - 1) * (n - 1)), ("commit", n * (n - 1)), ("reply", n)];

    /// <summary>Writes a key until the diagram shows a write in which all n replicas went through all phases.</summary>
    /// <remarks>
    /// On a loaded machine, a replica can be so late that it gets enough COMMITs of the others and sends none of its
    /// own. Or the client waits so long that it asks all replicas. Replicas never send more messages than in the
    /// formula.
    /// </remarks>
    public async Task PutUntilAllTakePartAsync(int n, string key, string value)
    {
        var expected = MessagesOf(n);
        int[] counts = [];
        for (
            var attempt = 0;
            attempt < MaxAttempts && !counts.SequenceEqual(expected.Select(static messages => messages.Count));
            attempt++
        )
        {
            await PutAsync(key, value);
            await ShowsTraceAsync(await AnsweredSequenceAsync());
            counts = await Page.EvaluateAsync<int[]>(
                "kinds => kinds.map(kind => document.querySelectorAll(`#diagram .message[data-kind='${kind}']:not([data-mark=resent])`).length)",
                expected.Select(static messages => messages.Kind).ToArray()
            );
            Assert.All(expected.Zip(counts).Skip(1), static pair =>
                Assert.True(pair.Second <= pair.First.Count, $"{pair.Second} messages of the kind {pair.First}")
            );
        }

        Assert.Equal(expected.Select(static messages => messages.Count), counts);
    }

    /// <summary>The arrows of one kind in the diagram, without retransmissions.</summary>
    public ILocator Arrows(string kind) => Diagram.Locator($".message[data-kind='{kind}']:not([data-mark=resent])");

    /// <summary>Checks that there are arrows, and that each stays in the column that has its phase's name.</summary>
    public async Task KeepsArrowsInColumnsAsync()
    {
        await Expect(Diagram.Locator(".message").First).ToBeAttachedAsync();
        var strays = await Page.EvaluateAsync<string[]>(
            """
            () => [...document.querySelectorAll('#diagram .message')].filter((message) => {
              const band = [...document.querySelectorAll('#diagram .band')].find((one) => one.textContent === message.dataset.phase);
              const [arrow, column] = [message.querySelector('.arrow').getBBox(), band.querySelector('rect').getBBox()];
              return arrow.x < column.x - 2 || arrow.x + arrow.width > column.x + column.width;
            }).map((message) => message.textContent)
            """
        );
        Assert.Empty(strays);
    }

    /// <summary>The entries in the list of traces that are partly hidden, or whose text overflows.</summary>
    public Task<string[]> CutOffTracesAsync() =>
        Page.EvaluateAsync<string[]>(
            """
            () => [...document.querySelectorAll('#trace-list li')].filter((entry) => {
              const [own, list] = [entry.getBoundingClientRect(), entry.parentElement.getBoundingClientRect()];
              return entry.scrollWidth > entry.clientWidth || [list.left, list.right].some((edge) => own.left + 1 < edge && edge < own.right - 1);
            }).map((entry) => entry.textContent)
            """
        );

    /// <summary>The name of a replica in the diagram, which is a button.</summary>
    public ILocator NameOf(int replica) =>
        Page.GetByRole(AriaRole.Button, new() { NameRegex = new($"^(replica|primary) {replica}\\b") });

    /// <summary>An entry in the menu of a replica.</summary>
    public ILocator Choice(string word) =>
        Page.Locator("#replica-menu").GetByRole(AriaRole.Button, new() { NameRegex = new($"^{word}\\b") });

    /// <summary>Makes a replica faulty, or heals it, with the menu at its name.</summary>
    public async Task MakeAsync(int replica, string mode)
    {
        await NameOf(replica).ClickAsync();
        await Choice(mode).ClickAsync();
    }

    public Task HealAsync(int replica) => MakeAsync(replica, "heal");

    /// <summary>The row of one replica in the table.</summary>
    public ILocator Replica(int id) => Page.Locator($"#replica-{id}");

    /// <summary>By how many pixels the page is wider than its window.</summary>
    public Task<int> OverflowAsync() =>
        Page.EvaluateAsync<int>("() => document.documentElement.scrollWidth - document.documentElement.clientWidth");

    /// <summary>The lightness of a colour that the browser shows, from 0 to 255.</summary>
    public Task<double> LightnessAsync(string selector, string property) =>
        Page.EvaluateAsync<double>(
            """
            ([selector, property]) => {
              const [r, g, b] = getComputedStyle(document.querySelector(selector))[property].match(/[\d.]+/g).map(Number);
              return 0.2126 * r + 0.7152 * g + 0.0722 * b;
            }
            """,
            new[] { selector, property }
        );

    /// <summary>Saves a screenshot, if <c>PBFT_SCREENSHOTS</c> names a folder.</summary>
    public static async Task SaveAsync(IPage page, string name)
    {
        if (Environment.GetEnvironmentVariable("PBFT_SCREENSHOTS") is { Length: > 0 } folder)
            await page.ScreenshotAsync(new() { Path = Path.Combine(folder, name), FullPage = true });
    }

    /// <summary>Also checks that the page fits on a phone.</summary>
    public static async Task SaveWideAndNarrowAsync(IPage page, string name)
    {
        await SaveAsync(page, $"{name}.png");
        var wide = page.ViewportSize!;
        await page.SetViewportSizeAsync(360, 740);
        await page.EmulateMediaAsync(new() { ColorScheme = ColorScheme.Dark });
        await page.WaitForFunctionAsync(
            "() => document.documentElement.scrollWidth <= document.documentElement.clientWidth"
        );
        await SaveAsync(page, $"{name}-narrow.png");
        await page.SetViewportSizeAsync(wide.Width, wide.Height);
        await page.EmulateMediaAsync(new() { ColorScheme = ColorScheme.Light });
    }

    /// <summary>Clicks something that saves a file, and returns the file's name and text.</summary>
    public static async Task<(string Name, string Text)> DownloadAsync(ILocator control)
    {
        var download = await control.Page.RunAndWaitForDownloadAsync(() => control.ClickAsync());
        return (
            download.SuggestedFilename,
            await File.ReadAllTextAsync(await download.PathAsync(), TestContext.Current.CancellationToken)
        );
    }

    public async ValueTask DisposeAsync() => await window.DisposeAsync();
}
