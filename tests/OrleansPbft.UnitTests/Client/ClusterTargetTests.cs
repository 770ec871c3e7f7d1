using OrleansPbft.Tests;

namespace OrleansPbft.Client.Tests;

public sealed class ClusterTargetTests
{
    private const string Silo = "http://127.0.0.1:1";

    private static readonly Dictionary<string, PbftClientOptions> Mistakes = new()
    {
        ["Say where the cluster is"] = new(),
        ["either Endpoints or Folder"] = new() { Endpoints = [new(Silo)], Folder = "client" },
        ["set Folder instead"] = new() { Endpoints = [new("cluster/client", UriKind.Relative)] },
        ["has no cluster.json"] = new() { Folder = Silo },
        ["leave Cluster out"] = new() { Folder = "client", Cluster = new(TestMembers.Found()) },
        ["either Key or KeyFile"] = new() { Endpoints = [new(Silo)], Key = TestMembers.Key("client") },
    };

    public static TheoryData<string> Advice => [.. Mistakes.Keys];

    [Theory]
    [MemberData(nameof(Advice))]
    public async Task Invalid_options_are_refused_before_a_key_file_is_created(string advice)
    {
        var options = Mistakes[advice] with { KeyFile = Path.Combine(Path.GetTempPath(), Path.GetRandomFileName()) };

        var refusal = await Assert.ThrowsAsync<ArgumentException>(() =>
            PbftClient.ConnectAsync(options, TestContext.Current.CancellationToken)
        );

        Assert.Contains(advice, refusal.Message, StringComparison.Ordinal);
        Assert.False(File.Exists(options.KeyFile));
    }

    [Fact]
    public async Task A_client_of_a_known_cluster_queries_no_silo_and_leaves_a_given_key_usable()
    {
        using var key = KeyPair.Create();
        var options = new PbftClientOptions
        {
            Endpoints = [new(Silo)],
            Key = key,
            Cluster = new(TestMembers.Found()),
        };

        await using (var client = await PbftClient.ConnectAsync(options, TestContext.Current.CancellationToken))
            Assert.Equal((key.ClientId, options.Cluster.Id), (client.Id, client.Cluster.Id));

        Assert.Contains("PRIVATE KEY", key.ToPem(), StringComparison.Ordinal);
    }

    [Fact]
    public void Later_changes_of_the_options_do_not_reach_the_client()
    {
        var options = new PbftClientOptions { Endpoints = [new(Silo)] };
        using var target = ClusterTarget.Load(options);

        options.MaxWaitingCalls = 0;
        options.Transport.MessageBytes = 0;

        using var unchanged = ClusterTarget.Load(new() { Endpoints = [new(Silo)] });
        Assert.True(target.HasSameOptions(unchanged));
    }
}
