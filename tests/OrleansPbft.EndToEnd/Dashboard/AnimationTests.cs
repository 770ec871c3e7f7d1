using System.Diagnostics;
using System.Globalization;
using Microsoft.Playwright;
using static Microsoft.Playwright.Assertions;

namespace OrleansPbft.EndToEnd.Dashboard;

/// <summary>
/// Makes the animation at the top of the README from the page of a real silo: the primary crashes, the others vote, and
/// the answer arrives.
/// </summary>
/// <remarks>
/// PBFT_SCREENSHOTS=docs/images dotnet test tests/OrleansPbft.EndToEnd --filter FullyQualifiedName~Animation. Needs
/// img2webp (Debian: webp).
/// </remarks>
[Collection(nameof(BrowserFixture))]
[Trait("Category", "Nightly")]
public sealed class AnimationTests(BrowserFixture browser) : IDisposable
{
    private const int MaxBytes = 1_500_000;

    private readonly string _folder = Path.Combine(Path.GetTempPath(), Path.GetRandomFileName());
    private readonly List<string> _frames = []; // as arguments of img2webp: how long to show a picture, and its file

    [Fact]
    public async Task An_animation_of_a_crashing_primary_is_made()
    {
        Assert.SkipWhen(
            ScreenshotTests.Folder is null,
            "Set PBFT_SCREENSHOTS to the folder that the animation goes to."
        );
        await using var silo = await SiloProcess.StartAsync("--Pbft:FaultInjection:Enabled=true");
        await using var page = await browser.OpenAsync(
            silo.Address,
            new()
            {
                ViewportSize = new() { Width = 800, Height = 768 },
                ReducedMotion = ReducedMotion.Reduce,
            },
            before: "const clock = performance.now.bind(performance); window.heldMs = 0; performance.now = () => clock() - window.heldMs;"
        );
        var value = page.Page.GetByLabel("Value", new() { Exact = true });
        // Warm up: open the silo's client sessions, and let the JIT compile the request path.
        for (var i = 0; i < 20; i++)
            await page.PutAsync("greeting", $"hello {i}");
        await page.PutUntilAllTakePartAsync(4, "greeting", "hello");
        await value.PressAsync("Tab"); // the focus ring shows the viewer which button is pressed next
        await FilmAsync(page, 1300);

        await page.NameOf(0).PressAsync("Enter");
        await page.Choice("crash").FocusAsync();
        await FilmAsync(page, 1300);
        await page.Choice("crash").PressAsync("Enter");
        await Expect(page.NameOf(0)).ToContainTextAsync("crash");
        await FilmAsync(page, 1100);

        // The votes take only milliseconds. So the answer is held back while they are shown, and the page's clock does
        // not count that time.
        var isAnswered = new TaskCompletionSource();
        var isFilmed = new TaskCompletionSource();
        await page.Page.RouteAsync("**/v1/kv/*", async route =>
        {
            var answer = await route.FetchAsync();
            isAnswered.SetResult();
            await isFilmed.Task;
            await route.FulfillAsync(new() { Response = answer });
        });
        await value.FillAsync("still here");
        await value.PressAsync("Tab");
        await page.Page.Keyboard.PressAsync("Enter");
        await FilmAsync(page, 1300);
        await isAnswered.Task;
        var held = Stopwatch.StartNew();
        await page.Page.Locator("#trace-list [data-id=v1]").ClickAsync();
        await Expect(page.Diagram.Locator(".message[data-mark=missing]").First).ToBeVisibleAsync();
        await page.Page.Locator("#step-first").ClickAsync();
        while ((await page.Page.Locator("#step-number").InnerTextAsync()).StartsWith("step", StringComparison.Ordinal))
        {
            await FilmAsync(page, 300);
            await page.Page.Locator("#step-on").ClickAsync();
        }

        await page.Page.EvaluateAsync("ms => { window.heldMs = ms; }", held.ElapsedMilliseconds);
        isFilmed.SetResult();
        await Expect(page.Answer).ToContainTextAsync("view 1, agreed by");
        await page.ShowsTraceAsync(await page.AnsweredSequenceAsync());
        await FilmAsync(page, 3000);
        await SaveAsync(ScreenshotTests.PathOf("primary-crashes.webp"));
    }

    private async Task FilmAsync(DashboardPage page, int ms)
    {
        var path = Path.Combine(_folder, $"{_frames.Count}.png");
        await page.Page.ScreenshotAsync(new() { Path = path, Animations = ScreenshotAnimations.Disabled });
        _frames.AddRange(["-d", ms.ToString(CultureInfo.InvariantCulture), path]);
    }

    private async Task SaveAsync(string path)
    {
        using var encoder = Process.Start("img2webp", ["-min_size", .. _frames, "-o", path]);
        await encoder.WaitForExitAsync(TestContext.Current.CancellationToken);
        Assert.Equal(0, encoder.ExitCode);
        Assert.InRange(new FileInfo(path).Length, 1, MaxBytes);
    }

    public void Dispose()
    {
        if (Directory.Exists(_folder))
            Directory.Delete(_folder, recursive: true);
    }
}
