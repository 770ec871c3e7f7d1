using OrleansPbft.Core;

namespace OrleansPbft.Tests;

/// <summary>An endorsed service without grains. A call is one method that gets the runner's table.</summary>
internal abstract class FakeEndorsedService(string name) : IEndorsedService, IOutcomeApplier
{
    public string Name => name;

    public StateTable State { get; private set; } = new();

    public IOutcomeApplier Applier => this;

    public bool Restore(StateTable state)
    {
        State = state;
        return true;
    }

    public ICallRunner CreateRunner(ProtocolOptions options, OperationFailureHandler onFailed) => new Runner(this);

    public virtual IReadOnlyList<string> FindLosses(StateTable saved) => [];

    public virtual void EndBatch() { }

    public virtual bool IsPoll(ReadOnlySpan<byte> operation) => false;

    public virtual string Describe(ReadOnlySpan<byte> operation) => Name;

    /// <param name="notes">The operation.</param>
    public virtual void OnApplied(
        in OperationContext context,
        RowChange[] changes,
        ReadOnlyMemory<byte> notes,
        object? trace
    ) { }

    public virtual void OnDiscarded(ReadOnlySpan<byte> operation, in OperationContext context) { }

    protected virtual byte[] Run(StateTable table, ReadOnlySpan<byte> operation, in OperationContext context) =>
        Query(table, operation);

    protected abstract byte[] Query(StateTable table, ReadOnlySpan<byte> operation);

    private sealed class Runner(FakeEndorsedService service) : ICallRunner
    {
        private StateTable _table = new();

        public void Open(StateTable snapshot) => _table = snapshot;

        public TriedCall Run(ReadOnlySpan<byte> operation, in OperationContext context, ICallMonitor? monitor)
        {
            monitor?.OnCall(new(service.Name, Key: "", context.Client));
            var start = _table.Save();
            var result = service.Run(_table, operation, context);
            var tried = new CallOutcome.Encoder().Encode(
                new(ExecutionStatus.Done, result),
                _table.Header,
                notes: operation,
                _table.ChangesSince(start)
            );
            return tried with { Work = result.Length };
        }

        public AnsweredCall Query(ReadOnlySpan<byte> operation, ClientId client, ICallMonitor? monitor)
        {
            monitor?.OnCall(new(service.Name, Key: "", client));
            return new(new(ExecutionStatus.Done, service.Query(_table, operation)));
        }
    }
}
