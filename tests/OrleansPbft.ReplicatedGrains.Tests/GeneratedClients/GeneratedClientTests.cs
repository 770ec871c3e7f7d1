using System.Reflection;
using System.Runtime.InteropServices;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using OrleansPbft.Server;
using OrleansPbft.Tests;

namespace OrleansPbft.ReplicatedGrains.Tests.GeneratedClients;

/// <summary>
/// Standard tools make typed clients from a silo's OpenAPI document. Each client reads an order, edits its memo and
/// saves it under another key, and no other value may change on the way.
/// </summary>
[Trait("Category", "Long")]
public sealed class GeneratedClientTests : IAsyncLifetime
{
    private const string Folder = "OrleansPbft.ReplicatedGrains.Tests/GeneratedClients";
    internal const string Compiler = "node_modules/typescript/bin/tsc";

    internal static readonly NodeProject TypeScript = new($"{Folder}/typescript-client");
    private static readonly NodeProject Package = new("../src/OrleansPbft.TypeScript");

    private readonly DirectoryInfo _temporary = Directory.CreateTempSubdirectory("pbft-client-");
    private readonly KeyPair _authority = KeyPair.Create();
    private IHost _silo = null!;

    private static CancellationToken Cancelled => TestContext.Current.CancellationToken;

    private string Address =>
        _silo.Services.GetServices<IHostedService>().OfType<EndpointServer>().Single().Urls.First();

    public async ValueTask InitializeAsync()
    {
        _silo = await HostTests.StartAsync(
            typeof(OrderDesk),
            options =>
            {
                options.Service = "Grains,KeyValueStore";
                options.RoleAuthority = $"domain=bank keys={_authority.ClientId}";
                options.Protocol.LedgerMiB = 16;
            },
            add: static silo => silo.AddPbftEndpoints("http://127.0.0.1:0")
        );
        await Desk("no. 47/11").Save(new());
        using var http = new HttpClient { BaseAddress = new(Address) };
        var document = await http.GetStringAsync(HttpApi.OpenApiPath, Cancelled);
        await File.WriteAllTextAsync(PathOf("api.json"), document, Cancelled);
    }

    public async ValueTask DisposeAsync()
    {
        await _silo.StopAsync(Cancelled);
        _silo.Dispose();
        _authority.Dispose();
        _temporary.Delete(recursive: true);
    }

    [Fact]
    public async Task TypeScript_clients_keep_types_and_digits_and_a_signing_client_detects_a_lying_relay()
    {
        await RunNodeAsync(
            "node_modules/openapi-typescript/bin/cli.js",
            [PathOf("api.json"), "--output", TypeScript.PathOf("api.d.ts")]
        );
        await OutputOfAsync(await Package.StartAsync(Compiler, "--build", Package.PathOf("tsconfig.json")));
        string[] sources = [TypeScript.PathOf("client.ts"), TypeScript.PathOf("signed-client.ts")];
        await RunNodeAsync(
            Compiler,
            ["--strict", "--skipLibCheck", "--target", "es2022", "--module", "nodenext", .. sources]
        );

        Assert.Equal(
            """
            missing: null
            id: 9007199254740993
            rate: 0.6666666666666666666666666667
            lacking: 400
            state: 9007199254740993
            event: 9007199254740993
            refused: rejected An id cannot shrink. {"id":"9007199254740993"}
            repeated: 9007199254740995 9007199254740995
            read with an id: 400
            mistyped: 400
            without a grant: 403
            counter: 9007199254740993

            """,
            await RunNodeAsync("client.js", [Address])
        );
        await AssertOnlyTheMemoChangedAsync("copy");
        await AssertOnlyTheMemoChangedAsync("defaults");
        await RunSignedClientAsync();
    }

    [Fact]
    [Trait("Category", "Nightly")]
    public Task An_NSwag_client_with_the_documented_options_keeps_types_and_digits() =>
        RunNSwagClientAsync(
            "SYSTEM_TEXT_JSON",
            "/JsonLibrary:SystemTextJson",
            "/JsonLibraryVersion:10.0",
            "/JsonPolymorphicSerializationStyle:SystemTextJson",
            "/JsonSerializerSettingsTransformationMethod:Json.Configure",
            "/DateType:System.DateOnly",
            "/UseRequiredKeyword:true"
        );

    [Fact]
    [Trait("Category", "Nightly")]
    public Task An_NSwag_client_without_options_keeps_types_and_digits() => RunNSwagClientAsync("NEWTONSOFT_JSON");

    internal static async Task<string> RunNodeAsync(string script, string[] arguments) =>
        await OutputOfAsync(await TypeScript.StartAsync(script, arguments));

    private static async Task<string> OutputOfAsync(ProgramProcess started)
    {
        await using var process = started;
        Assert.True(await process.ExitAsync() == 0, process.Output + process.Errors);
        return process.Output;
    }

    private async Task RunSignedClientAsync()
    {
        var options = new PbftClientOptions { Key = _authority, RequestTimeout = SafetyNet.Limit };
        var orleans = _silo.Services.GetRequiredService<IClusterClient>();
        await using var authority = await PbftClient.ConnectAsync(options.UseOrleans(orleans), Cancelled);
        var relay = KeyConsent.Create(_silo.Services.GetRequiredService<CallerKey>().Keys, "relay@bank");
        await authority.EnrollClientAsync(relay, "relay@bank", [], Cancelled);

        await Desk("original").Save(new());
        using var key = SealingKey.LoadOrCreate(PathOf("sealing.pem"));
        await authority.PublishSealingKeyAsync("bank", key, cancellationToken: Cancelled);
        var vault = authority.GetGrain<IOrderDesk>("vault");
        var note = await authority.SealAsync(new Remark("from .NET"), vault, ["bank"], id: null, Cancelled);
        await vault.Confide(note);
        using MemoryStream content = new(FileTests.Content(400_000)),
            copy = new();
        var upload = await authority.CreateUploadAsync(vault, ["bank"], Cancelled);
        var file = await upload.SendAsync(authority, content, null, Cancelled);
        await using var client = await TypeScript.StartAsync(
            "signed-client.js",
            Address,
            PathOf("sealing.pem"),
            $"{file}"
        );
        var user = KeyConsent.Parse((await client.LineAsync("enroll ")).Split(' ')[1]);
        await authority.EnrollSigningUserAsync(user, "ada@bank", [], Cancelled);
        await client.TypeLineAsync("done");

        var returned = FileReference.Parse((await client.LineAsync("file ")).Split(' ')[1]);
        await authority.DownloadFileAsync(returned, copy, key, null, Cancelled);
        Assert.Equal(content.ToArray(), copy.ToArray());

        await client.LineAsync("revoke");
        var beforeRevocation = await Desk("signed").Renumber(0);
        await authority.RemoveRolesAsync(user.Client, Cancelled);
        await client.TypeLineAsync("done");

        Assert.True(await client.ExitAsync() == 0, client.Errors);
        Assert.Equal(beforeRevocation, await Desk("signed").Renumber(0));
        await AssertOnlyTheMemoChangedAsync("signed copy");
        var answer = (await vault.Confide(note))!;
        Assert.Equal(("ada@bank", new Remark("from TypeScript")), (answer.Sender, answer.Open(key)));
    }

    private async Task RunNSwagClientAsync(string symbol, params string[] options)
    {
        string[] files = [$"/Input:{PathOf("api.json")}", $"/Output:{PathOf("Api.cs")}"];
        await OutputOfAsync(
            ProgramProcess.Start("NSwag", ["openapi2csclient", "/Namespace:Api", .. files, .. options])
        );

        var calls = (await CompileAsync(symbol)).GetType("Api.Calls")!.GetMethod("RunAsync")!;
        await calls.CreateDelegate<Func<string, Task>>()(Address).InTime();

        await AssertOnlyTheMemoChangedAsync("copy");
    }

    /// <summary>Runs the SDK's compiler directly, which saves the time to restore and evaluate a project.</summary>
    private async Task<Assembly> CompileAsync(string symbol)
    {
        var references = Directory
            .GetFiles(RuntimeEnvironment.GetRuntimeDirectory(), "System.*.dll")
            .Where(static file => !file.EndsWith(".Native.dll", StringComparison.Ordinal))
            .Append(Path.Combine(AppContext.BaseDirectory, "Newtonsoft.Json.dll"))
            .Append(typeof(Assert).Assembly.Location);
        string[] arguments =
        [
            "-target:library",
            "-warn:0",
            $"-define:{symbol}",
            $"-out:{PathOf("Api.dll")}",
            .. references.Select(static file => $"-reference:{file}"),
            PathOf("Api.cs"),
            Path.Combine(Repository.Root, "tests", Folder, "csharp-client", "Calls.cs"),
        ];
        await OutputOfAsync(ProgramProcess.Start("Compiler", arguments));
        return Assembly.Load(await File.ReadAllBytesAsync(PathOf("Api.dll"), Cancelled));
    }

    private async Task AssertOnlyTheMemoChangedAsync(string key)
    {
        var codec = Codecs.For(typeof(Order).Assembly).Of<Order>();
        var copy = await Desk(key).Load();
        Assert.Equal(
            ValueWriter.ToElement(codec, new Order { Memo = "edited" }, "The order").GetRawText(),
            ValueWriter.ToElement(codec, copy, "The copy").GetRawText()
        );
    }

    private IOrderDesk Desk(string key) => _silo.Services.GetRequiredService<IGrainFactory>().GetGrain<IOrderDesk>(key);

    private string PathOf(string file) => Path.Combine(_temporary.FullName, file);
}
