using System.Collections.Concurrent;
using OrleansPbft.Client;
using OrleansPbft.Client.Tests;
using OrleansPbft.Core;
using OrleansPbft.Core.Tests;
using OrleansPbft.Tests;

namespace OrleansPbft.Services.Tests.Ledger;

/// <summary>A real client, and replicas that answer it at once from one ledger, unless a test says otherwise.</summary>
internal sealed class ReceiptCluster : IAsyncDisposable
{
    /// <summary>Options with quick retries and no time limit, so that no test depends on timing.</summary>
    private static readonly PbftClientOptions Eager = new()
    {
        RetransmitAfter = TimeSpan.FromMilliseconds(20),
        RequestTimeout = Timeout.InfiniteTimeSpan,
    };

    private readonly ClusterFile _file;
    private readonly Lock _gate = new();

    /// <param name="file">The cluster's history. The client starts in its last epoch.</param>
    /// <param name="time">
    /// A manual clock for the client, which then uses the default options; null for the real clock.
    /// </param>
    /// <param name="epoch">An earlier epoch for the client to start in.</param>
    /// <param name="key">The name of the client's key.</param>
    public ReceiptCluster(ClusterFile file, ManualTime? time = null, int? epoch = null, string key = "a/client")
    {
        (_file, Ledger) = (file, new LedgerUnderTest().Fill(3));
        Follower = new(
            new(file.UpTo(epoch ?? file.Certificates.Count)),
            (_, cluster) => Connect(cluster.Configuration!),
            new(new()),
            time
        );
        Client = new(Follower, TestMembers.Key(key), time is null ? Eager : new(), time);
    }

    public LedgerUnderTest Ledger { get; }

    public EpochFollower Follower { get; }

    public PbftClient Client { get; }

    public ScriptedTransport Transport => (ScriptedTransport)Follower.Current.Transport;

    /// <summary>Returns a replica's reply to a read; null for none. The replicas are asked in their order.</summary>
    public Func<Question, byte[]?> Behaviour { get; set; } = static question => question.Answer();

    /// <summary>What the replicas were asked.</summary>
    public ConcurrentQueue<Question> Questions { get; } = [];

    public Task<Receipt> GetReceiptAsync(long index) =>
        Client.GetReceiptAsync(index, TestContext.Current.CancellationToken).InTime();

    /// <summary>Gets a receipt, and verifies its text with the founding document.</summary>
    public async Task<VerifiedReceipt> ProveAsync(long index) =>
        Receipt.Verify((await GetReceiptAsync(index)).ToString(), new(_file.Founding));

    public async ValueTask DisposeAsync()
    {
        await Client.DisposeAsync();
        await Follower.DisposeAsync();
    }

    private ScriptedTransport Connect(ClusterConfiguration epoch)
    {
        var transport = new ScriptedTransport(new(epoch.Options));
        var replicas = new SignedReplicas(epoch) { DigestOf = transport.DigestOf };
        transport.Answer = sent =>
        {
            lock (_gate)
                return [.. sent.To.ToIndexes().Select(i => Reply(new(Ledger, replicas, i, sent))).OfType<byte[]>()];
        };
        return transport;
    }

    // A client falls back to an ordered request if its read is rejected or the answers differ. The model need not
    // record such requests.
    private byte[]? Reply(Question question)
    {
        if (!question.Sent.IsRead)
            return question.Replicas.Sign(
                question.Replica,
                question.Sent.Request,
                ReplyStatus.Executed,
                question.Results()
            );
        Questions.Enqueue(question);
        return Behaviour(question);
    }
}

/// <summary>What one replica was sent, and the ways to reply.</summary>
internal sealed record Question(LedgerUnderTest Ledger, SignedReplicas Replicas, int Replica, Sent Sent)
{
    public long Epoch => Replicas.Cluster.Epoch;

    public LedgerCommand[] Commands =>
        Array.ConvertAll(Sent.Operations, static addressed => LedgerCommand.Decode(Make.Bytes(addressed[1..])));

    /// <summary>The results of a correct replica, or those from another ledger or with another replica's key.</summary>
    public byte[] Results(LedgerUnderTest? other = null, int? signer = null)
    {
        var (ledger, cluster) = (other ?? Ledger, Replicas.Cluster);
        ledger.Service.Signer = (cluster.Id, TestMembers.PairOf(cluster.Membership.Replicas[signer ?? Replica]));
        return ledger.Query(Sent.Request.Client, Commands, out _)!;
    }

    public byte[] Answer(byte[]? results = null) =>
        Replicas.SignRead(Replica, Sent.Request.Client, Sent.Request.Number, results ?? Results());

    /// <summary>Answers as a replica that has executed nothing yet.</summary>
    public byte[] Refuse() => Answer(Results(new LedgerUnderTest()));

    public byte[] SayBusy() =>
        Replicas.SignRead(
            Replica,
            Sent.Request.Client,
            Sent.Request.Number,
            RetryHint.Encode(TimeSpan.FromMilliseconds(10)),
            status: ReadStatus.Busy
        );
}
