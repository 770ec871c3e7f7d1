using System.Buffers.Binary;
using System.Net;
using System.Net.Security;
using System.Net.Sockets;
using System.Security.Cryptography.X509Certificates;
using System.Text;
using OrleansPbft.Client;
using OrleansPbft.Core;
using OrleansPbft.Tests;

namespace OrleansPbft.Server.Tests.Transport;

/// <summary>
/// One end of a link between replicas, which a test drives by hand to misbehave or to control the timing.
/// </summary>
internal sealed class RawLink(SslStream tls) : IDisposable
{
    private static CancellationToken Cancelled => TestContext.Current.CancellationToken;

    /// <summary>Why the silo refused it; null if it did not.</summary>
    public string? Refusal { get; private init; }

    /// <summary>Greets a silo, which must accept.</summary>
    public static async Task<RawLink> DialAsync(
        LinkIdentity silo,
        X509Certificate2? certificate,
        int from = 1,
        string? query = null
    )
    {
        var link = await GreetAsync(silo, certificate, from, query).InTime();
        Assert.Null(link.Refusal);
        return link;
    }

    /// <summary>Greets a silo, and returns the reason for its refusal.</summary>
    public static async Task<string?> RefusalAsync(
        LinkIdentity silo,
        X509Certificate2? certificate,
        int from = 1,
        string? query = null
    )
    {
        using var link = await GreetAsync(silo, certificate, from, query).InTime();
        return link.Refusal;
    }

    /// <summary>Greets a silo as replica 1, and hangs up without waiting for the answer.</summary>
    public static async Task GiveUpAsync(LinkIdentity silo, X509Certificate2 certificate)
    {
        await using var tls = await ConnectAsync(silo, certificate);
        using var late = new CancellationTokenSource();
        var query = $"cluster={silo.Membership.ClusterId}&epoch={silo.Membership.Epoch}&from=1&to={silo.Replica.Index}";
        var greeting = ReplicaProtocol.GreetAsync(tls, silo.Addresses[silo.Replica.Index], query, late.Token);
        await late.CancelAsync();
        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => greeting);
    }

    /// <summary>Accepts a silo's connection and reads its greeting, but does not answer yet.</summary>
    public static async Task<RawLink> AcceptAsync(LinkIdentity self)
    {
        using var listener = new TcpListener(IPAddress.Loopback, self.Addresses[self.Replica.Index].Port);
        listener.Start();
        var tls = new SslStream(new NetworkStream(await listener.AcceptSocketAsync(Cancelled).InTime(), true));
        await tls.AuthenticateAsServerAsync(self.Certificate).InTime();
        using var greeting = new StreamReader(tls, leaveOpen: true);
        while (await greeting.ReadLineAsync(Cancelled).InTime() is not ("" or null)) { }
        return new(tls);
    }

    public static byte[] Notice(params byte[] notice) => PortUnderTest.Frame(notice, to: LinkNotice.Replica);

    public Task AnswerAsync(string head) => SendAsync(Encoding.ASCII.GetBytes($"{head}\r\n\r\n"));

    public Task SendAsync(byte[] bytes) => tls.WriteAsync(bytes, Cancelled).AsTask().InTime();

    /// <summary>Reads one frame, and returns its envelope or notice.</summary>
    public async Task<byte[]> ReadAsync()
    {
        var header = new byte[LinkFrame.HeaderBytes];
        await tls.ReadExactlyAsync(header, Cancelled).AsTask().InTime();
        var content = new byte[BinaryPrimitives.ReadInt32LittleEndian(header)];
        await tls.ReadExactlyAsync(content, Cancelled).AsTask().InTime();
        return content;
    }

    /// <summary>Reads until the silo's good-bye, and returns its cause.</summary>
    public async Task<LinkEnd> ReadToCloseAsync()
    {
        while (true)
        {
            if (await ReadAsync() is [ReplicaProtocol.Close, var cause])
                return (LinkEnd)cause;
        }
    }

    public void Dispose() => tls.Dispose();

    private static async Task<SslStream> ConnectAsync(LinkIdentity silo, X509Certificate2? certificate)
    {
        var address = silo.Addresses[silo.Replica.Index];
        var tls = new SslStream(await Dialer.ConnectAsync(new(address.Host, address.Port), SafetyNet.Limit, Cancelled));
        var pinned = new PinnedTls(silo.Membership.Identities[silo.Replica.Index], "the silo", certificate);
        await tls.AuthenticateAsClientAsync(pinned.CreateOptions(address.Host), Cancelled);
        return tls;
    }

    private static async Task<RawLink> GreetAsync(
        LinkIdentity silo,
        X509Certificate2? certificate,
        int from,
        string? query
    )
    {
        var (to, cluster) = (silo.Replica.Index, silo.Membership);
        var address = silo.Addresses[to];
        var tls = await ConnectAsync(silo, certificate);
        query ??= $"cluster={cluster.ClusterId}&epoch={cluster.Epoch}&from={from}&to={to}";
        var (status, refusal) = await ReplicaProtocol.GreetAsync(tls, address, query, Cancelled);
        Assert.Equal(refusal is null, status == 101);
        return new(tls) { Refusal = refusal };
    }
}
