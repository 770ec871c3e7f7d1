namespace OrleansPbft.Server;

/// <summary>Sends requests to the replica grains, and collects their replies.</summary>
/// <remarks>
/// <para>For the HTTP API and for other grains, this grain is the PBFT client. It signs each request, and returns a
/// result when f + 1 replicas agree on it. <see cref="Core.ClientSession"/> implements the rules for counting and
/// retransmitting.</para>
/// <para>For an outside client such as the console, it forwards one connection's requests, and the replies to them.
/// That client counts the replies itself, because otherwise one faulty silo could deceive it.</para>
/// <para>A request is identified by a session and a number within that session. Each activation opens sessions of its
/// own, so a second activation never reuses a request's id.</para>
/// </remarks>
/// <param name="cluster">The transport to the replicas.</param>
[Reentrant]
[StatelessWorker(1, removeIdleWorkers: false)] // always on the caller's silo, so that no call depends on another silo
[RequiresReplica]
internal sealed class ClientGrain(IClientConnector cluster) : Grain, IClientGrain, IAsyncDisposable
{
    /// <summary>
    /// If more replies than this wait, the mailbox refuses new replies. A client that misses its replies retransmits
    /// its request.
    /// </summary>
    private const int MaxWaitingReplies = 16_384;

    // Replies arrive here and not as calls. Orleans holds calls back while a deactivation waits for a pending Submit,
    // which would then never get its replies.
    private readonly Channel<ArrivedReply> _mailbox = Channel.CreateBounded<ArrivedReply>(
        new BoundedChannelOptions(MaxWaitingReplies) { SingleReader = true, AllowSynchronousContinuations = true }
    );

    // Two PBFT clients, each with its pending requests. One signs with this activation's temporary key, and the other
    // with the silo's persistent key.
    private ConnectedClient? _withOwnKey;
    private ConnectedClient? _withSiloKey;

    public override Task OnActivateAsync(CancellationToken cancellationToken)
    {
        CollectRepliesAsync().Ignore(); // receivers do not throw
        return Task.CompletedTask;
    }

    public async Task<InProcess<BundleAnswer>> Submit(InProcess<ClientCall> call)
    {
        var client = ClientFor(call.Value);
        using var caller = Spans.Adopt(call.Value.Trace);
        return new(await client.SubmitAsync(call.Value.Operations, call.Value.Cancellation));
    }

    public async Task<InProcess<BundleAnswer>> Query(InProcess<ClientCall> call)
    {
        var client = ClientFor(call.Value);
        using var caller = Spans.Adopt(call.Value.Trace);
        return new(await client.QueryAsync(call.Value.Operations, call.Value.Cancellation));
    }

    public Task Wait(InProcess<ClientCall> call) =>
        ClientFor(call.Value).WaitAsync(call.Value.Operations.Single(), call.Value.Cancellation);

    public async Task<string> GetReceipt(InProcess<ClientCall> call, long ledgerIndex)
    {
        var client = ClientFor(call.Value);
        using var caller = Spans.Adopt(call.Value.Trace);
        return (await client.GetReceiptAsync(ledgerIndex, call.Value.Cancellation)).ToString();
    }

    public Task Relay(InProcess<RelayedRequest> request)
    {
        var (connection, replica, envelope) = request.Value;
        connection.CollectRepliesIn(_mailbox.Writer);
        connection.Replicas.Deliver(replica, envelope);
        return Task.CompletedTask;
    }

    public Task Close()
    {
        DeactivateOnIdle();
        return Task.CompletedTask;
    }

    public async ValueTask DisposeAsync()
    {
        _mailbox.Writer.TryComplete();
        await (_withOwnKey?.DisposeAsync() ?? default);
        await (_withSiloKey?.DisposeAsync() ?? default);
    }

    /// <summary>
    /// Takes the replies from the mailbox, on this grain's scheduler. If this grain is the client, each reply is
    /// verified and counted, and the (f + 1)th equal reply completes the <see cref="Submit"/> call. Replies for an
    /// outside client are passed to its connection.
    /// </summary>
    private async Task CollectRepliesAsync()
    {
        var replies = _mailbox.Reader;
        while (await replies.WaitToReadAsync())
        {
            for (var left = replies.Count; left > 0 && replies.TryRead(out var reply); left--)
                reply.Receiver.Send(reply.From, reply.Envelope);
            if (replies.Count > 0)
                await Task.Yield(); // a flood of replies must not hold up new calls
        }
    }

    private IPbftClient ClientFor(ClientCall call)
    {
        call.HasArrived = true;
        var connected = call.SiloKey is { } siloKey
            ? _withSiloKey ??= cluster.Connect(siloKey, _mailbox.Writer)
            : _withOwnKey ??= cluster.Connect(key: null, _mailbox.Writer);
        return call.Service is null ? connected.Client : connected.Client.For(call.Service);
    }
}
