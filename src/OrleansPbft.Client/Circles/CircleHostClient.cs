namespace OrleansPbft;

/// <summary>
/// Calls private grains through the host that runs on this machine, as that host's party or guest. Only the account
/// that runs the host can connect. The client is thread-safe, and outlasts restarts of the host.
/// </summary>
/// <example>
/// <code>
/// using var circle = await CircleHostClient.ConnectAsync("alpha");
/// await circle.GetGrain&lt;IAgreement&gt;("2027").Offer(450);
/// </code>
/// </example>
public sealed class CircleHostClient : IPbftClient, IDisposable
{
    private readonly string _folder;
    private readonly HttpClient _http;

    private CircleHostClient(string folder)
    {
        _folder = folder;
        var address = new UnixDomainSocketEndPoint(HostProtocol.SocketOf(folder));
        var handler = SiloHttp.CreateHandler();
        (handler.UseProxy, handler.ConnectCallback) = (false, (_, stop) => OpenAsync(address, stop));
        _http = new(handler)
        {
            BaseAddress = new("http://host"),
            Timeout = Timeout.InfiniteTimeSpan, // the host ends each call in time, and names the silent party
        };
    }

    /// <inheritdoc/>
    public ClientId Id => Identity.Client;

    internal HostIdentity Identity { get; private set; } = null!;

    IPbftClient IPbftClient.Signer => this;

    bool IPbftClient.ReachesPrivateGrains => true;

    ClusterId? IPbftClient.StateId => Identity.Circle;

    /// <summary>Connects to a running host.</summary>
    /// <param name="folder">The folder that <c>pbft grains circle host</c> was given.</param>
    /// <param name="cancellationToken">Cancels the wait.</param>
    /// <returns>The client, which the caller disposes of.</returns>
    /// <exception cref="PbftConnectionException">No host of this account runs in that folder.</exception>
    /// <exception cref="ArgumentException">The path is empty, or too long for a socket.</exception>
    public static async Task<CircleHostClient> ConnectAsync(
        string folder,
        CancellationToken cancellationToken = default
    )
    {
        ArgumentException.ThrowIfNullOrEmpty(folder);
        var client = new CircleHostClient(folder);
        try
        {
            client.Identity = await client.AskAsync<HostIdentity>(HostProtocol.Identity, [], cancellationToken);
            return client;
        }
        catch
        {
            client.Dispose();
            throw;
        }
    }

    /// <summary>Closes the connections. The host keeps running.</summary>
    public void Dispose() => _http.Dispose();

    internal Task<CircleStatusDocument> GetStatusAsync(CancellationToken cancellationToken) =>
        AskAsync<CircleStatusDocument>(HostProtocol.Status, [], cancellationToken);

    /// <returns>The folder of the copy that the host has set aside.</returns>
    internal Task<string> AcceptRollbackAsync(CancellationToken cancellationToken) =>
        AskAsync<string>(HostProtocol.AcceptRollback, [], cancellationToken);

    IPbftClient IPbftClient.For(string service) =>
        service == GrainCall.Service
            ? this
            : throw new ArgumentException("A circle has only grains, and no ledger or receipts.", nameof(service));

    async Task<BundleAnswer> IPbftClient.SubmitAsync(
        IReadOnlyList<ReadOnlyMemory<byte>> operations,
        CancellationToken cancellationToken
    ) => (await AskAsync<HostAnswer>(HostProtocol.Submit, operations, cancellationToken)).ToBundle();

    async Task<BundleAnswer> IPbftClient.QueryAsync(
        IReadOnlyList<ReadOnlyMemory<byte>> operations,
        CancellationToken cancellationToken
    ) => (await AskAsync<HostAnswer>(HostProtocol.Query, operations, cancellationToken)).ToBundle();

    Task IPbftClient.WaitAsync(ReadOnlyMemory<byte> operation, CancellationToken cancellationToken) =>
        AskAsync<bool>(HostProtocol.Wait, [operation], cancellationToken);

    Task<Receipt> IPbftClient.GetReceiptAsync(long ledgerIndex, CancellationToken cancellationToken) =>
        throw new NotSupportedException(
            "A private call has no receipt. Disclose what outsiders must be able to verify."
        );

    private static async ValueTask<Stream> OpenAsync(EndPoint address, CancellationToken cancellationToken)
    {
        var socket = new Socket(AddressFamily.Unix, SocketType.Stream, ProtocolType.Unspecified);
        try
        {
            await socket.ConnectAsync(address, cancellationToken);
            return new NetworkStream(socket, ownsSocket: true);
        }
        catch
        {
            socket.Dispose();
            throw;
        }
    }

    private async Task<T> AskAsync<T>(
        string route,
        IReadOnlyList<ReadOnlyMemory<byte>> operations,
        CancellationToken cancellationToken
    )
    {
        try
        {
            using var answer = await _http.PostAsJsonAsync(route, operations, HostProtocol.Json, cancellationToken);
            if (answer.StatusCode == HttpStatusCode.UnprocessableContent)
                throw (await ReadAsync<HostFailure>(answer)).ToException();
            return await ReadAsync<T>(answer.EnsureSuccessStatusCode());
        }
        catch (HttpRequestException failure)
        {
            var wasSent = failure.HttpRequestError != HttpRequestError.ConnectionError;
            throw new PbftConnectionException(
                wasSent
                    ? $"The host in {_folder} has stopped or failed before it answered. Its log says why."
                    : $"No host of this account runs in {_folder}. Start it with 'pbft grains circle host'.",
                mayHaveExecuted: wasSent && route == HostProtocol.Submit,
                failure
            );
        }

        async Task<TBody> ReadAsync<TBody>(HttpResponseMessage answer) =>
            (await answer.Content.ReadFromJsonAsync<TBody>(HostProtocol.Json, cancellationToken))!;
    }
}
