using System.Net;
using System.Net.Sockets;
using System.Text;
using OrleansPbft.Services.Tests.Configuration;
using OrleansPbft.Tests;

namespace OrleansPbft.Client.Tests;

/// <summary>A silo's description of its cluster grows with each epoch.</summary>
public sealed class LargeClusterDocumentTests
{
    private static CancellationToken Cancelled => TestContext.Current.CancellationToken;

    [Fact]
    public async Task A_client_fetches_a_description_that_is_as_large_as_that_of_5000_epochs()
    {
        var cluster = new ClusterInfo(new ConfigurationUnderTest(TestMembers.Found()).Current);
        var body = cluster.ToJson().PadRight(5000 * 1500);
        using var listener = new TcpListener(IPAddress.Loopback, 0);
        listener.Start();

        var fetched = ClusterInfo.FetchAsync(new($"http://{listener.LocalEndpoint}"), Cancelled);
        using var connection = await listener.AcceptTcpClientAsync(Cancelled);
        var answer = Encoding.UTF8.GetBytes($"HTTP/1.1 200 OK\r\nContent-Length: {body.Length}\r\n\r\n{body}");
        await connection.GetStream().WriteAsync(answer, Cancelled);

        Assert.Equal(cluster.Id, (await fetched).Id);
    }
}
