using System.Text;
using OrleansPbft.Core;
using OrleansPbft.Security;
using OrleansPbft.Tests;

namespace OrleansPbft.Client.Tests;

/// <summary>One client of a cluster of four (f = 1). The test controls its network, replicas and clock.</summary>
internal sealed class ClientUnderTest : IAsyncDisposable
{
    private readonly KeyPair _key = SignedReplicas.KeyOf(101);

    public ClientUnderTest(PbftClientOptions? options = null, int window = 4, bool sharesRequests = false)
    {
        // Most tests are about the window, and need a request for each call.
        options = (options ?? new() { RequestTimeout = TimeSpan.FromSeconds(10) }) with
        {
            SharesRequests = sharesRequests,
        };
        Replicas = new(window: window);
        Transport = new(new WireLimits(Replicas.Options));
        Replicas.DigestOf = Transport.DigestOf;
        Client = new(new(Replicas.Cluster, (_, _) => Transport, Verifier, Time), _key, options, Time);
    }

    public ManualTime Time { get; } = new();

    public SignedReplicas Replicas { get; }

    public ScriptedTransport Transport { get; }

    public SignatureVerifier Verifier { get; } = new(new());

    public PbftClient Client { get; }

    public static byte[] Bytes(string text) => Encoding.UTF8.GetBytes(text);

    public Task<OperationAnswer> Submit(string operation = "op") => Submit(CancellationToken.None, operation);

    public Task<OperationAnswer> Submit(CancellationToken cancel, string operation = "op") =>
        Client.SubmitAsync(Bytes(operation), cancel);

    /// <summary>Submits an operation, and returns the request that is sent for it.</summary>
    public async Task<(Task<OperationAnswer> Task, Sent Sent)> SubmitNextAsync()
    {
        var task = Submit();
        return (task, await Transport.NextAsync());
    }

    /// <summary>Lets replicas answer a request. If no results are given, the result is "r".</summary>
    public void Reply(
        Sent to,
        ReplyStatus status,
        int[] replicas,
        byte[]? results = null,
        long view = 0,
        long sequence = 7
    )
    {
        if (status == ReplyStatus.Executed)
            results ??= SignedReplicas.Results("r");
        foreach (var replica in replicas)
        {
            Transport.Deliver(Replicas.Sign(replica, to.Request, status, results, sequence, view));
        }
    }

    /// <summary>Lets two replicas refuse a request's session, and tell the agreed time.</summary>
    public void RefuseSession(Sent to, ReplyStatus status, Instant agreed) =>
        Reply(to, status, replicas: [0, 1], AgreedTimeEncoding.Encode(agreed, Replicas.Options), sequence: 0);

    /// <summary>Starts a read, and returns it with the message that was sent.</summary>
    public Task<(Task<OperationAnswer> Task, Sent Sent)> QueryAsync() => QueryWithAsync(CancellationToken.None);

    /// <summary>Starts a read that can be cancelled.</summary>
    public async Task<(Task<OperationAnswer> Task, Sent Sent)> QueryWithAsync(CancellationToken cancel)
    {
        var task = Client.QueryAsync(Bytes("get"), cancel);
        var sent = await Transport.NextAsync();
        Assert.True(sent.IsRead);
        return (task, sent);
    }

    /// <summary>Lets replicas answer a read. If no result is given, it is "r".</summary>
    public void ReplyToRead(
        Sent to,
        int[] replicas,
        string result = "r",
        long executed = 7,
        long? prepared = null,
        long view = 0
    )
    {
        foreach (var i in replicas)
        {
            Transport.Deliver(
                Replicas.SignRead(
                    i,
                    to.Request.Client,
                    to.Request.Number,
                    SignedReplicas.Results(result),
                    executed,
                    prepared,
                    view: view
                )
            );
        }
    }

    public static string Text(OperationAnswer outcome) => Encoding.UTF8.GetString(outcome.Result.Data.Span);

    public async ValueTask DisposeAsync()
    {
        await Client.DisposeAsync();
        Replicas.Dispose();
        _key.Dispose();
    }
}
