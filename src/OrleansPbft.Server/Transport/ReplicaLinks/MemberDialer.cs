namespace OrleansPbft.Server;

/// <summary>
/// Opens every connection that a silo needs beside its links: for its own client, and for epochs and status. So those
/// connections work wherever a link works, whichever side can dial. Thread-safe.
/// </summary>
/// <remarks>
/// The silo reaches its own port through an in-process stream, because many routers lack NAT loopback. That stream
/// keeps TLS, so clients need no second code path.
/// </remarks>
internal sealed class MemberDialer(
    string self,
    ReplicaLinks links,
    ReverseConnections reverse,
    TlsListenerFactory listener,
    TimeProvider time
)
{
    /// <summary>How long a dial may stay unanswered before the peer is asked to dial too.</summary>
    private static readonly TimeSpan HeadStart = TimeSpan.FromSeconds(1);

    /// <inheritdoc cref="MemberDial"/>
    public async ValueTask<Stream> DialAsync(Member member, CancellationToken cancellationToken)
    {
        if (member.Name == self)
        {
            var (near, far) = InProcessStream.CreatePair();
            listener.Serve(far, new IPEndPoint(IPAddress.Loopback, 0));
            return near;
        }

        var opened = new TaskCompletionSource<Stream>(TaskCreationOptions.RunContinuationsAsynchronously);
        using var stop = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        await using var cancelling = stop.Token.Register(() => opened.TrySetCanceled(cancellationToken));
        var dialing = DialDirectlyAsync(member.Address, opened, stop.Token);
        try
        {
            await dialing.WaitAsync(HeadStart, time, stop.Token).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            var peer = member.IdentityKey;
            // Register with Expect first, and ask over a link even if the peer has recently dialed by itself.
            if (!opened.Task.IsCompleted && !(reverse.Expect(peer, opened) | links.TryAskToDial(peer)))
            {
                // The peer is not expected to dial, so a failure of this dial ends the attempt.
                await Task.WhenAny(dialing, opened.Task);
                if (dialing.Exception is { } failure)
                    opened.TrySetException(failure.InnerExceptions);
            }

            return await opened.Task;
        }
        finally
        {
            await stop.CancelAsync();
            dialing.Ignore();
        }
    }

    private static async Task DialDirectlyAsync(
        ReplicaAddress address,
        TaskCompletionSource<Stream> opened,
        CancellationToken cancellationToken
    )
    {
        var tcp = await Dialer.ConnectAsync(
            new(address.Host, address.Port),
            Timeout.InfiniteTimeSpan,
            cancellationToken
        );
        if (!opened.TrySetResult(tcp))
            await tcp.DisposeAsync();
    }
}
