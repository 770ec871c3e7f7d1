namespace OrleansPbft.Circles;

/// <summary>A private call that a host is about to run.</summary>
internal readonly record struct TracedCall(long Entry, string Submitter, string? TraceParent, Bytes Operation);

/// <summary>
/// Runs waiting entries on top of the settled rows and of each other, with a replica's runner and applier. An entry is
/// one batch. Nothing here changes the settled rows, so the host drops an overlay whose outcomes do not settle.
/// </summary>
/// <remarks>Use it only in a job of its <see cref="Thread"/>. All limits are counted in bytes, so that each host ends an entry alike.</remarks>
internal sealed class Overlay(SettledRows rows, Seat seat, GrainClasses classes, CircleCopy copy, TimeSpan callLimit)
{
    /// <summary>An entry begins no further request beyond these. The last call must still fit into the last part.</summary>
    private const int ResultBytes = 16 << 10,
        DisclosedBytes = 4 << 10,
        ChangedBytes = 1 << 20;

    /// <summary>A call is limited by its differences, but a circle uploads whole rows.</summary>
    private const int MaxChangedBytesOfCall = 12 << 20;

    private static readonly OperationResult NotForGuests = new(
        ExecutionStatus.Rejected,
        Encoding.UTF8.GetBytes(
            GrainFailure
                .ToRejection(
                    new UnauthorizedAccessException(
                        "A guest of a circle may call only the methods that need one of its roles."
                    ),
                    suffix: ""
                )
                .Message
        )
    );

    private readonly CircleSettings _settings = new(seat.Charter);
    private readonly TableLease _lease = new();
    private StateTable? _table;
    private ReplicatedGrainService? _service;
    private ICallRunner? _runner;
    private GrainRunner? _reader;
    private long? _base;

    /// <summary>Lets a party postpone the scheduled work that its parties could not agree on, as a replica does by itself.</summary>
    public static Bytes Discard { get; } = "discard"u8.ToArray();

    public GrainThread Thread { get; } = new(callLimit);

    public Seat Seat => seat;

    /// <summary>Knows when scheduled work is due after the entries so far.</summary>
    public WorkClock Clock { get; } = new();

    public IGrainServiceObserver? Observer { get; init; }

    public Func<TracedCall, IDisposable?>? OnCall { get; init; }

    /// <summary>Cuts a job that hangs off from the rows. Any thread may call it.</summary>
    public void Close() => rows.Buffer.Revoke(_lease);

    /// <summary>Puts the unsettled outcomes on top of the settled rows, if those have changed.</summary>
    public void Rebase(IEnumerable<TriedEntry> unsettled)
    {
        if (_base == rows.Generation)
            return;
        _base = rows.Generation;
        (_table ??= new(rows.Buffer, _lease)).Rebase(rows.Buffer);
        foreach (var tried in unsettled)
        {
            foreach (var change in tried.Changes)
                _table.Apply(change.After);
            _table.SetHeader(BitConverter.GetBytes(tried.After.Summary.Revision));
        }

        if (_service is not null)
            return;
        _service = new(classes, Clock, Observer)
        {
            Options = _settings.Options,
            RoleAuthority = _settings.Authority,
            Cluster = _settings.Cluster,
            Removals = seat.Charter.Removals,
        };
        _service.Restore(_table);
        _runner = _service.CreateRunner(_settings.Options, Report);
    }

    /// <param name="unfinished">The positions of the calls that must fail without being run.</param>
    /// <exception cref="UnfinishedCallException">The overlay must be dropped.</exception>
    public TriedEntry Run(Slot slot, Signed signed, Position before, IReadOnlySet<int> unfinished)
    {
        var (entry, cipher, service) = (slot.Entry, seat.Cipher!, _service!);
        var (submission, calls) = (
            CircleFormats.Decode<Submission>(signed.Body),
            new CallCipher(cipher.KeyOf(entry.Submitter))
        );
        // The parties know each other's call keys, so only the signature shows who has called.
        var isAuthentic =
            seat.Charter.Header.Find(signed.Key)?.Name == entry.Submitter && signed.IsValid<Submission>(entry.Carrier);
        var basis = before.Head.BasisOf(slot);
        var batch = new Batch(entry, cipher.SeedOf(basis), unfinished, before.Head.Failures)
        {
            HasCrashed = Array.Exists(copy.Marks.Crashes, crash => crash.Content == entry.Content),
            IsOfGuest = seat.Charter.Header.Find(signed.Key)?.IsParty != true,
            Summary = before.Summary with { Number = entry.Number, Time = Math.Max(entry.Time, before.Summary.Time) },
        };

        copy.MarkRunning(new(entry.Content, Call: -1));
        var start = service.State.Save();
        if (before.Summary.Number == 0)
            _settings.Enrol(service.Values);
        _runner!.Open(service.State);
        foreach (var request in isAuthentic ? calls.OpenCalls(submission.Id, submission.Calls) : [])
            Run(request, batch);
        copy.MarkRunning(null);
        service.EndBatch();

        var changes = service.State.ChangesSince(start);
        var summary = batch.Summary with
        {
            Sum = changes.Aggregate(before.Summary.Sum, cipher.Toggle),
            Revision = service.Values.Revision,
        };
        PartBody last = new(
            [],
            calls.SealResults(submission.Id, batch.Results),
            cipher.Seal(summary, basis),
            [.. batch.Disclosures]
        );
        var outcome = OutcomeParts.Of(changes.Select(change => cipher.Seal(change.After)), last);
        Position after = new(
            before.Charter,
            before.Head.Settle(slot, outcome.Digest, last.Summary, outcome.Count),
            summary
        );
        var mayTravel = outcome.Count == 1 && last.Disclosures is [] && !batch.IsOfGuest;
        return new(slot, seat, basis, outcome, after, changes, [.. batch.Results], mayTravel);
    }

    /// <summary>Answers a party's read from the settled rows.</summary>
    /// <returns>No results if the read must be ordered.</returns>
    public (OperationResult[]? Results, bool IsAwaited) Query(Bytes[] operations)
    {
        var (reader, client) = (
            _reader ??= new(classes, _settings.Options, () => _settings.ForReads) { OnFailed = Report },
            CircleClient.IdOf(seat.Name)
        );
        reader.Open(new(rows.Buffer, _lease));
        if (rows.Position!.Summary.Number == 0)
            _settings.Enrol(reader.State);
        var (results, isAwaited) = (new OperationResult[operations.Length], false);
        for (var i = 0; i < results.Length; i++)
        {
            var answer = Thread.Call(i, () => reader.Query(operations[i].Span, client, monitor: null));
            if (reader.LastReadNeedsOrder)
                return (null, false);
            (results[i], isAwaited) = (answer.Result, answer.Awaited is not null);
        }

        return (results, isAwaited);
    }

    /// <summary>The caller gets no stack trace. A refusal without an inner exception needs none.</summary>
    private void Report(ReadOnlySpan<byte> operation, ClientId caller, Exception failure)
    {
        if (failure is not OperationRejectedException { InnerException: null })
            Observer?.OnFailed(GrainCall.NameIn(operation) ?? "A call", failure);
    }

    private void Run(PrivateRequest request, Batch batch)
    {
        var hasEnded = false;
        foreach (var (index, operation) in request.Operations.Index())
        {
            var position = batch.Results.Count;
            if (hasEnded || batch.IsFull)
            {
                batch.Results.Add(new(ExecutionStatus.NotExecuted, default));
                continue;
            }

            OperationContext context = new(
                batch.Client,
                new(batch.Summary.Time),
                new(batch.Entry.Number),
                position,
                OperationRunner.SeedOf(batch.Seed, position),
                seat.Charter.FormatVersion
            )
            {
                IndexInRequest = index,
            };
            (var result, hasEnded) =
                batch.IsOfGuest && !IsForGuests(operation) ? (NotForGuests, false)
                : operation.Span.SequenceEqual(Discard.Span) ? (DiscardWork(batch, context), true)
                : batch.Unfinished.Contains(position) ? (GiveUp(operation, context), true)
                : Run(operation, request, batch, context);
            batch.Results.Add(result);
            batch.ResultBytes += result.Data.Length + 4;
        }
    }

    private (OperationResult Result, bool EndsRequest) Run(
        Bytes operation,
        PrivateRequest request,
        Batch batch,
        OperationContext context
    )
    {
        using var span = OnCall?.Invoke(new(batch.Entry.Number, batch.Entry.Submitter, request.TraceParent, operation));
        if (batch.HasCrashed)
            copy.MarkRunning(new(batch.Entry.Content, context.Position));
        var tried = Thread.Call(context.Position, () => _runner!.Run(operation.Span, context, monitor: null));
        var changed = tried.Changes.Sum(static change => (long)change.After.Encoded.Length);
        if (changed > MaxChangedBytesOfCall)
            throw new UnfinishedCallException(
                context.Position,
                new OperationRejectedException($"It changes rows of more than {MaxChangedBytesOfCall} bytes.")
            );

        _service!.Applier.OnApplied(
            context,
            tried.Changes,
            CallOutcome.Read(tried.Outcome, maxRows: 0).Notes,
            tried.Trace
        );
        batch.ChangedBytes += changed;
        if (DisclosedValue.Take(_service.Values, tried.Changes) is [_, ..] disclosed)
        {
            batch.Disclosures.AddRange(disclosed);
            batch.DisclosedBytes += disclosed.Sum(static value => value.Encode().Length);
            _runner!.Open(_service.State);
        }

        return (tried.Result with { Data = tried.Result.Data.ToArray() }, tried.IsIdle);
    }

    private OperationResult GiveUp(Bytes operation, OperationContext context)
    {
        _service!.Applier.OnDiscarded(operation.Span, context);
        _runner!.Open(_service.State);
        return new(
            ExecutionStatus.NotFinished,
            "The circle's hosts could not finish the call, so nothing changed. It hangs, ends its process, or changes more than 12 MiB of rows."u8.ToArray()
        );
    }

    /// <remarks>Each entry that was not agreed allows this once, so a party cannot postpone work that the others agree on.</remarks>
    private OperationResult DiscardWork(Batch batch, OperationContext context)
    {
        if (batch.Summary.Discarded < batch.Failures)
            GiveUp(GrainCall.Remind.Encode(), context);
        batch.Summary = batch.Summary with { Discarded = batch.Failures };
        return new(ExecutionStatus.Done, default);
    }

    /// <summary>A method without a role is open to all clients of public grains. Here that must not include a guest.</summary>
    private bool IsForGuests(Bytes operation)
    {
        try
        {
            var call = GrainCall.Decode(operation.Span);
            return call.Grain.Length == 0
                ? call.Call is nameof(GrainCall.WhoAmI) or nameof(GrainCall.GetOutcome)
                : classes.Find(call.Grain)?.Find(call.Call)?.Rule.FindRefusal(null, static () => new(default, "", []))
                    is not null;
        }
        catch (OperationRejectedException)
        {
            return false;
        }
    }

    private sealed record Batch(Entry Entry, Digest Seed, IReadOnlySet<int> Unfinished, long Failures)
    {
        public ClientId Client { get; } = CircleClient.IdOf(Entry.Submitter);

        /// <summary>True if a host has ended in this entry before. Only then is each call marked, which takes time.</summary>
        public required bool HasCrashed { get; init; }

        public required bool IsOfGuest { get; init; }

        public required Summary Summary { get; set; }

        public List<OperationResult> Results { get; } = [];

        public List<DisclosedValue> Disclosures { get; } = [];

        public long ResultBytes { get; set; }

        public long DisclosedBytes { get; set; }

        public long ChangedBytes { get; set; }

        public bool IsFull =>
            ResultBytes >= Overlay.ResultBytes
            || DisclosedBytes >= Overlay.DisclosedBytes
            || ChangedBytes >= Overlay.ChangedBytes
            || Disclosures.Count > CircleLimits.MaxDisclosures - DisclosedValue.MaxInCall;
    }
}
