using System.Net.Sockets;
using OrleansPbft.Client;
using OrleansPbft.Security;
using OrleansPbft.Services;
using OrleansPbft.Tests;

namespace OrleansPbft.Server.Tests.Transport;

/// <summary>A silo reaches its own TLS port, and that of each peer that dials it, without dialing.</summary>
public sealed class MemberDialerTests : IDisposable
{
    private readonly LinkedCluster _cluster = new();

    private Membership Next => _cluster.File.After(1).Current.Membership;

    [Fact]
    public async Task A_silo_reaches_its_own_port_inside_the_process()
    {
        await using var zero = await LinkedSilo.StartAsync(_cluster.IdentityOf(0));

        await AssertEchoAsync(zero, to: 0);
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task A_linked_peer_dials_back_and_the_link_stays(bool isPeerAhead)
    {
        await using var zero = await LinkedSilo.StartAsync(_cluster.IdentityOf(0).Without(1));
        await using var one = await LinkedSilo.StartAsync(_cluster.IdentityOf(1));
        await zero.UntilAsync(static links => links.Linked.Count == 1);
        if (isPeerAhead)
        {
            one.Enter(_cluster.IdentityOf(1, membership: Next));
            await zero.UntilAsync(static links => links.Linked.Count == 0);
        }

        await AssertEchoAsync(zero, to: 1);

        if (isPeerAhead)
            zero.Enter(_cluster.IdentityOf(0, membership: Next).Without(1));
        zero.Links.Send(new(1), new byte[] { 7 });
        Assert.Equal([7], (await one.NextAsync()).Envelope);
        Assert.Equal(1, zero.Log.CountOf("is open"));
    }

    [Fact]
    public async Task A_silo_that_has_missed_an_epoch_uses_the_greetings_that_it_refuses()
    {
        await using var zero = await LinkedSilo.StartAsync(_cluster.IdentityOf(0).Without(1));
        await using var one = await LinkedSilo.StartAsync(_cluster.IdentityOf(1, membership: Next));
        await one.Log.LineAsync("is in a different epoch");

        await AssertEchoAsync(zero, to: 1);

        Assert.Equal(0, zero.Log.CountOf("is open"));
    }

    [Fact]
    public async Task A_dial_to_a_peer_that_does_not_dial_fails_with_its_cause()
    {
        await using var zero = await LinkedSilo.StartAsync(_cluster.IdentityOf(0));

        var failure = await Assert.ThrowsAsync<SocketException>(() =>
            zero.DialerOf("a").DialAsync(Unreachable(1), TestContext.Current.CancellationToken).AsTask().InTime()
        );

        Assert.Equal(SocketError.ConnectionRefused, failure.SocketErrorCode);
    }

    [Fact]
    public async Task A_peer_cannot_take_the_place_of_another_that_is_expected()
    {
        await using var zero = await LinkedSilo.StartAsync(_cluster.IdentityOf(0).Without(1));
        await using var one = await LinkedSilo.StartAsync(_cluster.IdentityOf(1));
        await zero.UntilAsync(static links => links.Linked.Count == 1);
        var ofTwo = new TaskCompletionSource<Stream>();
        zero.Reverse.Expect(_cluster.Keys[2].PublicKey, ofTwo);

        await AssertEchoAsync(zero, to: 1);

        Assert.False(ofTwo.Task.IsCompleted);
    }

    [Fact]
    public async Task An_end_of_a_stream_in_the_process_reads_the_last_bytes_of_the_other_and_then_cannot_write()
    {
        var cancelled = TestContext.Current.CancellationToken;
        var (near, far) = InProcessStream.CreatePair();
        await near.WriteAsync(new byte[] { 1, 2 }, cancelled);
        await near.DisposeAsync();

        using var read = new MemoryStream();
        await far.CopyToAsync(read, cancelled).InTime();

        Assert.Equal([1, 2], read.ToArray());
        await Assert.ThrowsAsync<IOException>(() => far.WriteAsync(new byte[1], cancelled).AsTask());
    }

    public void Dispose() => _cluster.Dispose();

    /// <summary>A member with an address at which nothing listens.</summary>
    private Member Unreachable(int replica) =>
        _cluster.File.Current.Members[replica] with
        {
            Address = _cluster.Addresses[^1],
        };

    /// <summary>Sends more than any buffer holds, over TLS that pins the member's key and proves a client's key.</summary>
    private async Task AssertEchoAsync(LinkedSilo silo, int to)
    {
        var (member, cancelled) = (Unreachable(to), TestContext.Current.CancellationToken);
        using var client = KeyPair.Create();
        var tls = PinnedTls.Of(
            member,
            member.IdentityKey,
            member.Name,
            client.Certificate,
            silo.DialerOf("a").DialAsync
        );
        using var http = new HttpClient(tls.CreateHandler(SafetyNet.Limit));
        var sent = new byte[2 << 20];
        new Random(1).NextBytes(sent);
        using var content = new ByteArrayContent(sent);

        using var answer = await http.PostAsync(new Uri($"https://{member.Address}/echo"), content, cancelled).InTime();

        Assert.Equal(sent, await answer.Content.ReadAsByteArrayAsync(cancelled));
        Assert.Equal([$"{client.PublicKey.ClientId}"], answer.Headers.GetValues("Caller"));
    }
}
