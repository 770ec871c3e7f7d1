using System.Text;
using OrleansPbft.Client;
using OrleansPbft.Core;
using OrleansPbft.Simulator.Cluster;

namespace OrleansPbft.Simulator.Retries;

/// <summary>
/// One process of a user, with a clock of its own. It stands in for the sessions of a <see cref="PbftClient"/>, and for
/// a relay that keeps each token. Everything above those is the product's code.
/// </summary>
internal sealed class UserProcess(RetryRun run, ClientId key, TimeSpan clockOffset) : IPbftClient, ITrustedRelay
{
    private static readonly TimeSpan Timeout = new PbftClientOptions().RequestTimeout;

    private readonly SessionIdSource _sessions = new(run.Cluster.Options.MaxSessionLifetime);

    /// <summary>A process that has crashed sends nothing, and learns nothing.</summary>
    public bool HasCrashed { get; set; }

    /// <summary>True while the process waits for the answer to a request.</summary>
    public bool IsWaiting { get; private set; }

    public TimeProvider Time { get; } = new NodeTime(run.Time, new() { ClockOffset = clockOffset });

    public ClusterId Cluster => default;

    private Instant WallTime => run.Time.Now.Plus(clockOffset);

    public ClientId Id => key;

    public IPbftClient Signer => this;

    public IPbftClient For(string service) => this;

    public Task<Receipt> GetReceiptAsync(long ledgerIndex, CancellationToken cancellationToken) =>
        throw new NotSupportedException("The simulated cluster keeps no ledger.");

    public Task<ClientId> GetIdAsync(CancellationToken cancellationToken) => Task.FromResult(key);

    public Task<BundleAnswer> QueryAsync(
        IReadOnlyList<ReadOnlyMemory<byte>> operations,
        CancellationToken cancellationToken
    ) => SubmitAsync(operations, cancellationToken);

    public async Task<BundleAnswer> SubmitAsync(
        IReadOnlyList<ReadOnlyMemory<byte>> operations,
        CancellationToken cancellationToken
    )
    {
        if (HasCrashed || run.Random.Chance(50))
            throw new PbftConnectionException("There is no connection.", mayHaveExecuted: false);
        var answer = new TaskCompletionSource<OperationResult>();
        using var cancellation = cancellationToken.Register(() => answer.TrySetCanceled(cancellationToken));
        run.Time.After(Timeout, () => answer.TrySetException(new PbftTimeoutException("No answer.", true)));
        Send();
        IsWaiting = true;
        try
        {
            return new([await answer.Task], default, default, default);
        }
        finally
        {
            IsWaiting = false;
        }

        void Send() => run.Cluster.Submit(NewRequest(operations[0]), reply =>
            {
                if (answer.Task.IsCompleted || HasCrashed)
                    return;
                _sessions.Learn(reply, WallTime);
                if (reply.Status == ReplyStatus.Executed)
                    answer.SetResult(HostileCluster.ResultIn(reply));
                else if (reply.Status == ReplyStatus.SessionExpired)
                    Send();
                else
                    answer.SetException(new PbftSessionLostException($"{reply.Status}"));
            });
    }

    public async Task<(OperationResult Result, Receipt? Receipt)> SendAsync(
        string token,
        CancellationToken cancellationToken
    )
    {
        var operation = Encoding.UTF8.GetBytes(token);
        if (!HasCrashed && run.Random.Chance(300))
            run.Time.After(run.Cluster.DrawDelay(SignedCall.Parse(operation).ExpiresAt), () =>
                run.Cluster.Submit(NewRequest(operation), static _ => { })
            );
        return ((await SubmitAsync([operation], cancellationToken)).Results[0], null);
    }

    private Request NewRequest(ReadOnlyMemory<byte> operation) =>
        new(new(key, run.Cluster.NewSession(_sessions, WallTime), 1), [operation], default);
}
