using System.Net;
using Microsoft.AspNetCore.Connections;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Http.Features;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;
using OrleansPbft.Client;
using OrleansPbft.Node;
using OrleansPbft.Security;
using OrleansPbft.Server.Tests.Support;
using OrleansPbft.Server.Tests.Transport;
using OrleansPbft.Services;
using OrleansPbft.Tests;

namespace OrleansPbft.Server.Tests;

/// <summary>The silo of one member, whose peers are all down, hears of the next epoch.</summary>
[Trait("Category", "Long")]
public sealed class SiloEnvironmentTests : IAsyncLifetime
{
    private readonly DirectoryInfo _folder = Directory.CreateTempSubdirectory("orleanspbft-member-");
    private readonly ClusterFile _founded = TestMembers.Found(
        addresses: LinkedCluster.FreeAddresses(4),
        isListed: true,
        hasProgram: false
    );
    private readonly CapturedLog _log = new();
    private TestSilo _silo = null!; // set by InitializeAsync
    private bool _isServiceBroken;

    private EpochManager Member => _silo.Services.GetRequiredService<SiloEnvironment>().Epochs;

    private ClusterFile Next => _founded.Then(TestMembers.NewVotingKey("b", "b/next"));

    public async ValueTask InitializeAsync()
    {
        var folder = MemberFolder.Make(_folder, _founded, "a");
        _silo = await TestSilo.StartMemberAsync(folder, silo =>
            silo.ConfigureLogging(logging => logging.AddProvider(_log))
                .AddService(nameof(KeyValueStore), _ =>
                    _isServiceBroken
                        ? throw new InvalidOperationException("Its licence has expired.")
                        : new KeyValueStore()
                )
        );
    }

    [Fact]
    public async Task A_replica_that_has_executed_its_journal_enters_the_next_epoch_at_once()
    {
        Member.Learn(Next);

        await _log.LineAsync("of epoch 1");
    }

    /// <summary>
    /// The halted replica's journal may be the only remaining source of the state with which the next epoch starts.
    /// </summary>
    [Fact]
    [Trait("Category", "Nightly")]
    public async Task A_halted_replica_keeps_its_journal_while_no_peer_has_the_state()
    {
        Member.Replica!.Loop.Halt(new IOException("The disk has failed."));

        Member.Learn(Next);

        await await Task.WhenAny(_log.LineAsync("waits to enter epoch 1"), _log.LineAsync("of epoch 1"));
        Assert.Equal(0, _log.CountOf("of epoch 1"));
        Assert.NotNull(Member.Replica?.Halted); // so its process is restarted
    }

    [Fact]
    public void A_silo_is_ready_only_for_an_epoch_that_it_can_build()
    {
        var (running, identity) = (Member.Replica, TestMembers.Key("a/identity"));
        var larger = _founded.Current.Next(_founded.Current.ToMembers("e", "a", "b", "c", "d"));

        Assert.Null(Member.TryBuild(larger, identity));
        _isServiceBroken = true;

        Assert.Contains("Its licence has expired.", Member.TryBuild(larger, identity), StringComparison.Ordinal);
        Assert.Same(running, Member.Replica);
        Assert.Equal(0, _silo.Services.GetRequiredService<ReplicaLinks>().Identity!.Membership.Epoch);
    }

    /// <summary>The strangers even connect from the same IP address as the legitimate caller.</summary>
    [Theory]
    [InlineData("b/identity")]
    [InlineData("b/client", Traits = ["Category", "Nightly"])]
    public async Task Strangers_and_a_faulty_member_cannot_block_other_requests_for_certificates(string asker)
    {
        var next = Next;
        Member.Learn(next);
        await _log.LineAsync("of epoch 1");
        var server = _silo.Server.Services;
        var (limiter, unread) = (server.GetRequiredService<PublicRequestLimiter>(), new TaskCompletionSource());
        Task[] held =
        [
            .. from key in new[] { null, "x/client", "d/identity", "d/client" }
            from _ in Enumerable.Range(0, 8)
            select limiter.ServeAsync(RequestOf(key), _ => unread.Task),
        ];
        using var certificate = TlsCertificate.Create(TestMembers.Key(asker));
        var source = EpochSources.OfMember(_founded.Current.Members[0], certificate);

        var followed = await EpochSources.FollowAsync(_founded, [source], TestContext.Current.CancellationToken);

        Assert.Equal(next.Current.Digest, followed.Current.Digest);
        var stranger = limiter.ServeAsync(RequestOf("y/client"), static _ => Task.CompletedTask);
        var aborted = RequestOf("y/client");
        aborted.RequestAborted = new(canceled: true);
        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => limiter.ServeAsync(aborted, _ => unread.Task));
        Assert.False(stranger.IsCompleted);
        unread.SetResult();
        await Task.WhenAll([.. held, stranger]);

        DefaultHttpContext RequestOf(string? key)
        {
            using var shown = key is null ? null : TlsCertificate.Create(TestMembers.Key(key));
            var connection = new DefaultConnectionContext { RemoteEndPoint = new IPEndPoint(IPAddress.Loopback, 1) };
            connection.Features.Set<ITlsConnectionFeature>(new TlsConnectionFeature { ClientCertificate = shown });
            var cluster = Member.Cluster;
            var context = new DefaultHttpContext { RequestServices = server };
            context.Features.Set(ConnectionIdentity.OfTls(connection, cluster.Membership, cluster.Verifier));
            return context;
        }
    }

    public async ValueTask DisposeAsync()
    {
        await _silo.DisposeAsync();
        _log.Dispose();
        _folder.Delete(recursive: true);
    }
}
