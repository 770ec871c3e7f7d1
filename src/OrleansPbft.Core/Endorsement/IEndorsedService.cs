using System.Buffers;

namespace OrleansPbft.Core;

/// <summary>
/// A service that runs the application's code, which replicas do not trust to be deterministic (ADR 0063).
/// </summary>
/// <remarks>
/// Each replica has two instances. The <em>runner</em> tries operations and answers reads, on another thread and on a
/// fork of the table. The replica's own instance only applies the results and writes (outcomes) that f + 1 replicas
/// have signed (endorsed), and runs no code of the application.
/// </remarks>
internal interface IEndorsedService : IStateMachine
{
    /// <summary>
    /// Makes a runner. Before each use, the runner gets its table through <see cref="IStateMachine.Restore"/>.
    /// </summary>
    IEndorsedService CreateRunner(ProtocolOptions options);

    /// <summary>
    /// At the runner, before each operation: passes the monitor that must be told before the application's code runs.
    /// By default the whole service counts as one method.
    /// </summary>
    void OnRunning(ClientId client, ICallMonitor? monitor) => monitor?.OnCall(new(Name, Key: "", client));

    /// <summary>
    /// At the runner: writes what <see cref="OnApplied"/> needs to know of the last operation, beside its rows.
    /// </summary>
    /// <returns>A trace for this replica's operator, on which replicas need not agree; null for none.</returns>
    object? TakeNotes(ArrayBufferWriter<byte> notes);

    /// <summary>
    /// Tells the replica's instance that an outcome has changed the rows and the header of its table.
    /// </summary>
    void OnWritten(IReadOnlyList<RowWrite> writes);

    /// <summary>
    /// Tells the replica's instance of each operation of an applied outcome, just before the ledger records the
    /// operation.
    /// </summary>
    /// <param name="trace">
    /// What <see cref="TakeNotes"/> has returned, if this replica has computed the same outcome.
    /// </param>
    void OnApplied(in OperationContext context, ReadOnlyMemory<byte> notes, object? trace);

    /// <summary>
    /// Tells the replica's instance that the replicas did not agree on an operation that was alone in its request. The
    /// service may change its table, deterministically, so that scheduled work does not fail in the same way for ever.
    /// </summary>
    void OnDiscarded(ReadOnlySpan<byte> operation, in OperationContext context);

    /// <summary>
    /// Tells the runner that an operation, alone in its request, was undone because its changes do not fit into a
    /// batch. The service may make small changes instead, which become part of the outcome.
    /// </summary>
    /// <param name="reason">The sizes and the remedy, as sentences for people.</param>
    void OnTooLarge(ReadOnlySpan<byte> operation, in OperationContext context, string reason) { }

    /// <summary>
    /// Shows the value of a row as text in UTF-8, or returns null. The bytes may be hostile. Thread-safe.
    /// </summary>
    byte[]? ToText(ReadOnlyMemory<byte> value) => null;

    /// <summary>Names an operation for people, such as <c>Account/alice.Deposit</c>. It never throws.</summary>
    string Describe(ReadOnlySpan<byte> operation);
}

/// <summary>Which of a cluster's services are an <see cref="IEndorsedService"/>.</summary>
/// <param name="Mask">One bit for each index of a service.</param>
/// <param name="Count">How many services the cluster has.</param>
internal readonly record struct EndorsedServices(ulong Mask, int Count)
{
    public static EndorsedServices Of(IStateMachine[] services) =>
        new(
            services
                .Index()
                .Aggregate(0UL, static (mask, service) =>
                    service.Item is IEndorsedService ? mask | (1UL << service.Index) : mask
                ),
            services.Length
        );

    /// <summary>The index of the endorsed service that an operation is for; null for any other service.</summary>
    public int? Find(ReadOnlySpan<byte> operation) =>
        (Count == 1 ? 0 : ServiceAddress.Find(operation, Count)) is { } index && (Mask & (1UL << index)) != 0
            ? index
            : null;

    /// <summary>Returns true if a request needs endorsements. Its first operation decides.</summary>
    public bool Includes(Request request) => Mask != 0 && Find(request.Operations[0].Span) is not null;

    /// <summary>
    /// Counts the requests that replicas try before a batch is proposed. Those are the batch's leading requests for
    /// endorsed services.
    /// </summary>
    public int CountTried(Batch draft) => draft.Requests.TakeWhile(Includes).Count();
}
