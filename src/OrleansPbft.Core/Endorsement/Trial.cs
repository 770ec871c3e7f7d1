using System.Buffers;
using System.Collections.Immutable;
using System.Text;

namespace OrleansPbft.Core;

/// <summary>What a replica has computed for one request in a <see cref="Trial"/>.</summary>
/// <param name="Outcome">The encoded <see cref="RequestOutcome"/>; empty if the request was skipped.</param>
/// <param name="Chain">The digest of this outcome and all earlier outcomes.</param>
/// <param name="Traces">For each operation, what <see cref="IEndorsedService.TakeNotes"/> has returned.</param>
/// <param name="Work">The <see cref="Core.Work"/> of the request.</param>
internal sealed record TriedRequest(ReadOnlyMemory<byte> Outcome, Digest Chain, object?[] Traces, long Work)
{
    /// <summary>Null if the request was skipped.</summary>
    public ReplacedRows? Replaced { get; init; }
}

/// <summary>
/// Runs the requests of a batch that is not ordered yet (a draft) on a fork of the state, and computes the results and
/// writes (the outcome) of each request (ADR 0063).
/// </summary>
/// <remarks>
/// A request is skipped if the batch will not admit it, if its client has reached the limit on work, if the batch has
/// no room for its outcome, or if earlier requests have taken too long. Replicas need not decide that alike (see
/// <see cref="Verdict.ProvesFailure"/>). When the batch executes, a skipped request is refused, answered from its
/// session, or deferred to a later batch.
/// </remarks>
/// <param name="admitted">For each request that is tried, whether the batch will execute it.</param>
/// <param name="start">The context of the batch's first operation, without client and seed.</param>
internal sealed class Trial(
    ServiceSandbox sandbox,
    ProtocolOptions options,
    Batch draft,
    bool[] admitted,
    OperationContext start,
    Digest basis
) : ServiceJob(sandbox)
{
    private readonly ArrayBufferWriter<byte> _outcome = new();
    private readonly ArrayBufferWriter<byte> _notes = new();
    private readonly ArrayBufferWriter<byte> _note = new();
    private volatile ImmutableList<TriedRequest> _finished = [];
    private long _weight; // of the rows that the trial has changed

    public Batch Draft => draft;

    public SequenceNumber Sequence => start.Sequence;

    /// <inheritdoc cref="Endorsement.Base"/>
    public Digest Base => basis;

    /// <summary>The requests that are finished so far, in order. Any thread may ask.</summary>
    public ImmutableList<TriedRequest> Finished => _finished;

    /// <summary>Gives the seed of the operation at a position. By default it follows from the draft's digest.</summary>
    public Func<int, ulong> SeedAt { get; set; } = position => OperationRunner.SeedOf(draft.Digest, position);

    protected override void RunOperations(ICallMonitor? monitor)
    {
        Dictionary<ClientId, long> workByClient = [];
        var (chain, context) = (basis, start);
        var room = options.MaxOutcomeBytes;
        var isOverdue = false;
        foreach (var (request, isAdmitted) in draft.Requests.Zip(admitted))
        {
            var client = request.Id.Client;
            var tried = new TriedRequest(default, default, [], 0);
            if (
                isAdmitted
                && !isOverdue
                && room > 0
                && _weight < options.MaxTrialWeight
                && workByClient.GetValueOrDefault(client) < options.MaxClientWork
            )
            {
                if (Try(request, context with { Client = client }, monitor) is not { } result)
                    return;
                workByClient[client] = workByClient.GetValueOrDefault(client) + result.Work;
                isOverdue = monitor?.IsOverdue == true;

                // If the outcome does not fit, all later requests are skipped too, because they would see its writes.
                if ((room -= result.Outcome.Length) >= 0)
                    tried = result;
            }

            chain = Endorsement.Extend(chain, tried.Outcome.Span);
            _finished = _finished.Add(tried with { Chain = chain });
            context = context with { Position = context.Position + request.Operations.Length };
        }
    }

    /// <summary>Computes an outcome that fits into a batch; null if an operation could not be finished.</summary>
    /// <remarks>
    /// If the outcome is too large, the request is run again with fewer operations. Those that are left out get
    /// <see cref="OperationStatus.ResultTooLarge"/>, and the client sends them again.
    /// </remarks>
    private TriedRequest? Try(Request request, OperationContext context, ICallMonitor? monitor)
    {
        monitor?.OnRequest(request.Id);
        var service = Sandbox.Open(request.Operations[0].Span);
        var header = service.State.Header; // a table never changes its header in place
        var (limit, work) = (request.Operations.Length, 0L);
        while (true)
        {
            var recorder = service.State.Recorder = new();
            var traces = new object?[request.Operations.Length];
            Sandbox.Runner.Begin(request.Operations.Length);
            _notes.ResetWrittenCount();
            var count =
                limit == 0
                    ? Refuse(service, request, context)
                    : RunOperations(service, request.Operations[..limit], context, traces, monitor);
            if (Problem is not null)
                return null;
            work += Encode(service.State, request.Operations.Length, count, out var rows);
            if (_outcome.WrittenCount <= options.MaxOutcomeBytes || limit == 0)
            {
                _weight += recorder.Weight;
                return new(_outcome.WrittenSpan.ToArray(), default, traces, work)
                {
                    Replaced = new(service, Array.ConvertAll(rows, static row => row.Before.Value)),
                };
            }

            // Usually the last operation is to blame. If it was not, only the first operation runs again, because
            // each attempt may take all the steps of a request.
            Undo(service, header);
            limit = limit == request.Operations.Length ? count - 1 : Math.Min(1, count - 1);
        }
    }

    /// <summary>Takes back the recorded changes, and resets what the service has derived from them.</summary>
    private static void Undo(IEndorsedService service, ReadOnlySpan<byte> header)
    {
        var table = service.State;
        foreach (var change in table.Recorder!.CollectChanges())
            table.Apply(change.Before);
        table.SetHeader(header);
        Invariant.Require(service.Restore(table), "a runner can restore the state that it has just had");
    }

    /// <summary>
    /// Runs operations until their writes approach the size limit of an outcome, and returns how many have run.
    /// </summary>
    private int RunOperations(
        IEndorsedService service,
        ImmutableArray<ReadOnlyMemory<byte>> operations,
        OperationContext context,
        object?[] traces,
        ICallMonitor? monitor
    )
    {
        var recorder = service.State.Recorder!;
        var measureAt = options.MaxOutcomeBytes * 3L / 4;
        foreach (var (index, operation) in operations.Index())
        {
            // Deltas are usually much smaller than whole rows, but cost time. So they are computed only once the whole
            // rows might not fit, and then at growing intervals.
            if (recorder.BytesWritten + _notes.WrittenCount > measureAt)
            {
                _outcome.ResetWrittenCount();
                RequestOutcome.WriteRows(_outcome, recorder.CollectChanges());
                if (_outcome.WrittenCount + _notes.WrittenCount > options.MaxOutcomeBytes / 2)
                    return index;
                measureAt = 3 * (recorder.BytesWritten + _notes.WrittenCount) / 2;
            }

            var position = context.Position + index;
            if (
                !Sandbox.TryRun(
                    service,
                    operation,
                    context with
                    {
                        Position = position,
                        Seed = SeedAt(position),
                    },
                    isRead: false,
                    monitor
                )
            )
                return index;
            traces[index] = TakeNotes(service);
        }

        return operations.Length;
    }

    /// <summary>
    /// Fails the first operation of a request, whose outcome was just found too large. Returns the number of operations
    /// that now have a result, which is 1.
    /// </summary>
    private int Refuse(IEndorsedService service, Request request, in OperationContext context)
    {
        var operation = Sandbox.WithoutAddress(request.Operations[0]).Span;
        var sizes = $"Its changes take {_outcome.WrittenCount} bytes, and may take {options.MaxOutcomeBytes}.";
        if (request.Operations.Length == 1)
        {
            var reason = $"{sizes} Nothing changed. Spread the work over several calls, or have MaxBatchBytes raised.";
            var message = $"{service.Describe(operation)} writes too much. {reason}";
            Sandbox.Runner.Results.Add(OperationStatus.Rejected, Encoding.UTF8.GetBytes(message));
            service.OnTooLarge(operation, context, reason);
        }
        else
        {
            // The client sends the operation again in a request of its own, and only that attempt is final.
            Sandbox.Runner.Results.Add(OperationStatus.ResultTooLarge, Encoding.UTF8.GetBytes(sizes));
        }

        TakeNotes(service);
        return 1;
    }

    private object? TakeNotes(IEndorsedService service)
    {
        _note.ResetWrittenCount();
        var trace = service.TakeNotes(_note);
        _notes.WritePrefixed(_note.WrittenSpan);
        return trace;
    }

    /// <summary>
    /// Encodes the outcome, with <see cref="OperationStatus.ResultTooLarge"/> for each operation that has not run.
    /// Returns the request's work.
    /// </summary>
    private long Encode(StateTable table, int operations, int haveRun, out RowChange[] rows)
    {
        for (var i = haveRun; i < operations; i++)
        {
            Sandbox.Runner.Results.Add(OperationStatus.ResultTooLarge, []);
            _notes.WritePrefixed([]);
        }

        _outcome.ResetWrittenCount();
        RequestOutcome.Write(_outcome, Sandbox.Runner.End(out var work), table.Header, operations, _notes.WrittenSpan);
        rows = table.Recorder!.CollectChanges();
        RequestOutcome.WriteRows(_outcome, rows);
        return work;
    }
}
