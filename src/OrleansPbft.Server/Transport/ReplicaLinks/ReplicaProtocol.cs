using System.Buffers.Binary;

namespace OrleansPbft.Server;

/// <summary>
/// The <em>greeting</em>, which is the request that opens a link, and the <em>notices</em>, which are the link's
/// control messages (docs/reference/wire-format.md).
/// </summary>
/// <remarks>
/// The greeting is an HTTP/1.1 upgrade, so that peers and clients can share one port. It names the protocol version,
/// the cluster, the epoch, the dialing replica, its process and the receiver. The TLS client certificate proves the
/// dialer's identity. Frames follow in both directions.
/// </remarks>
internal static class ReplicaProtocol
{
    /// <summary>The path at which a silo serves its peers.</summary>
    public const string Path = "/pbft/v1/replica";

    /// <summary>The name of this version of the protocol, in the header <c>Upgrade</c>.</summary>
    public const string Version = "orleans-pbft.replica.v9";

    public const string RefusedHeader = "Pbft-Refused";

    // The kinds of notices. Their numbers continue after the kinds that LinkNotice defines.
    public const byte KeepAlive = LinkNotice.KeepAliveKind;
    public const byte Epoch = 4;
    public const byte Close = 5;
    public const byte Dial = 6;

    private const int MaxAnswerBytes = 4 << 10;

    /// <param name="isWithdrawn">
    /// True to ask the peer to refuse this connection, which is no longer needed, usually because the peer has
    /// connected to this silo in the meantime.
    /// </param>
    public static string QueryOf(LinkIdentity self, ReplicaId to, bool isWithdrawn) =>
        $"cluster={self.Membership.ClusterId}&epoch={self.Membership.Epoch}&from={self.Replica.Index}&to={to.Index}"
        + $"&process={self.Process}{(isWithdrawn ? "&withdrawn" : "")}";

    /// <summary>Sends the greeting, and reads the head of the answer. Frames follow the status 101.</summary>
    /// <returns>The HTTP status, and the text of <see cref="RefusedHeader"/> if there is one.</returns>
    /// <exception cref="IOException">The connection ended, or the answer is not HTTP.</exception>
    public static async Task<(int Status, string? Refusal)> GreetAsync(
        Stream tls,
        ReplicaAddress host,
        string query,
        CancellationToken cancellationToken
    )
    {
        var request =
            $"GET {Path}?{query} HTTP/1.1\r\nHost: {host}\r\nConnection: Upgrade\r\nUpgrade: {Version}\r\n\r\n";
        await tls.WriteAsync(Encoding.ASCII.GetBytes(request), cancellationToken);
        var answer = new byte[MaxAnswerBytes];
        var length = 0;
        while (!answer.AsSpan(0, length).EndsWith("\r\n\r\n"u8))
        {
            if (length == MaxAnswerBytes)
                throw new IOException($"The header of its response is longer than {MaxAnswerBytes} bytes.");
            await tls.ReadExactlyAsync(answer.AsMemory(length++, 1), cancellationToken); // leaves the frames unread
        }

        var lines = Encoding.ASCII.GetString(answer, 0, length).Split("\r\n");
        if (
            lines[0].Split(' ') is not ["HTTP/1.1", var code, ..]
            || !int.TryParse(code, CultureInfo.InvariantCulture, out var status)
        )
            throw new IOException("Its response is not HTTP/1.1.");
        var refusal = Array.Find(lines, static line =>
            line.StartsWith(RefusedHeader + ':', StringComparison.OrdinalIgnoreCase)
        );
        return (status, refusal?[(RefusedHeader.Length + 1)..].Trim());
    }

    /// <summary>Makes the notice that the sender is now in a later epoch.</summary>
    public static byte[] NoticeOf(long epoch)
    {
        var notice = new byte[1 + sizeof(long)];
        notice[0] = Epoch;
        BinaryPrimitives.WriteInt64LittleEndian(notice.AsSpan(1), epoch);
        return notice;
    }
}
