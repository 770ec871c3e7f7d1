using System.Diagnostics;
using System.Security.Cryptography;
using System.Text.Json;
using OrleansPbft.Benchmarks;

namespace OrleansPbft.Interfaces;

/// <summary>A durable local cluster of four with a ledger, and a caller for each interface.</summary>
internal sealed class Rig : IAsyncDisposable
{
    public const string Domain = "bench";

    private const string Address = "http://127.0.0.1:7690";
    private const string AuthorityKey = "authority.pem";

    private readonly Workspace _workspace = new("interfaces");
    private readonly string _token = RandomNumberGenerator.GetHexString(32);
    private readonly string _applicationToken = RandomNumberGenerator.GetHexString(32);
    private readonly ECDsa _userKey = ECDsa.Create(ECCurve.NamedCurves.nistP256);
    private readonly Provider _provider = new();
    private readonly string[] _userTokens = new string[64];
    private Process _silo = null!;
    private int _names;

    public string Folder => _workspace.Folder;

    public PbftClient Client { get; private set; } = null!;

    public SigningClient User { get; private set; } = null!;

    public HttpClient Http { get; } = new(new SocketsHttpHandler { UseProxy = false }) { BaseAddress = new(Address) };

    public Shell Console { get; private set; } = null!;

    /// <summary>Runs the commands of load.mjs.</summary>
    public Shell Node { get; private set; } = null!;

    /// <summary>The processor time so far of this process, the console and Node.js.</summary>
    public TimeSpan CallersTime =>
        Environment.CpuUsage.TotalTime + Console.Process.TotalProcessorTime + Node.Process.TotalProcessorTime;

    /// <summary>The processor time so far of all four replicas, and of the HTTP API.</summary>
    public TimeSpan SiloTime => _silo.TotalProcessorTime;

    public static int RunSilo(string[] settings)
    {
        using var authority = KeyFile.LoadOrCreate(AuthorityKey);
        return PbftHost.Run(
            settings,
            static silo => silo.Services.AddOutboxHandler<Ping, bool>(static (_, _) => Task.FromResult(true)),
            options =>
            {
                options.Services = [PbftServices.Grains, PbftServices.KeyValueStore];
                options.RoleAuthorities = [new() { Domain = Domain, Keys = [authority.ClientId] }];
                options.LedgerMiB = 1024;
                options.AllowNewCluster = true;
            }
        );
    }

    public static async Task<Rig> StartAsync()
    {
        var rig = new Rig();
        try
        {
            await rig._provider.StartAsync();
            await rig.StartSiloAsync();
            await rig.StartCallersAsync();
            return rig;
        }
        catch
        {
            rig._workspace.Dispose();
            throw;
        }
    }

    /// <summary>Returns a name for a key, an id or a file that no earlier turn has used.</summary>
    public string NewName() => $"n{Interlocked.Increment(ref _names)}";

    public Task<JsonElement> GetAsync(string path) => SendAsync(new(HttpMethod.Get, path));

    /// <summary>Calls a method of a grain over HTTP, as an application would.</summary>
    /// <param name="query">The key, and further parameters.</param>
    public Task<JsonElement> PostAsync(string method, string query, object arguments, string? callId = null)
    {
        var request = new HttpRequestMessage(HttpMethod.Post, $"/v1/grains/{method}?{query}")
        {
            Content = JsonContent.Create(arguments),
            Headers = { Authorization = new("Bearer", _applicationToken) },
        };
        if (callId is not null)
            request.Headers.Add("Idempotency-Key", callId);
        return SendAsync(request);
    }

    /// <summary>Calls for one of 64 users, who is named by the provider's token, or else by the application.</summary>
    public Task<JsonElement> PostForUserAsync(string method, int key, object arguments, bool isOfProvider)
    {
        var user = key % _userTokens.Length;
        var token = isOfProvider ? _userTokens[user] ??= _provider.CreateToken($"u{user}") : _applicationToken;
        var request = new HttpRequestMessage(HttpMethod.Post, $"/v1/grains/{method}?key={key}")
        {
            Content = JsonContent.Create(arguments),
            Headers = { Authorization = new("Bearer", token) },
        };
        if (!isOfProvider)
            request.Headers.Add("Pbft-User", $$"""{"name":"u{{user}}@{{Domain}}"}""");
        return SendAsync(request);
    }

    public async Task<JsonElement> SendAsync(HttpRequestMessage request)
    {
        using (request)
        using (var response = await Http.SendAsync(request))
        {
            return response.IsSuccessStatusCode
                ? await response.Content.ReadFromJsonAsync<JsonElement>()
                : throw new HttpRequestException($"{request.RequestUri}: {await response.Content.ReadAsStringAsync()}");
        }
    }

    public async ValueTask DisposeAsync()
    {
        await Client.DisposeAsync();
        await _provider.DisposeAsync();
        Http.Dispose();
        _userKey.Dispose();
        _workspace.Dispose();
    }

    private async Task StartSiloAsync()
    {
        _silo = Start(new BuiltProgram(typeof(Rig).Assembly.Location).Command("silo", $"--Urls={Address}"));
        var log = "";
        while (
            await _silo.StandardOutput.ReadLineAsync() is var line
            && line?.StartsWith("Serving", StringComparison.Ordinal) != true
        )
            log += line ?? throw new InvalidOperationException($"The silo has ended. {log}");
        _ = _silo.StandardOutput.BaseStream.CopyToAsync(Stream.Null); // a full pipe would stop the silo
        Http.DefaultRequestHeaders.Authorization = new("Bearer", _token);
        await File.WriteAllTextAsync(Path.Combine(Folder, "cluster.json"), await Http.GetStringAsync("/v1/cluster"));
    }

    private async Task StartCallersAsync()
    {
        var key = Path.Combine(Folder, AuthorityKey);
        Client = await PbftClient.ConnectAsync(
            new()
            {
                Endpoints = [new(Address)],
                KeyFile = key,
                Token = _token,
            }
        );
        await new KeyValueClient(Client).PutAsync("done", System.Text.Encoding.UTF8.GetBytes(Shell.Done));
        var console = new BuiltProgram(Path.GetFullPath(Checkout.Current.Console.Assembly));
        Console = new(
            Start(console.Command("--endpoint", Address, "--key", AuthorityKey), readsErrors: true),
            "get done"
        );
        await Console.RunAsync($"grains roles server silo silo@{Domain}");

        User = new(_userKey, Client.Cluster, new HttpCallRelay(Http, new($"{Address}/v1/relay")));
        await Client.EnrollSigningUserAsync(User.CreateConsent($"user@{Domain}"), $"user@{Domain}", []);
        await File.WriteAllTextAsync(Path.Combine(Folder, "user.pem"), _userKey.ExportPkcs8PrivateKeyPem());
        var node = new ProcessStartInfo(
            "node",
            [Path.GetFullPath("benchmarks/OrleansPbft.Interfaces/load.mjs"), Address]
        );
        Node = new(Start(node, readsErrors: true), $"print {Shell.Done}");
    }

    private Process Start(ProcessStartInfo command, bool readsErrors = false)
    {
        command.WorkingDirectory = Folder;
        command.RedirectStandardInput = command.RedirectStandardOutput = true;
        command.RedirectStandardError = readsErrors;
        command.Environment["Pbft__Http__Token"] = command.Environment["Pbft__Client__Token"] = _token;
        command.Environment["Pbft__Http__ApplicationToken"] = _applicationToken;
        command.Environment["Pbft__Http__OpenId__Issuer"] = Provider.Issuer;
        command.Environment["Pbft__Http__OpenId__Audience"] = Provider.Audience;
        return _workspace.Start(command);
    }
}
