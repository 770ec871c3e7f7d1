using OrleansPbft.Testing;
using OrleansPbft.Tests;

namespace OrleansPbft.ReplicatedGrains.Tests;

[Trait("Category", "Long")]
public sealed class ObserverDispatcherTests
{
    [Fact]
    public async Task A_silo_whose_key_is_no_longer_listed_keeps_asking_and_reports_no_missed_calls()
    {
        var client = new RemovedClient(new ReplicatedGrainTester(typeof(ProjectedGrain)));
        var dispatcher = new ObserverDispatcher(client, log: null, orleans: new(services: null!));

        await dispatcher.ListenAsync();
        await client.AskedAgain.Task.WaitAsync(TestContext.Current.CancellationToken);

        // Without a logger, the dispatcher reports missed calls to the next listener.
        Assert.Null(dispatcher.ListenAsync().Exception);
    }

    /// <summary>Answers the first read, refuses the second, and ends the dispatcher at the third.</summary>
    private sealed class RemovedClient(IPbftClient inner) : IFakeClient
    {
        private int _reads;

        public TaskCompletionSource AskedAgain { get; } = new(TaskCreationOptions.RunContinuationsAsynchronously);

        public IPbftClient For(string service) => this;

        public Task<BundleAnswer> SubmitAsync(
            IReadOnlyList<ReadOnlyMemory<byte>> operations,
            CancellationToken cancellationToken
        ) => inner.SubmitAsync(operations, cancellationToken);

        public Task<BundleAnswer> QueryAsync(
            IReadOnlyList<ReadOnlyMemory<byte>> operations,
            CancellationToken cancellationToken
        )
        {
            if (++_reads == 1)
                return inner.QueryAsync(operations, cancellationToken);
            if (_reads == 2)
                throw new PbftNotListedException(new ClientId(1), mayHaveExecuted: false);
            AskedAgain.SetResult();
            throw new OperationCanceledException();
        }
    }
}
