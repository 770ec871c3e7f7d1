using System.IO.Pipelines;
using Microsoft.AspNetCore.Connections.Features;
using Microsoft.AspNetCore.Server.Kestrel.Core;

namespace OrleansPbft.Server;

/// <summary>Kestrel's transport for the TLS port at which a silo accepts peers and clients.</summary>
/// <remarks>
/// Kestrel's default transport reads each socket continuously on its own threads. This transport reads only on demand.
/// So after an HTTP upgrade, the replica's own thread can take over reading the socket, with a
/// <see cref="SocketPoller"/>.
/// </remarks>
internal sealed class TlsListenerFactory : IConnectionListenerFactory, IConnectionListenerFactorySelector
{
    private const int Backlog = 512;

    private readonly List<IPEndPoint> _endpoints = [];
    private readonly Channel<ConnectionContext> _opened = Channel.CreateUnbounded<ConnectionContext>();

    /// <summary>
    /// Serves a stream that this process has opened as if the TLS port had accepted it, with the same handshake, checks
    /// and limits. The port disposes of the stream.
    /// </summary>
    public void Serve(Stream stream, EndPoint? remote) =>
        _opened.Writer.TryWrite(new TlsConnection(local: null, remote, stream));

    /// <summary>Makes Kestrel bind this endpoint with this transport.</summary>
    public void Add(ListenOptions listen) => _endpoints.Add(listen.IPEndPoint!);

    // Also match by port, because Kestrel binds "localhost" as two new endpoints, for IPv4 and IPv6.
    public bool CanBind(EndPoint endpoint) =>
        endpoint is IPEndPoint { Port: var port }
        && _endpoints.Exists(added => ReferenceEquals(added, endpoint) || (port != 0 && added.Port == port));

    public ValueTask<IConnectionListener> BindAsync(EndPoint endpoint, CancellationToken cancellationToken = default)
    {
        var socket = new Socket(endpoint.AddressFamily, SocketType.Stream, ProtocolType.Tcp);
        try
        {
            if (((IPEndPoint)endpoint).Address.Equals(IPAddress.IPv6Any))
                socket.DualMode = true;
            socket.Bind(endpoint);
            socket.Listen(Backlog);
            return new(new Listener(socket, _opened));
        }
        catch (SocketException failure)
        {
            socket.Dispose();
            if (failure.SocketErrorCode == SocketError.AddressAlreadyInUse)
                throw new AddressInUseException(failure.Message, failure);
            throw;
        }
    }

    private sealed class Listener(Socket socket, ChannelReader<ConnectionContext> opened) : IConnectionListener
    {
        private static readonly TimeSpan RetryDelay = TimeSpan.FromMilliseconds(10);

        private volatile bool _isUnbound;
        private Task<ConnectionContext?>? _accepting;
        private Task<ConnectionContext?>? _reading;

        public EndPoint EndPoint { get; } = socket.LocalEndPoint!;

        public async ValueTask<ConnectionContext?> AcceptAsync(CancellationToken cancellationToken = default)
        {
            _accepting ??= AcceptSocketAsync(cancellationToken);
            _reading ??= opened.ReadAsync(cancellationToken).AsTask()!;
            var first = await Task.WhenAny(_reading, _accepting);
            if (first == _accepting)
                _accepting = null;
            else
                _reading = null;
            return await first;
        }

        private async Task<ConnectionContext?> AcceptSocketAsync(CancellationToken cancellationToken)
        {
            while (!_isUnbound)
            {
                Socket? accepted = null;
                try
                {
                    accepted = await socket.AcceptAsync(cancellationToken);
                    return new TlsConnection(accepted);
                }
                catch (Exception failure) when (failure is SocketException or ObjectDisposedException)
                {
                    // The caller has left already, the process has too many open files, or the server stops.
                    accepted?.Dispose();
                    if (failure is SocketException { SocketErrorCode: SocketError.TooManyOpenSockets })
                        await Task.Delay(RetryDelay, cancellationToken);
                }
            }

            return null;
        }

        public ValueTask UnbindAsync(CancellationToken cancellationToken = default) => DisposeAsync();

        public ValueTask DisposeAsync()
        {
            _isUnbound = true;
            socket.Dispose();
            return default;
        }
    }
}

/// <summary>One connection to the silo's TLS port. It is available in the features of each request on the connection.</summary>
internal sealed class TlsConnection : ConnectionContext, ITlsConnectionFeature, IDuplexPipe
{
    private static readonly TimeSpan HandshakeTimeout = TimeSpan.FromSeconds(5);

    private readonly Socket? _socket; // null if the port has not accepted the connection itself
    private readonly Stream _tcp;
    private readonly SslStream _tls;
    private readonly CancellationTokenSource _closed = new();

    public TlsConnection(Socket socket)
        : this(socket.LocalEndPoint, socket.RemoteEndPoint, StreamOf(socket)) => _socket = socket;

    public TlsConnection(EndPoint? local, EndPoint? remote, Stream tcp)
    {
        LocalEndPoint = local;
        RemoteEndPoint = remote;
        _tcp = tcp;
        _tls = new(_tcp);
        Input = PipeReader.Create(_tls, new(leaveOpen: true, useZeroByteReads: true));
        Output = new AbortingWriter(this, PipeWriter.Create(_tls, new(leaveOpen: true)));
        (Transport, ConnectionClosed) = (this, _closed.Token);
        Features.Set(this);
        Features.Set<ITlsConnectionFeature>(this);
        Features.Set<IConnectionItemsFeature>(new ItemsFeature(this));
    }

    public override string ConnectionId { get; set; } = Guid.NewGuid().ToString("N");

    public override IFeatureCollection Features { get; } = new FeatureCollection();

    public override IDictionary<object, object?> Items { get; set; } = new Dictionary<object, object?>();

    public override IDuplexPipe Transport { get; set; }

    public PipeReader Input { get; }

    public PipeWriter Output { get; }

    public X509Certificate2? ClientCertificate { get; set; }

    public bool IsAuthenticated { get; private set; }

    public Exception? HandshakeFailure { get; private set; }

    /// <summary>Middleware that performs the TLS handshake, and ends the connection if the handshake fails or times out.</summary>
    public static ConnectionDelegate Handshake(ConnectionDelegate next, Func<SslServerAuthenticationOptions> options) =>
        async connection =>
        {
            if (await connection.Features.GetRequiredFeature<TlsConnection>().TryAuthenticateAsync(options()))
                await next(connection);
        };

    /// <summary>Has an upgraded request on this port use the TLS stream itself, without Kestrel's pipes.</summary>
    public static Task BypassPipesAsync(HttpContext context, RequestDelegate next)
    {
        if (context.Features.Get<TlsConnection>() is { } connection)
            context.Features.Set<IHttpUpgradeFeature>(
                new Upgrade(context.Features.GetRequiredFeature<IHttpUpgradeFeature>(), connection._tls)
            );
        return next(context);
    }

    /// <summary>Answers an upgrade on this port with 101, and returns the streams of its connection.</summary>
    public static async Task<(Stream Tcp, SslStream Tls)> UpgradeAsync(HttpContext context)
    {
        var connection = context.Features.GetRequiredFeature<TlsConnection>();
        await context.Features.GetRequiredFeature<IHttpUpgradeFeature>().UpgradeAsync();
        return (connection._tcp, connection._tls);
    }

    /// <summary>True if the caller of an upgrade has not waited for the answer: it has closed, or sent more.</summary>
    public static bool HasHungUp(HttpContext context)
    {
        try
        {
            return context.Features.GetRequiredFeature<TlsConnection>()._socket?.Poll(0, SelectMode.SelectRead) == true;
        }
        catch (Exception failure) when (failure is SocketException or ObjectDisposedException)
        {
            return true;
        }
    }

    /// <summary>
    /// Returns the TCP stream beneath an HTTP request, so that the caller can move its reads to the replica's thread.
    /// Null if the request did not arrive at the TLS port, or if the platform does not support
    /// <see cref="SocketPoller"/>.
    /// </summary>
    public static PolledStream? PolledStreamOf(HttpContext context) =>
        context.Features.Get<TlsConnection>()?._tcp as PolledStream;

    public Task<X509Certificate2?> GetClientCertificateAsync(CancellationToken cancellationToken) =>
        Task.FromResult(ClientCertificate);

    /// <summary>
    /// Closes the connection with a TCP reset, so that the kernel does not keep unsent data for a caller that does not
    /// read.
    /// </summary>
    public override void Abort(ConnectionAbortedException abortReason)
    {
        try
        {
            _socket?.LingerState = new(enable: true, seconds: 0);
        }
        catch (Exception failure) when (failure is SocketException or ObjectDisposedException)
        {
            // The socket is already closed.
        }

        _tcp.Dispose();
        _ = _closed.CancelAsync(); // Kestrel's callbacks handle their own exceptions
    }

    public override async ValueTask DisposeAsync()
    {
        await _tcp.DisposeAsync();
        await _closed.CancelAsync();
        await _tls.DisposeAsync();
        ClientCertificate?.Dispose();
        await base.DisposeAsync();
    }

    private static Stream StreamOf(Socket socket)
    {
        socket.NoDelay = true;
        return SocketPoller.IsSupported ? new PolledStream(socket) : new NetworkStream(socket, ownsSocket: true);
    }

    private async Task<bool> TryAuthenticateAsync(SslServerAuthenticationOptions options)
    {
        using var late = new CancellationTokenSource(HandshakeTimeout);
        try
        {
            await _tls.AuthenticateAsServerAsync(options, late.Token);
            ClientCertificate = _tls.RemoteCertificate as X509Certificate2;
            return IsAuthenticated = true;
        }
        catch (Exception failure)
            when (failure
                    is IOException
                        or AuthenticationException
                        or CryptographicException // the system cannot read the caller's certificate
                        or OperationCanceledException
                        or ObjectDisposedException
            )
        {
            HandshakeFailure = failure; // HandshakeLog reports it
            return false;
        }
    }

    /// <summary>Aborts the connection if a write fails. Kestrel would log an error for each caller that has left.</summary>
    private sealed class AbortingWriter(TlsConnection connection, PipeWriter pipe) : PipeWriter
    {
        public override bool CanGetUnflushedBytes => pipe.CanGetUnflushedBytes;

        public override long UnflushedBytes => pipe.UnflushedBytes;

        public override Memory<byte> GetMemory(int sizeHint = 0) => pipe.GetMemory(sizeHint);

        public override Span<byte> GetSpan(int sizeHint = 0) => pipe.GetSpan(sizeHint);

        public override void Advance(int bytes) => pipe.Advance(bytes);

        public override void CancelPendingFlush() => pipe.CancelPendingFlush();

        // Completing with an exception keeps the pipe from trying to write the bytes that a failed flush has left.
        public override void Complete(Exception? exception = null) =>
            pipe.Complete(exception ?? new ConnectionAbortedException());

        public override async ValueTask<FlushResult> FlushAsync(CancellationToken cancellationToken = default)
        {
            try
            {
                return await pipe.FlushAsync(cancellationToken);
            }
            catch (Exception failure) when (failure is IOException or ObjectDisposedException)
            {
                connection.Abort(new(failure.Message, failure));
                return new(isCanceled: false, isCompleted: true);
            }
        }
    }

    private sealed class ItemsFeature(TlsConnection connection) : IConnectionItemsFeature
    {
        public IDictionary<object, object?> Items
        {
            get => connection.Items;
            set => connection.Items = value;
        }
    }

    private sealed class Upgrade(IHttpUpgradeFeature kestrel, Stream tls) : IHttpUpgradeFeature
    {
        public bool IsUpgradableRequest => kestrel.IsUpgradableRequest;

        // Bypassing Kestrel's pipes loses no data. The other side sends nothing more until it has the upgrade response,
        // so the pipes have read nothing beyond the request.
        public async Task<Stream> UpgradeAsync()
        {
            await kestrel.UpgradeAsync();
            return tls;
        }
    }
}
