using System.Net;
using System.Net.Sockets;
using Microsoft.Playwright;
using OrleansPbft.Tests;
using static Microsoft.Playwright.Assertions;

namespace OrleansPbft.EndToEnd.Dashboard;

/// <summary>One command starts a cluster and the Aspire dashboard, where a request is one trace.</summary>
[Collection(nameof(BrowserFixture))]
[Trait("Category", "Nightly")]
public sealed class TraceViewerTests(BrowserFixture browser)
{
    private static readonly string[] Phases = ["pre-prepare", "prepare", "commit", "execute", "reply"];

    [Fact]
    public async Task A_put_is_one_trace_that_names_each_replica()
    {
        Assert.True(File.Exists(ProgramProcess.PathOf("AppHost")), "Build the app host first: dotnet build apphost");
        await using var host = ProgramProcess.Start(
            "AppHost",
            [],
            ("DOTNET_ENVIRONMENT", "Development"), // what its launch settings say
            ("ASPNETCORE_URLS", "http://localhost:15080"),
            ("ASPIRE_ALLOW_UNSECURED_TRANSPORT", "true"),
            ("ASPIRE_DASHBOARD_OTLP_ENDPOINT_URL", "http://localhost:15081")
        );
        var said = await host.SaidAsync("Login URL");
        var page = await browser.NewPageAsync();
        var login = said[said.IndexOf("http", StringComparison.Ordinal)..].Trim();
        await page.GotoAsync($"{login}&returnUrl=/traces");

        var put = page.GetByText("console: KeyValueStore.Put").Nth(5); // the last, for which all code is compiled
        var error = page.GetByText("An unhandled error has occurred").Filter(new() { Visible = true });

        // Six programs start first, each with `dotnet run`. On two idle cores that takes half of the usual limit.
        await Expect(put.Or(error).First)
            .ToBeVisibleAsync(new() { Timeout = (float)(5 * SafetyNet.Limit).TotalMilliseconds });
        Assert.False(await error.IsVisibleAsync(), $"Aspire's page has failed: {host.Output}");
        await using var console = ProgramProcess.Start(
            "Client",
            ["put", "greeting", "again"],
            ("OTEL_EXPORTER_OTLP_ENDPOINT", "http://localhost:15081"), // as docs/reference/telemetry.md says
            ("OTEL_EXPORTER_OTLP_HEADERS", "x-otlp-api-key=local"),
            ("Pbft__Telemetry__SampleRatio", "1")
        );
        Assert.Equal(0, await console.ExitAsync());
        await Expect(page.GetByText("orleanspbft-client: KeyValueStore.Put")).ToBeVisibleAsync();
        await put.ClickAsync();

        await Expect(Span(@"replica-\d: LeaderGrain order")).ToHaveCountAsync(1);
        foreach (var phase in Phases)
            await Expect(Span($@"replica-\d: ReplicaGrain {phase}").First).ToBeVisibleAsync();
        for (var i = 0; i < 4; i++)
            await Expect(Span($"replica-{i}: .*").First).ToBeVisibleAsync();
        await Expect(page.Locator(".dashboard-message-bar")).ToHaveTextAsync(Array.Empty<string>());
        Assert.DoesNotMatch("warn:|fail:", host.Output);
        if (ScreenshotTests.Folder is not null)
        {
            await page.Mouse.MoveAsync(0, 0);
            await page.ScreenshotAsync(new() { Path = ScreenshotTests.PathOf("aspire.png") });
        }

        // The silos are one Orleans cluster, so our own dashboard at any of them shows all replicas, and messages
        // between the others.
        await using (var own = await browser.OpenAsync(new("http://127.0.0.1:5082")))
        {
            await own.PutAsync("greeting", "from a page");
            await Expect(own.Page.Locator("#pips li[data-works=true]")).ToHaveCountAsync(4);
            await Expect(own.Arrows("pre-prepare")).ToHaveCountAsync(3);
        }

        host.Signal(ProgramProcess.Interrupt);
        Assert.Equal(0, await host.ExitAsync());
        using var listener = new TcpListener(IPAddress.Loopback, 5080); // the silos have stopped, too
        listener.Start();

        ILocator Span(string name) => page.GetByRole(AriaRole.Gridcell, new() { NameRegex = new($"^{name}$") });
    }
}
