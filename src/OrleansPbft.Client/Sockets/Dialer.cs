namespace OrleansPbft.Client;

/// <summary>Opens the TCP connections of links, clients and HTTP requests, with Happy Eyeballs (RFC 8305).</summary>
internal static class Dialer
{
    /// <summary>How long an attempt runs alone, before the next address is tried beside it (section 5).</summary>
    public static readonly TimeSpan AttemptDelay = TimeSpan.FromMilliseconds(250);

    /// <summary>Makes an HTTP handler dial with this class, and use the system's proxy except for loopback.</summary>
    /// <inheritdoc cref="ConnectAsync" path="/param"/>
    public static SocketsHttpHandler Configure(SocketsHttpHandler handler, TimeSpan timeout)
    {
        handler.Proxy = new SystemProxy();
        handler.ConnectCallback = async (context, cancellationToken) =>
        {
            var (to, request) = (context.DnsEndPoint, context.InitialRequestMessage);
            try
            {
                return await ConnectAsync(to, timeout, cancellationToken);
            }
            catch (SocketException failure)
                when (request.Method == HttpMethod.Connect || to.Port != request.RequestUri!.Port)
            {
                // A proxy gets CONNECT for TLS and WebSockets, and the request itself for plain HTTP.
                var message = $"The proxy at {to.Host}:{to.Port} failed: {failure.Message}";
                throw new SocketException((int)failure.SocketErrorCode, message);
            }
        };
        return handler;
    }

    /// <summary>Connects to the first address of a host that accepts.</summary>
    /// <param name="timeout">
    /// The caller's own time-out. This method gives up after 80 % of it, so that the error can name the addresses.
    /// </param>
    /// <returns>A <see cref="PolledStream"/>, or a <see cref="NetworkStream"/> on a system without epoll.</returns>
    /// <exception cref="SocketException">The name is unknown, or no address accepts the connection in time.</exception>
    public static async Task<Stream> ConnectAsync(DnsEndPoint host, TimeSpan timeout, CancellationToken cancelled)
    {
        using var late = CancellationTokenSource.CreateLinkedTokenSource(cancelled);
        late.CancelAfter(timeout == Timeout.InfiniteTimeSpan ? timeout : timeout * 0.8);
        try
        {
            // On Linux, a query that has begun ignores its token.
            var addresses = await Dns.GetHostAddressesAsync(host.Host, late.Token).WaitAsync(late.Token);
            return await RaceAsync(host.Host, addresses, AttemptAsync, TimeProvider.System, late.Token);
        }
        catch (Exception failure) when (failure is OperationCanceledException || cancelled.IsCancellationRequested)
        {
            cancelled.ThrowIfCancellationRequested();
            throw new SocketException((int)SocketError.TimedOut, "The name was not resolved in time");
        }

        Task<Stream> AttemptAsync(IPAddress address, CancellationToken over) =>
            SocketPoller.IsSupported
                ? PolledStream.ConnectAsync(new(address, host.Port), over)
                : PortableSocket.ConnectAsync(new(address, host.Port), over);
    }

    /// <summary>
    /// Begins an attempt whenever another one fails, or has run for <see cref="AttemptDelay"/>. Returns the first
    /// connection, and closes all others.
    /// </summary>
    /// <param name="addresses">In the resolver's order of preference. The two families take turns (section 4).</param>
    internal static async Task<Stream> RaceAsync(
        string host,
        IPAddress[] addresses,
        Func<IPAddress, CancellationToken, Task<Stream>> connect,
        TimeProvider time,
        CancellationToken late
    )
    {
        var families = addresses.Distinct().GroupBy(static address => address.AddressFamily);
        var waiting = new Queue<(int Index, IPAddress Item)>(
            families.SelectMany(static family => family.Index()).OrderBy(static address => address.Index)
        );
        using var over = CancellationTokenSource.CreateLinkedTokenSource(late);
        Dictionary<Task<Stream>, IPAddress> running = [];
        List<(string Text, SocketError Error)> failures = [];
        while (waiting.Count + running.Count > 0)
        {
            if (waiting.TryDequeue(out var next))
                running.Add(connect(next.Item, over.Token), next.Item);
            var first = Task.WhenAny(running.Keys);
            Task pause = first.WaitAsync(waiting.Count > 0 ? AttemptDelay : Timeout.InfiniteTimeSpan, time, default);
            await pause.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            if (!first.IsCompleted)
                continue;
            var ended = await first;
            running.Remove(ended, out var address);
            if (ended.IsCompletedSuccessfully)
            {
                await over.CancelAsync();
                await foreach (var loser in Task.WhenEach(running.Keys))
                    await (loser is { Exception: null, IsCanceled: false } ? (await loser).DisposeAsync() : default);
                return await ended;
            }

            var cause = ended.Exception?.InnerException ?? new SocketException((int)SocketError.TimedOut);
            var text = IPAddress.TryParse(host, out _) ? cause.Message : $"{cause.Message.TrimEnd('.')} ({address})";
            failures.Add((text, (cause as SocketException)?.SocketErrorCode ?? SocketError.SocketError));
            if (late.IsCancellationRequested)
                waiting.Clear();
        }

        // A refusal tells a link that its peer's process is gone. That is unknown while another address is silent.
        SocketError[] ranked = [SocketError.TimedOut, SocketError.ConnectionRefused];
        var error = ranked.FirstOrDefault(code => failures.Exists(f => f.Error == code), SocketError.HostUnreachable);
        // Sorted, because resolvers rotate the addresses, and a link logs its problem whenever the text changes.
        var texts = failures.Select(static failure => failure.Text).Order(StringComparer.Ordinal);
        throw new SocketException((int)error, string.Join(", ", texts));
    }

    /// <summary>The proxy that <c>HTTPS_PROXY</c> and <c>NO_PROXY</c>, or the system's settings, name.</summary>
    private sealed class SystemProxy : IWebProxy
    {
        public ICredentials? Credentials { get; set; } = HttpClient.DefaultProxy.Credentials;

        public bool IsBypassed(Uri host) => host.IsLoopback || HttpClient.DefaultProxy.IsBypassed(host);

        // Without the user and the password, which .NET would put into its error messages.
        public Uri? GetProxy(Uri destination) =>
            HttpClient.DefaultProxy.GetProxy(destination) is { } at ? new($"{at.Scheme}://{at.Authority}") : null;
    }
}
