using System.Diagnostics;
using System.Net;
using System.Text;
using System.Text.Json;
using Microsoft.Extensions.DependencyInjection;
using Orleans.Serialization.Configuration;
using OrleansPbft.ClientConsole.Tests.Support;
using OrleansPbft.Receipts.Tests;
using OrleansPbft.Server.Tests.Support;
using OrleansPbft.Simulator.Grains;
using OrleansPbft.Tests;

namespace OrleansPbft.ClientConsole.Tests;

/// <summary>Sends a marker through each interface of a durable cluster, and seeks it wherever a member could look.</summary>
[Trait("Category", "Long")]
public sealed class SecrecyTests : IAsyncLifetime
{
    private readonly DirectoryInfo _folder = Directory.CreateTempSubdirectory("orleanspbft-secrecy-");
    private readonly Eavesdropper _eavesdropper = new();
    private readonly HttpClient _http = new() { Timeout = SafetyNet.Limit };
    private readonly StringBuilder _answers = new();
    private readonly Marker _secret = new();
    private TestSilo? _silo;
    private PbftClient _client = null!;

    private static CancellationToken Cancelled => TestContext.Current.CancellationToken;

    public async ValueTask InitializeAsync()
    {
        await StartAsync("data");
        foreach (var domain in new[] { "bank", "shop" })
            await RunAsync(domain, "keys", "sealing", domain, PathOf($"{domain}.sealing")).Says("as its number 1");
        using var ada = KeyFile.LoadOrCreate(PathOf("ada.pem"));
        await RunAsync("bank", "grains", "roles", "set", $"{KeyConsent.Create(ada, "ada@bank")}", "ada@bank").Says();
        _client = await PbftClient.ConnectAsync(
            new()
            {
                Endpoints = [new(_silo!.Address)],
                KeyFile = PathOf("ada.pem"),
                RequestTimeout = SafetyNet.Limit,
            },
            Cancelled
        );
    }

    public async ValueTask DisposeAsync()
    {
        await _client.DisposeAsync();
        await StopAsync();
        _http.Dispose();
        _eavesdropper.Dispose();
        _folder.Delete(recursive: true);
    }

    [Fact]
    public async Task No_member_sees_a_sealed_marker_and_each_sees_a_plain_one()
    {
        using var trace = Eavesdropper.BeginTrace();
        var (plain, dossier) = (new Marker(), _client.GetGrain<IDossier>(7));
        await SendFromDotNetAsync(dossier);
        await SendFromConsoleAsync();
        await DownloadAsync(await UploadAsync());
        await SlipAsync();
        await dossier.Leak(plain.Text, fails: false);
        await Assert.ThrowsAnyAsync<Exception>(() => dossier.Leak(plain.Text, fails: true));
        // The product's spans have no argument, not even a plain one.
        using (var source = new ActivitySource("OrleansPbft.Tests"))
            source.StartActivity("leak")!.SetTag("text", plain.Text).Stop();

        await ReadHttpAsync();
        await RunAsync("ada", "grains", "keys", "Dossier", "--state", "--csv").Says("sealedFor");
        await RunAsync("ada", "backup", "--out", PathOf("backup.pbft")).Says();
        await ConsoleRun.OfAsync("backup", "export", PathOf("backup.pbft"), "--out", PathOf("export.jsonl")).Says();
        await StopAsync();

        Assert.Contains("ClientGrain", _eavesdropper.Spans, StringComparison.Ordinal);
        Assert.Empty(FindAll(_secret));
        Assert.Equal(
            ["replica 0", "replica 1", "replica 2", "replica 3", "backup", "export", "logs", "traces", "HTTP"],
            FindAll(plain)
        );
        Assert.Contains(
            """{"sealedFor":["bank","shop"],""",
            await File.ReadAllTextAsync(PathOf("export.jsonl"), Cancelled),
            StringComparison.Ordinal
        );
    }

    [Fact]
    [Trait("Category", "Nightly")]
    public async Task Keys_values_and_files_outlast_a_recovery()
    {
        await SendFromDotNetAsync(_client.GetGrain<IDossier>(7));
        var file = await UploadAsync();
        await RunAsync("ada", "backup", "--out", PathOf("backup.pbft")).Says();
        await StopAsync();

        await ConsoleRun
            .OfAsync("cluster", "recover", "--backup", PathOf("backup.pbft"), "--out", PathOf("restored"))
            .Says();
        await StartAsync("restored");

        Assert.NotEqual(_client.Cluster.Id, _silo!.Cluster.Info.Id);
        await DownloadAsync(file);
        await FileAsync("--seal-for", "shop").Says("2");
        await RunAsync("ada", "call", "Dossier", "7", "Findings", "--open-with", PathOf("shop.sealing"))
            .Says("\"cost\":1.5", "\"cost\":2");
    }

    [Fact]
    [Trait("Category", "Nightly")]
    public async Task An_interrupted_upload_does_not_continue_for_a_replaced_key()
    {
        await File.WriteAllBytesAsync(PathOf("scan"), new byte[1_000_000], Cancelled);
        string[] upload = ["grains", "upload", "Dossier", "7", PathOf("scan"), "--seal-for", "shop"];
        await FileCommandTests.InterruptAsync(ArgumentsOf("ada", upload), PathOf("scan"));
        File.Copy(PathOf("shop.sealing"), PathOf("stolen"));
        await RunAsync("shop", "keys", "sealing", "shop", PathOf("shop.sealing"), "--rotate").Says();

        var file = (await RunAsync("ada", upload)).Output.Trim();

        string[] download = ["grains", "download", file, "--out", PathOf("copy"), "--open-with"];
        await RunAsync("ada", [.. download, PathOf("stolen")]).Fails("cannot open this value");
        await RunAsync("ada", [.. download, PathOf("shop.sealing")]).Says("verified");
    }

    private async Task SendFromDotNetAsync(IDossier dossier)
    {
        var finding = await _client.SealAsync(
            new Finding(_secret.Text, 1.5m),
            dossier,
            ["bank", "shop"],
            null,
            Cancelled
        );
        await dossier.File(finding);
        var reason = await _client.SealAsync(_secret.Text, dossier, ["shop"], null, Cancelled);
        await Assert.ThrowsAsync<InvalidOperationException>(() => dossier.Reject(reason));
        Assert.Equal(_client.Id, finding.Signer);
    }

    private async Task SendFromConsoleAsync()
    {
        await RunAsync("shop", "keys", "sealing", "shop", PathOf("other.sealing")).Fails("which this file lacks");
        await RunAsync("shop", "keys", "sealing", "shop", PathOf("shop.pem")).Fails("is not a sealing key");
        await RunAsync("bank", "keys", "sealing", "shop", PathOf("shop.sealing"))
            .Fails("Only the authority of the domain shop");
        await RunAsync("shop", "keys", "sealing", "shop", PathOf("shop.sealing"), "--rotate").Says("as its number 2");
        await FileAsync("--seal-for", "shop", "--id", "once").Says("2");
        await FileAsync("--seal-for", "shop", "--id", "once").Says("2");
        await File.WriteAllTextAsync(PathOf("table.csv"), $"key,text,cost\n7,{_secret.Text},3\n", Cancelled);
        await LoadAsync("--seal-for", "bank,shop").Says();

        var opened = await RunAsync(
                "ada",
                "call",
                "Dossier",
                "7",
                "Findings",
                "--json",
                "--open-with",
                PathOf("shop.sealing")
            )
            .Json();
        Assert.Equal(
            [$"ada@bank {_secret.Text} 1.5", $"ada@bank {_secret.Text} 2", $"ada@bank {_secret.Text} 3"],
            opened
                .GetProperty("result")
                .EnumerateArray()
                .Select(static one =>
                    $"{one.GetProperty("sender")} {one.GetProperty("value").GetProperty("text")} {one.GetProperty("value").GetProperty("cost").GetDecimal()}"
                )
        );
        await RunAsync("ada", "call", "Dossier", "7", "Findings", "--open-with", PathOf("other.sealing"))
            .Fails("cannot open this value");
    }

    private async Task<string> UploadAsync()
    {
        await File.WriteAllLinesAsync(PathOf("scan"), Enumerable.Repeat(_secret.Text, 10_000), Cancelled);
        var uploaded = await RunAsync(
                "ada",
                "grains",
                "upload",
                "Dossier",
                "007",
                PathOf("scan"),
                "--seal-for",
                "shop",
                "--json"
            )
            .Json();
        var file = uploaded.GetProperty("reference").GetString()!;
        await RunAsync("ada", "call", "Dossier", "7", "Attach", file).Says();
        return file;
    }

    private async Task DownloadAsync(string file)
    {
        string[] download = ["grains", "download", file, "--out", PathOf("copy"), "--open-with"];
        await RunAsync("ada", [.. download, PathOf("bank.sealing")]).Fails("cannot open this value");
        await RunAsync("ada", [.. download, PathOf("shop.sealing")]).Says("verified");
        Assert.Equal(Enumerable.Repeat(_secret.Text, 10_000), File.ReadLines(PathOf("copy")));
    }

    private async Task SlipAsync()
    {
        await FileAsync().Fails("this is a plaintext");
        await FileAsync("--seal-for", "mint").Fails("mint is unknown");
        await LoadAsync().Fails("takes sealed values", ExitCode.Usage);
        await RunAsync("ada", "call", "Dossier", "7", "Leak", _secret.Text, "false", "--seal-for", "shop")
            .Fails("takes no sealed value", ExitCode.Usage);
        foreach (
            var (path, body) in new[]
            {
                ("grains/Dossier/Reject?key=7", """{"reason":"X"}"""),
                ("grains", """{"grain":"Dossier","key":"7","call":"Reject","args":["X"]}"""),
            }
        )
        {
            using var content = new StringContent(
                body.Replace("X", _secret.Text, StringComparison.Ordinal),
                Encoding.UTF8,
                "application/json"
            );
            using var answer = await _http.PostAsync(new Uri($"{_silo!.Address}/v1/{path}"), content, Cancelled);
            var text = await answer.Content.ReadAsStringAsync(Cancelled);
            Assert.Equal(HttpStatusCode.BadRequest, answer.StatusCode);
            Assert.Contains("must be sealed", text, StringComparison.Ordinal);
            _answers.AppendLine(text);
        }
    }

    private async Task ReadHttpAsync()
    {
        var last = (
            await _client
                .For(PbftServices.Grains)
                .SubmitAsync(
                    [
                        new Client.GrainCall(
                            nameof(Dossier),
                            "9",
                            "Leak",
                            [JsonElement.Parse("\"\""), JsonElement.Parse("false")]
                        ).Encode(),
                    ],
                    Cancelled
                )
        )
            .Results[0]
            .LedgerIndex!
            .Value;
        string[] paths =
        [
            "grains/Dossier/state?key=7",
            "grains/Dossier/history?key=7",
            "grains/Dossier/methods",
            "grains/calls",
            "grains/profile",
            "replicas/0",
            "replicas/0/log",
            .. Enumerable.Range(0, (int)last).Select(static index => $"receipts/{index}"),
        ];
        foreach (var path in paths)
        {
            using var answer = await _http.GetAsync(new Uri($"{_silo!.Address}/v1/{path}"), Cancelled);
            Assert.Equal((path, HttpStatusCode.OK), (path, answer.StatusCode));
            _answers.AppendLine(await answer.Content.ReadAsStringAsync(Cancelled));
        }
    }

    private IEnumerable<string> FindAll(Marker marker) =>
        Enumerable
            .Range(0, 4)
            .Select(i =>
                (
                    Place: $"replica {i}",
                    Found: marker.FindInFolder(Security.ConfigFolder.JournalOf(PathOf("data"), i)).FirstOrDefault()
                )
            )
            .Concat([
                ("backup", marker.FindIn(File.ReadAllBytes(PathOf("backup.pbft")))),
                ("export", marker.FindIn(File.ReadAllBytes(PathOf("export.jsonl")))),
                ("logs", marker.FindIn(_eavesdropper.Logs)),
                ("traces", marker.FindIn(_eavesdropper.Spans)),
                ("HTTP", marker.FindIn($"{_answers}")),
            ])
            .Where(static one => one.Item2 is not null)
            .Select(static one => one.Item1);

    private Task<ConsoleRun> FileAsync(params string[] options) =>
        RunAsync("ada", ["call", "Dossier", "007", "File", $$"""{"text":"{{_secret.Text}}","cost":2}""", .. options]);

    private Task<ConsoleRun> LoadAsync(params string[] options) =>
        RunAsync("ada", ["grains", "load", "Dossier", "File", PathOf("table.csv"), "--key-column", "key", .. options]);

    private Task<ConsoleRun> RunAsync(string key, params string[] command) =>
        ConsoleRun.OfAsync(ArgumentsOf(key, command));

    private string[] ArgumentsOf(string key, string[] command) =>
        [.. command, "--endpoint", _silo!.Address, "--key", PathOf($"{key}.pem"), "--timeout", "50"];

    private async Task StartAsync(string directory)
    {
        using KeyPair bank = KeyFile.LoadOrCreate(PathOf("bank.pem")),
            shop = KeyFile.LoadOrCreate(PathOf("shop.pem"));
        _silo = await TestSilo.StartWithAsync(silo =>
        {
            silo.ConfigureLogging(_eavesdropper.AddTo);
            silo.Services.Configure<TypeManifestOptions>(static types =>
                types.InterfaceImplementations.Add(typeof(Dossier))
            );
            silo.AddPbftLocalCluster(options =>
                {
                    TestSilo.BePatient(options);
                    (options.JournalDirectory, options.LedgerMiB) = (PathOf(directory), 16);
                    options.RoleAuthority = $"domain=bank keys={bank.ClientId}; domain=shop keys={shop.ClientId}";
                })
                .AddPbftEndpoints(TestSilo.AnyPort);
        });
    }

    private async Task StopAsync()
    {
        if (Interlocked.Exchange(ref _silo, null) is { } silo)
            await silo.DisposeAsync();
    }

    private string PathOf(string name) => Path.Combine(_folder.FullName, name);
}

public sealed class MarkerTests
{
    [Fact]
    public void A_marker_is_found_in_each_form()
    {
        var marker = new Marker();
        foreach (var offset in Enumerable.Range(0, 3))
        {
            byte[] bytes = [.. new byte[offset], .. marker.Bytes, 1];
            var base64 = Convert.ToBase64String(bytes);
            string[] forms =
            [
                Convert.ToHexString(bytes),
                Convert.ToHexStringLower(bytes),
                base64,
                System.Buffers.Text.Base64Url.EncodeToString(Encoding.ASCII.GetBytes($"x{base64}")),
            ];
            Assert.All(forms, form => Assert.NotNull(marker.FindIn(form)));
            Assert.All(forms, static form => Assert.Null(new Marker().FindIn(form)));
        }

        Assert.NotNull(marker.FindIn(Encoding.Unicode.GetBytes(marker.Text)));
    }
}
