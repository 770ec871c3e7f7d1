using System.Buffers;

namespace OrleansPbft.Core;

/// <summary>
/// Runs an application's own <see cref="IStateMachine"/> like grains: replicas try its operations before ordering, and
/// apply the endorsed outcome (ADR 0063).
/// </summary>
/// <remarks>
/// This class owns the table, which starts empty, so applying an outcome needs nothing of the service but its name. The
/// service gets a fork for each operation, and its writes are kept only if the operation succeeds.
/// </remarks>
internal sealed class EndorsedStateMachine : IEndorsedService
{
    private const int MaxDescribedBytes = 8;

    private readonly Func<IStateMachine> _create;
    private readonly byte[] _initialHeader;
    private IStateMachine? _service; // a runner creates its service at the first operation, off the replica's thread

    /// <param name="service">A new instance of the service.</param>
    /// <param name="create">Makes further instances.</param>
    /// <exception cref="NotSupportedException">
    /// The service starts with entries, or keeps a table of its own.
    /// </exception>
    public EndorsedStateMachine(IStateMachine service, Func<IStateMachine> create)
        : this(service.Name, create, [.. service.State.Header])
    {
        _service = service;
        if (service.State.LongCount > 0 || !CanRestore(new()))
            throw new NotSupportedException(BrokenContract);
    }

    private EndorsedStateMachine(string name, Func<IStateMachine> create, byte[] initialHeader)
    {
        Name = name;
        _create = create;
        _initialHeader = initialHeader;
    }

    public string Name { get; }

    public StateTable State { get; private set; } = new();

    /// <summary>The application's instance.</summary>
    public IStateMachine Service => _service ??= _create();

    bool IStateMachine.ChecksQuota => true;

    private string BrokenContract =>
        $"The service {Name} must start without entries, accept its own state in Restore, and return that table, or a fork of it, as its State.";

    /// <summary>Returns true if the application's code accepts a table as its state.</summary>
    public bool CanRestore(StateTable table) => TryLend(table, []);

    public bool Restore(StateTable state)
    {
        State = state;
        return true;
    }

    public void Apply(ReadOnlySpan<byte> operation, in OperationContext context, IBufferWriter<byte> result)
    {
        List<Row> written = [];
        RequireContract(TryLend(State, written));
        Service.Apply(operation, context, result);
        var after = Service.State;
        RequireContract(after.Written == written);

        // An empty header stands for the initial header, so the service would not read back what it has written.
        if (after.Header.IsEmpty && _initialHeader.Length > 0)
            throw new OperationRejectedException(
                $"The service {Name} starts with a header, so it must not clear that header."
            );

        StateQuota.Require(context, State.Size, after.Size);

        // The service may have undone a write by returning to an earlier fork, so the values come from its last table.
        foreach (var row in written)
            State.Apply(after.Get(row.KeySpan) ?? Row.Removal(row.KeySpan));
        State.SetHeader(after.Header);
    }

    public void Query(ReadOnlySpan<byte> operation, IBufferWriter<byte> result) =>
        Query(operation, client: default, result);

    public void Query(ReadOnlySpan<byte> operation, ClientId client, IBufferWriter<byte> result)
    {
        RequireContract(TryLend(State, []));
        Service.Query(operation, client, result);
    }

    public IEndorsedService CreateRunner(ProtocolOptions options) =>
        new EndorsedStateMachine(Name, _create, _initialHeader);

    public string Describe(ReadOnlySpan<byte> operation) =>
        $"{Name} operation {Convert.ToHexStringLower(operation[..Math.Min(operation.Length, MaxDescribedBytes)])}";

    // The table is the whole state, and there is no scheduled work. So nothing else has to follow an outcome.
    public object? TakeNotes(ArrayBufferWriter<byte> notes) => null;

    public void OnWritten(IReadOnlyList<RowWrite> writes) { }

    public void OnApplied(in OperationContext context, ReadOnlyMemory<byte> notes, object? trace) { }

    public void OnDiscarded(ReadOnlySpan<byte> operation, in OperationContext context) { }

    /// <summary>Gives the service a fork of a table. Returns false unless the service adopts the fork.</summary>
    /// <param name="written">Receives the service's writes.</param>
    private bool TryLend(StateTable table, List<Row> written)
    {
        var fork = table.Fork();
        fork.Written = written;
        if (fork.Header.IsEmpty)
            fork.SetHeader(_initialHeader);
        return Service.Restore(fork) && Service.State.Written == written;
    }

    private void RequireContract(bool isKept)
    {
        if (!isKept)
            throw new NotSupportedException(BrokenContract);
    }
}
