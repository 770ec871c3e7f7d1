using System.Net;
using System.Net.NetworkInformation;
using System.Net.Sockets;
using System.Text.Json;
using OrleansPbft.Tests;

namespace OrleansPbft.EndToEnd;

/// <summary>A silo as its own process, on a free port.</summary>
internal sealed class SiloProcess : IAsyncDisposable
{
    private readonly ProgramProcess _process;

    /// <summary>Keeps a working primary in place, however long a test takes. A later setting replaces it.</summary>
    public const string NoRotation = "--Pbft:PrimaryTerm=01:00:00";

    public const string InMemory = "--Pbft:JournalDirectory=:memory:";

    /// <summary>Settings that keep the view and let calls wait, however slow the machine is.</summary>
    public static readonly string[] Patient =
    [
        NoRotation,
        "--Pbft:SilenceTimeout=01:00:00",
        $"--Pbft:RequestTimeout={SafetyNet.Limit}",
        $"--Pbft:ClientTimeout={SafetyNet.Limit}",
    ];

    private SiloProcess(ProgramProcess process, Uri address)
    {
        _process = process;
        Address = address;
        AddressFromElsewhere = new UriBuilder(address) { Host = MachineAddress().ToString() }.Uri;
        Http = new() { BaseAddress = address, Timeout = SafetyNet.Limit };
    }

    public Uri Address { get; }

    /// <summary>The address for other machines, if the silo listens on all interfaces.</summary>
    public Uri AddressFromElsewhere { get; }

    /// <summary>The address for this machine, even if the silo listens on all interfaces.</summary>
    public Uri LoopbackAddress => new($"http://127.0.0.1:{Address.Port}/");

    public HttpClient Http { get; }

    public ProgramProcess Process => _process;

    public static Task<SiloProcess> StartAsync(params string[] settings) => StartAsync(settings, []);

    /// <param name="settings">Arguments, or variables such as <c>Pbft__Http__Token=...</c>.</param>
    public static async Task<SiloProcess> StartAsync(
        string[] settings,
        (string Name, string Value)[] environment,
        string program = "Silo"
    )
    {
        var variables = Array.FindAll(settings, static setting =>
            setting.StartsWith("Pbft__", StringComparison.Ordinal)
        );
        var process = ProgramProcess.Start(
            program,
            ["--Urls=http://127.0.0.1:0", NoRotation, InMemory, .. settings.Except(variables)],
            [
                .. environment,
                .. variables.Select(static text => text.Split('=', 2)).Select(static pair => (pair[0], pair[1])),
            ]
        );
        return await OfAsync(process);
    }

    /// <summary>Waits until a silo that was started elsewhere serves.</summary>
    public static async Task<SiloProcess> OfAsync(ProgramProcess process)
    {
        await process.LineAsync("Serving.");
        var line = await process.LineAsync("  HTTP API");
        return new(
            process,
            new(new Uri(line.Split(' ', StringSplitOptions.RemoveEmptyEntries)[^1]).GetLeftPart(UriPartial.Authority))
        );
    }

    /// <summary>Sends a request with a hand-written JSON body, and returns the status and the JSON answer.</summary>
    public async Task<(int Status, JsonElement Body)> SendAsync(
        HttpMethod method,
        string path,
        string? json = null,
        string mediaType = "application/json"
    )
    {
        using var request = new HttpRequestMessage(method, path);
        if (json is not null)
            request.Content = new StringContent(json, System.Text.Encoding.UTF8, mediaType);
        using var response = await Http.SendAsync(request, TestContext.Current.CancellationToken);
        return (
            (int)response.StatusCode,
            await response.Content.ReadFromJsonAsync<JsonElement>(TestContext.Current.CancellationToken)
        );
    }

    /// <summary>
    /// The status once all replicas have executed the same. An answer needs only two replies, so the other replicas may
    /// still be behind. A replica that is computing a checkpoint has no digest yet.
    /// </summary>
    public Task<JsonElement> SettledStatusAsync()
    {
        return AskUntilSettledAsync().InTime();

        async Task<JsonElement> AskUntilSettledAsync()
        {
            while (true)
            {
                var (_, status) = await SendAsync(HttpMethod.Get, "/v1/status");
                var replicas = status.GetProperty("replicas").EnumerateArray().ToArray();
                if (
                    replicas.All(static replica => replica.GetProperty("stateDigest").GetString() != "")
                    && replicas.DistinctBy(static replica => replica.GetProperty("lastExecuted").GetInt64()).Count()
                        == 1
                )
                    return status;
            }
        }
    }

    private static IPAddress MachineAddress() =>
        NetworkInterface
            .GetAllNetworkInterfaces()
            .Where(static adapter =>
                adapter.OperationalStatus == OperationalStatus.Up
                && adapter.NetworkInterfaceType != NetworkInterfaceType.Loopback
            )
            .SelectMany(static adapter => adapter.GetIPProperties().UnicastAddresses)
            .Select(static unicast => unicast.Address)
            // Without a network, only the tests that need one fail.
            .FirstOrDefault(static address => address.AddressFamily == AddressFamily.InterNetwork, IPAddress.None);

    public async ValueTask DisposeAsync()
    {
        Http.Dispose();
        await _process.DisposeAsync();
    }
}
