using Microsoft.Extensions.Configuration;
using OrleansPbft.Client;
using OrleansPbft.Core;
using OrleansPbft.Cryptography;

namespace OrleansPbft.ClientConsole;

/// <summary>
/// The console's key and connection. The connection is made when it is first needed, and again if it is lost.
/// </summary>
/// <param name="notices">Receives notices for the user.</param>
internal sealed class ConsoleSession(TextWriter notices) : IAsyncDisposable
{
    private const string EndpointKey = "Pbft:Client:Endpoint";
    private const string FolderKey = "Pbft:Client:Config";
    private const string TokenKey = "Pbft:Client:Token";
    private const string DefaultEndpoint = "http://127.0.0.1:5080";

    private KeyPair? _keys;
    private ClusterTarget? _keysOf;
    private ClusterTarget? _target;
    private ClusterConnection? _connection;
    private PbftClient? _client;
    private TimeSpan _timeout;
    private ClusterId? _cluster;

    /// <summary>True if there is a working connection.</summary>
    public bool IsConnected => _connection?.Transport.State == TransportState.Connected;

    /// <summary>
    /// Reads the target from the settings. The environment overrides the file, and a folder overrides an address.
    /// </summary>
    public static (string? Folder, string Endpoint) ConfiguredTarget()
    {
        var configuration = Configuration();
        return (
            configuration[FolderKey] is { Length: > 0 } folder ? folder : null,
            configuration[EndpointKey] ?? DefaultEndpoint
        );
    }

    /// <summary>Reads the silo's token (its <c>Pbft:Http:Token</c>) from the settings; null if there is none.</summary>
    public static string? ConfiguredToken() => Configuration()[TokenKey] is { Length: > 0 } token ? token : null;

    private static IConfigurationRoot Configuration() =>
        new ConfigurationBuilder()
            .SetBasePath(AppContext.BaseDirectory)
            .AddJsonFile("appsettings.json", optional: true)
            .AddEnvironmentVariables()
            .Build();

    /// <summary>Gets the client for a cluster, and connects if necessary.</summary>
    /// <param name="target">The cluster.</param>
    /// <param name="timeout">How long a request may take.</param>
    /// <param name="cancellationToken">Gives up.</param>
    /// <exception cref="PbftConnectionException">No cluster answers there.</exception>
    public async Task<PbftClient> ConnectAsync(
        ClusterTarget target,
        TimeSpan timeout,
        CancellationToken cancellationToken
    )
    {
        // If the connection was lost, this makes a new one. That shows at once if nobody answers, or if another cluster
        // does.
        if (_connection is not null && (_target != target || _timeout != timeout || !IsConnected))
        {
            await DisconnectAsync();
        }

        if (_client is not null)
            return _client;
        var cluster = await target.DescribeAsync(cancellationToken);
        var keys = KeysOf(target);
        _connection = target.Connect(cluster, keys);
        if (_cluster is { } before && before != cluster.Id)
        {
            await notices.WriteLineAsync(
                $"This is another cluster than before: {cluster.Id}. It does not have the entries of {before}."
            );
        }

        _cluster = cluster.Id;
        _target = target;
        _timeout = timeout;
        _client = _connection.CreateClient(keys, new() { RequestTimeout = timeout });
        return _client;
    }

    /// <summary>Closes the connection. The next command makes a new one.</summary>
    public async Task DisconnectAsync()
    {
        if (_client is not null)
            await _client.DisposeAsync();
        if (_connection is not null)
            await _connection.DisposeAsync();
        _client = null;
        _connection = null;
    }

    public async ValueTask DisposeAsync()
    {
        await DisconnectAsync();
        _keys?.Dispose();
    }

    private KeyPair KeysOf(ClusterTarget target)
    {
        if (_keys is null || _keysOf?.Folder != target.Folder || _keysOf?.KeyPath != target.KeyPath)
        {
            var keys = target.CreateKeys();
            _keys?.Dispose();
            (_keys, _keysOf) = (keys, target);
        }

        return _keys;
    }
}
