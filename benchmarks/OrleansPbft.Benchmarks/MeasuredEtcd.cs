using System.ComponentModel;
using System.Diagnostics;

namespace OrleansPbft.Benchmarks;

/// <summary>Three members of the etcd on the PATH, with default settings, on the same disk as our clusters.</summary>
internal sealed class MeasuredEtcd : IDisposable
{
    private const int Members = 3;
    private const int ClientPort = 7640;
    private const int PeerPort = 7650;

    private readonly Workspace _workspace = new("etcd");
    private readonly List<Process> _members = [];
    private LoadProcess? _load;

    public LoadProcess Load => _load ??= new(_workspace.Start(Checkout.Current.Load.Command(Endpoints)), _members);

    private static string Endpoints => string.Join(',', All(static member => Url(ClientPort, member)));

    /// <summary>Returns the name and version, such as "etcd 3.4.16".</summary>
    public static async Task<string> ReadVersionAsync()
    {
        using var etcd = new MeasuredEtcd();
        var process = etcd.Start(["--version"]);
        return (await process.StandardOutput.ReadLineAsync())!.Replace(" Version:", "", StringComparison.Ordinal);
    }

    public async Task StartAsync()
    {
        for (var i = 0; i < Members; i++)
        {
            _members.Add(
                Start([
                    $"--name=m{i}",
                    $"--data-dir={_workspace.Folder}/{i}",
                    $"--listen-client-urls={Url(ClientPort, i)}",
                    $"--advertise-client-urls={Url(ClientPort, i)}",
                    $"--listen-peer-urls={Url(PeerPort, i)}",
                    $"--initial-advertise-peer-urls={Url(PeerPort, i)}",
                    $"--initial-cluster={string.Join(',', All(static member => $"m{member}={Url(PeerPort, member)}"))}",
                    "--logger=zap",
                    $"--log-outputs={_workspace.Folder}/{i}.log",
                ])
            );
        }

        using var http = new HttpClient(new SocketsHttpHandler { UseProxy = false });
        for (var i = 0; i < Members; i++)
        {
            while (!await IsHealthyAsync(http, i))
            {
                if (_members.Exists(static member => member.HasExited))
                    throw new InvalidOperationException(
                        $"etcd has ended. Are ports {ClientPort} to {PeerPort + Members - 1} free?"
                    );
                await Task.Delay(100);
            }
        }
    }

    public void Dispose() => _workspace.Dispose();

    private static string Url(int port, int member) => $"http://127.0.0.1:{port + member}";

    private static IEnumerable<string> All(Func<int, string> ofMember) => Enumerable.Range(0, Members).Select(ofMember);

    private Process Start(string[] arguments)
    {
        try
        {
            return _workspace.Start(new("etcd", arguments) { RedirectStandardOutput = true });
        }
        catch (Win32Exception failure)
        {
            throw new InvalidOperationException(
                "Put etcd on the PATH. Debian has it as etcd-server, and conda-forge as etcd.",
                failure
            );
        }
    }

    private static async Task<bool> IsHealthyAsync(HttpClient http, int member)
    {
        try
        {
            using var response = await http.GetAsync($"{Url(ClientPort, member)}/health");
            return response.IsSuccessStatusCode;
        }
        catch (HttpRequestException)
        {
            return false; // the member does not listen yet
        }
    }
}
