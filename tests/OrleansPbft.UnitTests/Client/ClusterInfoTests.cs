using System.Net;
using System.Net.Sockets;
using System.Text;
using OrleansPbft.Tests;

namespace OrleansPbft.Client.Tests;

/// <summary>Tests how a client reads a cluster's description, and which descriptions it rejects.</summary>
public sealed class ClusterInfoTests : IDisposable
{
    private readonly SignedReplicas _replicas = new();

    [Fact]
    public void A_cluster_document_reads_back_unchanged()
    {
        var json = _replicas.Cluster.ToJson();

        Assert.True(ClusterInfo.TryParse(Encoding.UTF8.GetBytes(json), out var read, out _));
        Assert.Equal(_replicas.Cluster.Id, read.Id);
        Assert.Equal(_replicas.Cluster.Membership.Replicas, read.Membership.Replicas);
        Assert.Equal(_replicas.Options.SessionWindow, read.Options.SessionWindow);
        Assert.Equal(_replicas.Options.MaxRequestBytes, read.Options.MaxRequestBytes);
        Assert.Equal("KeyValueStore", read.Service);
    }

    /// <summary>With more requests in flight, large results could evict a result whose reply was lost.</summary>
    [Fact]
    public void A_client_that_is_not_told_the_size_of_the_reply_cache_assumes_room_for_four_replies()
    {
        Assert.True(ClusterInfo.TryParse(Encoding.UTF8.GetBytes(_replicas.Cluster.ToJson()), out var read, out _));

        Assert.Equal(4, read.Options.MaxSessionReplyBytes / read.Options.MaxReplyResultBytes);
    }

    /// <summary>
    /// The id is computed from the keys, so a silo can not present the keys of one cluster under the id of another.
    /// </summary>
    [Theory]
    [InlineData("\"n\": 4", "\"n\": 7", "7")]
    [InlineData("\"clusterId\": \"", "\"clusterId\": \"0", "cluster")]
    [InlineData("\"sessionWindow\": 4", "\"sessionWindow\": 0", "SessionWindow")]
    [InlineData("\"id\": 2", "\"id\": 1", "Replica 2")]
    [InlineData("\"replicas\": [", "\"replicas\": [null,", "lists 5 replicas")]
    [InlineData("\"service\": \"KeyValueStore\"", "\"service\": null", "service")]
    [InlineData("{", "[", "JSON")]
    public void A_document_that_contradicts_itself_is_refused(string find, string replace, string complaint)
    {
        var json = _replicas.Cluster.ToJson();
        var at = json.IndexOf(find, StringComparison.Ordinal);
        Assert.True(at >= 0);
        json = json[..at] + replace + json[(at + find.Length)..];

        Assert.False(ClusterInfo.TryParse(Encoding.UTF8.GetBytes(json), out _, out var problem));
        Assert.Contains(complaint, problem, StringComparison.OrdinalIgnoreCase);
    }

    [Fact]
    public async Task The_error_for_an_unreachable_cluster_says_how_to_start_one()
    {
        using var listener = new TcpListener(IPAddress.Loopback, 0);
        listener.Start();
        var port = ((IPEndPoint)listener.LocalEndpoint).Port;
        listener.Stop();

        var failure = await Assert.ThrowsAsync<PbftConnectionException>(() =>
            ClusterInfo.FetchAsync(new($"http://127.0.0.1:{port}"), TestContext.Current.CancellationToken)
        );

        Assert.Equal(
            $"No cluster answers at http://127.0.0.1:{port}. Start one: dotnet run --project silo",
            failure.Message
        );
    }

    [Fact]
    public async Task A_file_with_pinned_keys_is_read_and_checked()
    {
        var path = Path.GetTempFileName();
        try
        {
            await File.WriteAllTextAsync(path, _replicas.Cluster.ToJson(), TestContext.Current.CancellationToken);
            var cluster = await ClusterInfo.LoadAsync(path, TestContext.Current.CancellationToken);
            Assert.Equal(_replicas.Cluster.Id, cluster.Id);

            await File.WriteAllTextAsync(path, "{}", TestContext.Current.CancellationToken);
            await Assert.ThrowsAsync<InvalidDataException>(() =>
                ClusterInfo.LoadAsync(path, TestContext.Current.CancellationToken)
            );
        }
        finally
        {
            File.Delete(path);
        }
    }

    public void Dispose() => _replicas.Dispose();
}
