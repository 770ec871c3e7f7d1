using Microsoft.Playwright;
using OrleansPbft.Tests;
using static Microsoft.Playwright.Assertions;

namespace OrleansPbft.EndToEnd.Dashboard;

/// <summary>
/// Browser tests do not run in parallel with other tests, because their pages redraw constantly and need the processor.
/// </summary>
[CollectionDefinition(nameof(BrowserFixture), DisableParallelization = true)]
public sealed class BrowserTests : ICollectionFixture<BrowserFixture>;

/// <summary>
/// One Chromium for all tests. It is not downloaded. It is Debian's package, or the one that <c>PBFT_CHROMIUM</c>
/// names.
/// </summary>
public sealed class BrowserFixture : IAsyncLifetime
{
    private static readonly string[] UsualPlaces =
    [
        "/usr/bin/chromium",
        "/usr/bin/chromium-browser",
        "/usr/bin/google-chrome",
        "/Applications/Google Chrome.app/Contents/MacOS/Google Chrome",
        @"C:\Program Files\Google\Chrome\Application\chrome.exe",
    ];

    /// <summary>
    /// The browser talks only to the silo. It needs no graphics card, and no sandbox, because the pages are our own.
    /// </summary>
    private static readonly string[] Arguments =
    [
        "--no-sandbox",
        "--disable-gpu",
        "--disable-quic",
        "--no-first-run",
        "--disable-background-networking",
        "--disable-component-update",
        "--disable-sync",
    ];

    private IPlaywright? _playwright;
    private IBrowser? _browser;

    /// <summary>The path of the browser to test with; null if none is installed.</summary>
    internal static string? Executable =>
        Environment.GetEnvironmentVariable("PBFT_CHROMIUM") is { Length: > 0 } named
            ? named
            : Array.Find(UsualPlaces, File.Exists);

    public async ValueTask InitializeAsync()
    {
        if (Executable is not { } path)
            return; // each test reports the missing browser

        SetDefaultExpectTimeout((float)SafetyNet.Limit.TotalMilliseconds);
        _playwright = await Playwright.CreateAsync();
        _browser = await _playwright.Chromium.LaunchAsync(new() { ExecutablePath = path, Args = Arguments });
    }

    /// <summary>
    /// Opens the page of a silo in a new window that shares no data with others, and waits until it shows the silo's
    /// data.
    /// </summary>
    /// <param name="silo">The silo's address.</param>
    /// <param name="window">The options of the window.</param>
    /// <param name="before">A script that runs before the scripts of the page; null for none.</param>
    /// <param name="isLive">False if the page will show no data, so that there is nothing to wait for.</param>
    internal async Task<DashboardPage> OpenAsync(
        Uri silo,
        BrowserNewContextOptions? window = null,
        string? before = null,
        bool isLive = true
    )
    {
        window ??= new();
        window.ViewportSize ??= new() { Width = 1440, Height = 900 };
        window.AcceptDownloads = true;
        var context = await RequireBrowser().NewContextAsync(window);
        if (before is not null)
            await context.AddInitScriptAsync(before);
        var page = new DashboardPage(context, silo);
        await page.OpenAsync();
        if (isLive)
            await page.WaitUntilLiveAsync();
        return page;
    }

    /// <summary>Opens an empty window.</summary>
    internal Task<IPage> NewPageAsync() =>
        RequireBrowser()
            .NewPageAsync(
                new()
                {
                    ViewportSize = new() { Width = 1440, Height = 900 },
                }
            );

    public async ValueTask DisposeAsync()
    {
        if (_browser is not null)
            await _browser.DisposeAsync();
        _playwright?.Dispose();
    }

    private IBrowser RequireBrowser()
    {
        if (_browser is null)
            Requires.Missing("chromium", "Install it (Debian: apt-get install chromium), or set PBFT_CHROMIUM.");
        return _browser;
    }
}
