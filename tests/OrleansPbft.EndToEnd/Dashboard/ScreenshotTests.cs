using Microsoft.Playwright;
using OrleansPbft.Tests;
using static Microsoft.Playwright.Assertions;

namespace OrleansPbft.EndToEnd.Dashboard;

/// <summary>Takes the picture of the dashboard in docs/images from the page of a real silo.</summary>
/// <remarks>
/// PBFT_SCREENSHOTS=docs/images dotnet test tests/OrleansPbft.EndToEnd --filter FullyQualifiedName~Screenshot
/// </remarks>
[Collection(nameof(BrowserFixture))]
[Trait("Category", "Nightly")]
public sealed class ScreenshotTests(BrowserFixture browser)
{
    private const int MaxBytes = 300_000; // keeps the committed images small

    internal static readonly string? Folder = Environment.GetEnvironmentVariable("PBFT_SCREENSHOTS")
        is { Length: > 0 } wanted
        ? Path.Combine(Repository.Root, wanted)
        : null;

    [Fact]
    public async Task A_screenshot_of_four_replicas_is_taken()
    {
        Assert.SkipWhen(Folder is null, "Set PBFT_SCREENSHOTS to the folder that the pictures go to.");
        await using var silo = await SiloProcess.StartAsync("--Pbft:FaultInjection:Enabled=true");
        await using var page = await browser.OpenAsync(silo.Address, WindowOf(1440, 960));
        await WarmUpAsync(page);
        await Expect(page.Page.Locator("#trace-list [aria-selected=true]")).ToBeVisibleAsync();
        await TakeIfWantedAsync(page.Page, "dashboard-light.png");
    }

    /// <summary>Sends a few requests, because JIT compilation makes the first requests slow.</summary>
    private static async Task WarmUpAsync(DashboardPage page)
    {
        for (var i = 0; i < 30; i++)
            await page.PutAsync("greeting", $"hello {i}");
        await page.PutUntilAllTakePartAsync(await page.Page.Locator("#pips li").CountAsync(), "greeting", "hello");
    }

    internal static async Task TakeIfWantedAsync(IPage page, string name)
    {
        if (Folder is null)
            return;
        await page.EvaluateAsync("() => { document.activeElement.blur(); scrollTo(0, 0); }");
        await page.ScreenshotAsync(new() { Path = PathOf(name), Animations = ScreenshotAnimations.Disabled });
        Assert.True(
            new FileInfo(PathOf(name)).Length <= MaxBytes,
            $"{name} has {new FileInfo(PathOf(name)).Length} bytes; {MaxBytes} is the most"
        );
    }

    private static BrowserNewContextOptions WindowOf(int width, int height) =>
        new()
        {
            ViewportSize = new() { Width = width, Height = height },
            ReducedMotion = ReducedMotion.Reduce,
        };

    internal static string PathOf(string name) => Path.Combine(Folder!, name);
}
