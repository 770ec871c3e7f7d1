using System.Net;
using System.Net.Http.Headers;
using System.Text;
using OrleansPbft.Tests;

namespace OrleansPbft.EndToEnd;

/// <summary>
/// Tests access to the HTTP API of the stock silo. Unless a test says otherwise, the silo has open access, which admits
/// any caller on the same machine except web pages of other sites, until a token is configured.
/// </summary>
public sealed class AccessTests(SharedSilos silos)
{
    internal const string Token = "a-token-for-tests-0123456789";
    internal const string Elsewhere = "--Urls=http://0.0.0.0:0";
    private const string KnownHost = "--Pbft:Http:Hosts=silo.example";

    [Fact]
    public async Task By_default_only_the_console_of_the_same_account_gets_in_and_the_output_has_no_secret()
    {
        var silo = await silos.GetAsync(TestHost.DefaultAccess);
        await using var console = ProgramProcess.Start("Client", ["--endpoint", $"{silo.Address}"]);

        await console.TypeAsync("put token mine\nstatus\nkeys token\n"u8.ToArray());

        Assert.Equal((0, ""), (await console.ExitAsync(), console.Errors));
        var token = console.Output.TrimEnd().Split('\n')[^1];
        Assert.Equal(
            (200, null),
            await AskAsync(silo, silo.Address, "/v1/kv/token", ("Authorization", $"Bearer {token}"))
        );
        Assert.Equal((401, "token-required"), await AskAsync(silo, silo.Address, "/v1/kv/token"));
        Assert.Equal((401, "token-required"), await AskAsync(silo, silo.Address, "/pbft/v1/client"));
        Assert.Equal((401, "token-required"), await WriteAsync(silo));
        Assert.DoesNotMatch("[0-9a-f]{48}", silo.Process.Output + silo.Process.Errors);
    }

    [Fact]
    public async Task On_loopback_programs_need_no_token_and_pages_of_other_sites_are_refused()
    {
        var silo = await silos.GetAsync();

        Assert.Equal((200, null), await WriteAsync(silo));
        Assert.Equal(
            (200, null),
            await WriteAsync(
                silo,
                ("Origin", silo.Address.GetLeftPart(UriPartial.Authority)),
                ("Sec-Fetch-Site", "same-origin")
            )
        );
        Assert.Equal((403, "cross-site"), await WriteAsync(silo, ("Origin", "http://another.example")));
        Assert.Equal((403, "cross-site"), await WriteAsync(silo, ("Origin", "null")));
        Assert.Equal((403, "cross-site"), await WriteAsync(silo, ("Origin", "http://127.0.0.1:1")));
        Assert.Equal((403, "cross-site"), await WriteAsync(silo, ("Sec-Fetch-Site", "same-site")));
        Assert.Equal(
            (403, "cross-site"),
            await AskAsync(silo, silo.LoopbackAddress, "/v1/kv?ordered=true", ("Sec-Fetch-Site", "cross-site"))
        );
        Assert.Equal((421, "wrong-host"), await WriteAsync(silo, ("Host", $"rebound.example:{silo.Address.Port}")));
        Assert.Equal(
            (421, "wrong-host"),
            await AskAsync(silo, silo.LoopbackAddress, "/v1/status", ("Host", "rebound.example"))
        );
        Assert.Equal(
            (200, null),
            await AskAsync(
                silo,
                silo.LoopbackAddress,
                "/v1/status",
                ("Host", "localhost"),
                ("Sec-Fetch-Site", "cross-site")
            )
        );
        Assert.Equal(
            (403, "cross-site"),
            await AskAsync(
                silo,
                silo.LoopbackAddress,
                "/pbft/v1/client",
                ("Origin", "http://another.example"),
                ("Connection", "Upgrade"),
                ("Upgrade", "websocket")
            )
        );
    }

    [Fact]
    public async Task Writes_and_reads_from_another_machine_need_the_token()
    {
        var silo = await silos.GetAsync(Elsewhere, $"Pbft__Http__Token={Token}");
        var address = silo.AddressFromElsewhere;

        Assert.Equal((401, "token-required"), await WriteAsync(silo, address));
        Assert.Equal((401, "token-wrong"), await WriteAsync(silo, address, ("Authorization", $"Bearer {Token}x")));
        Assert.Equal((401, "token-required"), await WriteAsync(silo, address, ("Authorization", $"Basic {Token}")));
        Assert.Equal((200, null), await WriteAsync(silo, address, ("Authorization", $"Bearer {Token}")));
        Assert.Equal((401, "token-required"), await AskAsync(silo, address, "/v1/kv/token"));
        Assert.Equal((200, null), await AskAsync(silo, address, "/v1/kv/token", ("Authorization", $"Bearer {Token}")));
    }

    [Fact]
    [Trait("Category", "Nightly")]
    public async Task The_console_needs_the_token_only_for_requests_that_it_does_not_sign()
    {
        await using var silo = await SiloProcess.StartAsync(
            $"Pbft__Http__Token={Token}",
            "--Pbft:FaultInjection:Enabled=true"
        );

        Assert.Equal(0, (await RunAsync("", "put", "greeting", "hello")).ExitCode);
        var refused = await RunAsync("", "status");
        Assert.Equal(1, refused.ExitCode);
        Assert.Contains("Pbft__Client__Token", refused.Errors, StringComparison.Ordinal);
        Assert.Equal((0, ""), await RunAsync(Token, "status"));
        Assert.Equal((0, ""), await RunAsync(Token, "trace"));
        await using var following = Start(Token, "status", "events", "--follow", "--limit", "0");
        await Poll.UntilNoneAsync(async () =>
        {
            Assert.Equal((0, ""), await RunAsync(Token, "fault", "3", "silent"));
            Assert.Equal((0, ""), await RunAsync(Token, "fault", "3", "heal"));
            return following.Output.Contains("silent", StringComparison.Ordinal) ? null : following.Errors;
        });

        ProgramProcess Start(string token, params string[] arguments) =>
            ProgramProcess.Start(
                "Client",
                [.. arguments, "--endpoint", $"{silo.Address}"],
                ("Pbft__Client__Token", token)
            );

        async Task<(int ExitCode, string Errors)> RunAsync(string token, params string[] arguments)
        {
            await using var console = Start(token, arguments);
            return (await console.ExitAsync(), console.Errors);
        }
    }

    /// <summary>A request from another machine is treated as remote, whatever its headers claim.</summary>
    [Fact]
    public async Task Without_a_token_other_machines_are_refused_and_the_silo_reports_this_at_startup()
    {
        var silo = await silos.GetAsync(Elsewhere, KnownHost);

        Assert.Equal((403, "no-token"), await WriteAsync(silo, silo.AddressFromElsewhere));
        Assert.Equal((403, "no-token"), await WriteAsync(silo, silo.AddressFromElsewhere, ("Host", "localhost")));
        Assert.Equal((200, null), await WriteAsync(silo));
        Assert.Equal((403, "no-token"), await AskAsync(silo, silo.AddressFromElsewhere, "/v1/kv/token"));
        Assert.Contains(
            "All, without a token, because of Pbft:Client:OpenAccess",
            silo.Process.Output,
            StringComparison.Ordinal
        );
    }

    /// <summary>
    /// A page whose host name was pointed at the silo (DNS rebinding) can read nothing, whatever the silo listens on.
    /// </summary>
    [Fact]
    public async Task A_request_with_an_unknown_host_name_is_refused()
    {
        var silo = await silos.GetAsync(Elsewhere, KnownHost);
        (string, string)[] rebound = [("Host", "rebound.example"), ("Origin", "http://rebound.example")];

        Assert.Equal((421, "wrong-host"), await AskAsync(silo, silo.AddressFromElsewhere, "/v1/status", rebound));
        Assert.Equal(
            (421, "wrong-host"),
            await AskAsync(
                silo,
                silo.AddressFromElsewhere,
                "/pbft/v1/client",
                [.. rebound, ("Connection", "Upgrade"), ("Upgrade", "websocket")]
            )
        );
        Assert.Equal(
            (200, null),
            await AskAsync(silo, silo.AddressFromElsewhere, "/v1/cluster", ("Host", "silo.example"))
        );
    }

    /// <summary>
    /// Behind a proxy, all requests come from the proxy's machine. Headers that name another origin give no rights,
    /// whatever ASP.NET makes of them.
    /// </summary>
    [Fact]
    [Trait("Category", "Nightly")]
    public async Task Headers_of_a_proxy_grant_no_rights()
    {
        (string, string)[] trusting = [("ASPNETCORE_FORWARDEDHEADERS_ENABLED", "true")];
        await using var silo = await SiloProcess.StartAsync([$"Pbft__Http__Token={Token}"], trusting);
        await using var open = await SiloProcess.StartAsync([], trusting);

        Assert.Equal((401, "token-required"), await WriteAsync(silo, ("X-Forwarded-Proto", "https")));
        Assert.Equal(
            (401, "token-required"),
            await WriteAsync(silo, ("X-Forwarded-For", "127.0.0.1"), ("X-Forwarded-Proto", "https"))
        );
        Assert.Equal(
            (200, null),
            await WriteAsync(silo, ("X-Forwarded-Proto", "https"), ("Authorization", $"Bearer {Token}"))
        );
        Assert.Equal((403, "no-token"), await WriteAsync(open, ("X-Forwarded-For", "127.0.0.1")));
        Assert.Equal((200, null), await WriteAsync(open));
    }

    /// <summary>
    /// A proxy that allows only one key must not be tricked by a path that the silo reads as another key.
    /// </summary>
    [Theory]
    [InlineData("/v1/kv/a/../b")]
    [InlineData("/v1/kv/a/%2e%2E/b")]
    [InlineData("/v1/kv/./b")]
    public async Task An_ambiguous_path_is_refused(string target)
    {
        var silo = await silos.GetAsync();
        using var connection = new System.Net.Sockets.TcpClient();
        await connection.ConnectAsync(IPAddress.Loopback, silo.Address.Port, TestContext.Current.CancellationToken);
        var request =
            $"PUT {target} HTTP/1.1\r\nHost: localhost\r\nContent-Type: application/json\r\nContent-Length: 13\r\nConnection: close\r\n\r\n{{\"value\":\"x\"}}";
        await connection
            .GetStream()
            .WriteAsync(Encoding.ASCII.GetBytes(request), TestContext.Current.CancellationToken);

        using var reader = new StreamReader(connection.GetStream());
        Assert.StartsWith(
            "HTTP/1.1 400",
            await reader.ReadToEndAsync(TestContext.Current.CancellationToken),
            StringComparison.Ordinal
        );
        Assert.Equal((404, "not-found"), await AskAsync(silo, silo.Address, "/v1/kv/a"));
        Assert.Equal((404, "not-found"), await AskAsync(silo, silo.Address, "/v1/kv/b"));
    }

    [Fact]
    [Trait("Category", "Nightly")]
    public async Task A_configured_token_is_required_on_loopback_and_under_other_host_names_too()
    {
        await using var silo = await SiloProcess.StartAsync(
            $"Pbft__Http__Token={Token}",
            "--Pbft:Http:Hosts=dashboard.example"
        );

        Assert.Equal((401, "token-required"), await WriteAsync(silo));
        Assert.Equal((401, "token-required"), await WriteAsync(silo, ("Host", "dashboard.example")));
        Assert.Equal(
            (200, null),
            await WriteAsync(silo, ("Host", "dashboard.example"), ("Authorization", $"Bearer {Token}"))
        );
        Assert.Equal((401, "token-required"), await AskAsync(silo, silo.Address, "/v1/status"));
    }

    [Theory]
    [InlineData($"--Pbft:Http:Token={Token}", "can read Http:Token on the command line")]
    [InlineData(
        "--Pbft:Client:OpenAccess=yes",
        "('yes') must be one of None, ClientPort",
        Traits = ["Category", "Nightly"]
    )]
    [InlineData(
        "--Pbft:Http:Token=with a space in its midst",
        "Http:Token must be 16 to 256 visible ASCII characters",
        Traits = ["Category", "Nightly"]
    )]
    [InlineData(
        "--Pbft:Http:Hosts=http://dashboard.example",
        "Http:Hosts ('http://dashboard.example') must be host names",
        Traits = ["Category", "Nightly"]
    )]
    [InlineData(
        "--Urls=http://loopback:9104",
        "Urls ('http://loopback:9104') must have an IP address or localhost",
        Traits = ["Category", "Nightly"]
    )]
    public async Task Invalid_settings_are_refused_and_the_token_is_not_shown(string setting, string problem)
    {
        await using var silo = ProgramProcess.Start("Silo", ["--Urls=http://127.0.0.1:0", setting]);

        Assert.Equal(2, await silo.ExitAsync());
        Assert.Contains(problem, silo.Errors, StringComparison.Ordinal);
        if (setting.Contains("Token", StringComparison.Ordinal))
            Assert.DoesNotContain(setting.Split('=')[1], silo.Errors, StringComparison.Ordinal);
    }

    private static Task<(int Status, string? Code)> WriteAsync(
        SiloProcess silo,
        params (string Name, string Value)[] headers
    ) => WriteAsync(silo, silo.LoopbackAddress, headers);

    private static Task<(int Status, string? Code)> WriteAsync(
        SiloProcess silo,
        Uri address,
        params (string Name, string Value)[] headers
    ) => SendAsync(silo, HttpMethod.Put, new(address, "/v1/kv/token"), headers);

    private static Task<(int Status, string? Code)> AskAsync(
        SiloProcess silo,
        Uri address,
        string path,
        params (string Name, string Value)[] headers
    ) => SendAsync(silo, HttpMethod.Get, new(address, path), headers);

    private static async Task<(int Status, string? Code)> SendAsync(
        SiloProcess silo,
        HttpMethod method,
        Uri address,
        (string Name, string Value)[] headers
    )
    {
        using var request = new HttpRequestMessage(method, address);
        if (method == HttpMethod.Put)
            request.Content = new StringContent(
                """{"value":"x"}""",
                Encoding.UTF8,
                new MediaTypeHeaderValue("application/json")
            );
        foreach (var (name, value) in headers)
            request.Headers.TryAddWithoutValidation(name, value);
        using var response = await silo.Http.SendAsync(request, TestContext.Current.CancellationToken);
        if (response.StatusCode == HttpStatusCode.OK)
            return (200, null);
        using var problem = System.Text.Json.JsonDocument.Parse(
            await response.Content.ReadAsStringAsync(TestContext.Current.CancellationToken)
        );
        return ((int)response.StatusCode, problem.RootElement.GetProperty("code").GetString());
    }
}
