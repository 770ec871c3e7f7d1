using System.Diagnostics;
using System.Security.Cryptography;
using System.Text.Json;
using OrleansPbft.Benchmarks;

namespace OrleansPbft.Interfaces;

/// <summary>A durable local cluster of four with a ledger, and a caller for each interface.</summary>
internal sealed class Rig : IAsyncDisposable
{
    public const string Domain = "bench";

    /// <summary>The key of the first of the <see cref="Readers"/>.</summary>
    public const string SealingKeyFile = "reader00.sealing";

    private const string Address = "http://127.0.0.1:7690";
    private const string AuthorityKey = "authority.pem";

    private readonly Workspace _workspace = new("interfaces");
    private readonly string _token = RandomNumberGenerator.GetHexString(32);
    private readonly string _applicationToken = RandomNumberGenerator.GetHexString(32);
    private readonly ECDsa _userKey = ECDsa.Create(ECCurve.NamedCurves.nistP256);
    private readonly Provider _provider = new();
    private readonly string[] _userTokens = new string[64];
    private readonly List<PbftClient> _clients = [];
    private Process _silo = null!;
    private int _names;

    private Rig() => SealingKeys = new(PublishSealingKeysAsync);

    /// <summary>The domains for which values can be sealed.</summary>
    public static string[] Readers { get; } = [.. Enumerable.Range(0, 16).Select(static i => $"reader{i:D2}")];

    /// <summary>Publishes a key for each of the <see cref="Readers"/>, and loads the <see cref="SealingKey"/>.</summary>
    public Lazy<Task> SealingKeys { get; }

    public SealingKey SealingKey { get; private set; } = null!;

    public string Folder => _workspace.Folder;

    public PbftClient Client { get; private set; } = null!;

    /// <summary>Unlike the <see cref="Client"/>, it has a name, as the sender of a sealed value usually has.</summary>
    public PbftClient Member { get; private set; } = null!;

    public SigningClient User { get; private set; } = null!;

    public HttpClient Http { get; } = new(new SocketsHttpHandler { UseProxy = false }) { BaseAddress = new(Address) };

    public Shell Console { get; private set; } = null!;

    /// <summary>A console whose key has a name.</summary>
    public Shell MemberConsole { get; private set; } = null!;

    /// <summary>Runs the commands of load.mjs.</summary>
    public Shell Node { get; private set; } = null!;

    /// <summary>The processor time so far of this process, the consoles and Node.js.</summary>
    public TimeSpan CallersTime =>
        Environment.CpuUsage.TotalTime
        + Console.Process.TotalProcessorTime
        + MemberConsole.Process.TotalProcessorTime
        + Node.Process.TotalProcessorTime;

    /// <summary>The processor time so far of all four replicas, and of the HTTP API.</summary>
    public TimeSpan SiloTime => _silo.TotalProcessorTime;

    public static int RunSilo(string[] settings)
    {
        return PbftHost.Run(
            settings,
            static silo => silo.Services.AddOutboxHandler<Ping, bool>(static (_, _) => Task.FromResult(true)),
            options =>
            {
                options.Services = [PbftServices.Grains, PbftServices.KeyValueStore];
                options.RoleAuthorities =
                [
                    Authority(Domain, AuthorityKey),
                    .. Readers.Select(static reader => Authority(reader, $"{reader}.pem")),
                ];
                options.LedgerMiB = 1024;
                options.AllowNewCluster = true;
            }
        );

        static RoleAuthorityOptions Authority(string domain, string keyFile)
        {
            using var key = KeyFile.LoadOrCreate(keyFile);
            return new()
            {
                Domain = domain,
                Keys = [key.ClientId],
                Roles = [Shop.Auditor],
            };
        }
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

    /// <summary>Connects with a new key, which has a name in the <see cref="Domain"/>.</summary>
    public async Task<PbftClient> EnrollAsync(string name, params string[] roles) =>
        await ConnectAsync(await CreateKeyAsync(name, roles));

    /// <summary>Throws if any line of a console or of Node.js has failed.</summary>
    public Task EndShellsAsync() => Task.WhenAll(Console.EndAsync(), MemberConsole.EndAsync(), Node.EndAsync());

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
        foreach (var client in _clients)
            await client.DisposeAsync();
        SealingKey?.Dispose();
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
        Client = await ConnectAsync(AuthorityKey);
        await new KeyValueClient(Client).PutAsync("done", System.Text.Encoding.UTF8.GetBytes(Shell.Done));
        Console = StartConsole(AuthorityKey);
        Member = await EnrollAsync("ada");
        MemberConsole = StartConsole(await CreateKeyAsync("bob"));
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

    private async Task<string> CreateKeyAsync(string name, params string[] roles)
    {
        using var key = KeyFile.LoadOrCreate(Path.Combine(Folder, $"{name}.pem"));
        await Client.EnrollClientAsync(KeyConsent.Create(key, $"{name}@{Domain}"), $"{name}@{Domain}", roles);
        return $"{name}.pem";
    }

    private async Task<PbftClient> ConnectAsync(string keyFile)
    {
        var client = await PbftClient.ConnectAsync(
            new()
            {
                Endpoints = [new(Address)],
                KeyFile = Path.Combine(Folder, keyFile),
                Token = _token,
            }
        );
        _clients.Add(client);
        return client;
    }

    private async Task PublishSealingKeysAsync()
    {
        foreach (var reader in Readers)
        {
            using var key = SealingKey.LoadOrCreate(Path.Combine(Folder, $"{reader}.sealing"));
            await using var authority = await ConnectAsync($"{reader}.pem");
            _clients.Remove(authority);
            await authority.PublishSealingKeyAsync(reader, key);
        }

        SealingKey = SealingKey.Load(Path.Combine(Folder, SealingKeyFile));
    }

    private Shell StartConsole(string keyFile)
    {
        var console = new BuiltProgram(Path.GetFullPath(Checkout.Current.Console.Assembly));
        return new(Start(console.Command("--endpoint", Address, "--key", keyFile), readsErrors: true), "get done");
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
