namespace OrleansPbft.Circles;

/// <summary>Seals the calls of one participant into submissions, and hands out their results. Thread-safe.</summary>
/// <remarks>
/// Submissions are sent in rounds, so the calls that arrive meanwhile share the next ones, with their signatures and
/// votes. If an entry is not agreed, its calls are sent again in halves, so that only the guilty one fails.
/// </remarks>
/// <param name="findSeat">Returns null for a charter under which no call may be sealed.</param>
internal sealed class CircleCaller(CircleChannel channel, Func<CharterHeader, Seat?> findSeat, TimeProvider time)
{
    /// <summary>With its padding, a submission of this size stays within <see cref="CircleLimits.MaxMessageBytes"/>.</summary>
    public const int MaxCallBytes = 168 << 10;

    private const int MaxRequests = 128; // so that the outcome of small calls is one part
    private const int MaxQueued = 16_384;
    private const int SharedBytes = 64 << 10; // so that a view can bring the calls
    private const int MaxAdmitted = CircleLimits.MaxWaitingPerKey / 2; // leaves room for another process with the key

    private readonly Lock _gate = new(); // guards all fields
    private readonly LinkedList<Pending> _queue = [];
    private readonly LinkedList<Pending[]> _retries = [];
    private readonly List<Batch> _admitted = [];
    private readonly List<Batch> _sending = [];
    private int _requestLimit = MaxRequests;
    private long _arrived; // the number of the newest call
    private long _sealable; // the number of the newest call that may be sealed
    private Exception? _lastFailure;
    private bool _isClosed;

    /// <summary>Is woken when <see cref="SendAsync"/> may have work.</summary>
    public WorkerLoop Sending { get; } = new();

    /// <summary>Is raised when <see cref="CollectAsync"/> may have work although no view has arrived.</summary>
    public event Action? Admitted;

    /// <summary>Says why this participant cannot submit now; null if it can.</summary>
    public Func<string?> FindProblem { get; init; } = static () => null;

    /// <summary>True to seal a call only by a view that was read after the call began, because a renewal can come unannounced.</summary>
    public bool ReadsBeforeSealing { get; init; }

    public bool IsWaiting
    {
        get
        {
            lock (_gate)
                return _admitted.Count > 0 || _sending.Count > 0 || _queue.Count > 0 || _retries.Count > 0;
        }
    }

    public static BundleAnswer AnswerOf(IEnumerable<OperationResult> results, long entry, AnswerPath path) =>
        new([.. results], default, new(entry), ReplicaSet.Empty) { Path = path };

    /// <exception cref="PbftTimeoutException">The calls were not settled in time. The message names the silent parties.</exception>
    public async Task<BundleAnswer> SubmitAsync(
        Bytes[] operations,
        TimeSpan timeout,
        CancellationToken cancellationToken
    )
    {
        var pending = new Pending(
            Activity.Current is { IdFormat: ActivityIdFormat.W3C } span ? span.Id : null,
            operations
        );
        LinkedListNode<Pending> node;
        lock (_gate)
        {
            ObjectDisposedException.ThrowIf(_isClosed, this);
            if (_queue.Count >= MaxQueued)
                throw new PbftBusyException(
                    $"{MaxQueued} calls already wait for this circle.",
                    TimeSpan.FromSeconds(1),
                    mayHaveExecuted: false
                );
            (pending.Number, node) = (++_arrived, _queue.AddLast(pending));
        }

        Sending.Wake();
        await ((Task)pending.Task)
            .WaitAsync(timeout, time, cancellationToken)
            .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        if (pending.Task.IsCompleted || !pending.TrySetCanceled(CancellationToken.None))
            return await pending.Task.ConfigureAwait(false);
        lock (_gate)
            node.List?.Remove(node); // from here on, IsSent cannot become true
        cancellationToken.ThrowIfCancellationRequested();
        throw new PbftTimeoutException(
            $"The circle has not settled the call within {timeout.TotalSeconds:0.#} s. {DescribeDelay()}",
            pending.IsSent
        );
    }

    /// <summary>Sends the next submissions, or the last ones again. Returns false if there is nothing to send now. One caller at a time.</summary>
    public async Task<bool> SendAsync(CancellationToken cancellationToken)
    {
        try
        {
            if (!IsWaiting || FindProblem() is not null)
                return false;
            var arrived = Interlocked.Read(ref _arrived);
            if (ReadsBeforeSealing && _sealable < arrived)
                await channel.ReadViewAsync(cancellationToken);
            _sealable = arrived;
            if (channel.View is not { State: var state })
                return false;
            var batches = Take(state);
            await Task.WhenAll(batches.Select(SendAsync));
            return batches is not [];
        }
        catch (PbftException failure)
        {
            _lastFailure = failure;
            throw;
        }

        async Task SendAsync(Batch batch)
        {
            var wasSent = batch.IsSent;
            batch.IsSent = true;
            var admission = await channel.SubmitAsync(batch.Signed, cancellationToken);
            lock (_gate)
                OnAnswered(batch, admission, wasSent);
            Admitted?.Invoke();
        }
    }

    /// <summary>Hands out the results of a submission that this participant's own host has settled.</summary>
    public void Complete(Slot slot, OperationResult[] results)
    {
        lock (_gate)
        {
            if (Remove(slot.Id) is { } batch)
                Deliver(batch, slot.Number, results);
        }
    }

    /// <summary>Asks the cluster what has become of the submissions up to a settled entry. Returns true if any has ended.</summary>
    public async Task<bool> CollectAsync(long settled, CancellationToken cancellationToken)
    {
        Batch[] due;
        lock (_gate)
            due = [.. _admitted.Where(batch => batch.Number <= settled || IsLost(batch, channel.View))];
        var hasEnded = false;
        foreach (var batch in due)
        {
            var report = await channel.ReadReportAsync(batch.Id, cancellationToken);
            lock (_gate)
            {
                if (report?.Slot.State != SlotState.Waiting && Remove(batch.Id) is not null)
                    OnEnded(batch, report);
            }

            hasEnded |= report?.Slot.State != SlotState.Waiting;
        }

        return hasEnded;

        static bool IsLost(Batch batch, QueueView? view) =>
            !(view?.State.Last >= batch.Number) || (view!.Find(batch.Number)?.Id ?? batch.Id) != batch.Id;
    }

    /// <summary>Fails all calls that wait.</summary>
    public void Close()
    {
        lock (_gate)
        {
            _isClosed = true;
            var batched = _admitted.Concat(_sending).SelectMany(static batch => batch.Requests);
            foreach (var one in _queue.Concat(_retries.SelectMany(static group => group)).Concat(batched))
                one.TrySetException(new PbftConnectionException("The circle's host or guest has stopped.", one.IsSent));
        }
    }

    private static void Fail(Batch batch, Func<PbftException> failure) =>
        Array.ForEach(batch.Requests, one => one.TrySetException(failure()));

    private static PbftSessionLostException Forgotten() =>
        new(
            "The cluster does not know the call any more. It may have been recovered, or the circle has gone far ahead."
        );

    private Batch[] Take(QueueState state)
    {
        lock (_gate)
        {
            var seat = findSeat(state.Charter);
            _sending.RemoveAll(static batch => batch.Requests.All(static one => one.Task.IsCompleted));
            // The cluster would refuse it now, and its next view ends this wait.
            if (
                state.Next is not null
                || (seat is not null && state.ConductOf(seat.Name).Waiting >= CircleLimits.MaxWaitingPerKey)
            )
                return [];
            while (
                seat is not null && _admitted.Count + _sending.Count < MaxAdmitted && TakeRequests() is [_, ..] requests
            )
            {
                var id = Guid.NewGuid();
                Submission submission = new(
                    id,
                    state.Last,
                    seat.Own.SealCalls(id, Array.ConvertAll(requests, static one => one.Request))
                );
                Array.ForEach(requests, static one => one.IsSent = true);
                var signed = channel.Sign(seat.Keys, state.Charter, submission);
                _sending.Add(new(id, seat, requests, signed) { Id = submission.IdOf(signed.Key) });
            }

            return [.. _sending];
        }
    }

    private Pending[] TakeRequests()
    {
        while (_retries.First?.Value is { } group)
        {
            _retries.RemoveFirst();
            if (Array.FindAll(group, static one => !one.Task.IsCompleted) is [_, ..] wanted)
                return wanted;
        }

        List<Pending> taken = [];
        var (bytes, operations) = (0, 0);
        while (_queue.First?.Value is { } next && next.Number <= _sealable && taken.Count < _requestLimit)
        {
            (bytes, operations) = (bytes + next.Size, operations + next.Request.Operations.Length);
            if (taken.Count > 0 && (bytes > SharedBytes || operations > PrivateRequest.MaxOperations))
                break;
            taken.Add(next);
            _queue.RemoveFirst();
        }

        return [.. taken];
    }

    /// <param name="wasSent">True if an earlier attempt may have reached the cluster.</param>
    private void OnAnswered(Batch batch, Admission admission, bool wasSent)
    {
        _lastFailure = null;
        if (!_sending.Contains(batch))
            return; // the host has settled it already
        if (admission.Status == AdmissionStatus.Busy)
        {
            batch.IsSent = wasSent;
            return;
        }

        _sending.Remove(batch);
        batch.Number = admission.Number;
        if (admission.Status == AdmissionStatus.Admitted)
            _admitted.Add(batch);
        else if (wasSent && batch.IsBeyondMemoryOf(admission.View.State))
            Fail(batch, Forgotten);
        else
            Retry(batch.Requests);
    }

    private Batch? Remove(string id)
    {
        var batch = _sending.Concat(_admitted).FirstOrDefault(one => one.Id == id);
        _sending.Remove(batch!);
        _admitted.Remove(batch!);
        Sending.Wake();
        return batch;
    }

    private void OnEnded(Batch batch, Report? report)
    {
        if (report is not { Slot: var slot })
            Fail(batch, Forgotten);
        else if (slot.State == SlotState.Dropped)
            Retry(batch.Requests);
        else if (slot.State == SlotState.NotAgreed)
            Split(batch.Requests, slot);
        else if (batch.Seat.Own.OpenResults(batch.Nonce, report.Results) is { } results)
            Deliver(batch, slot.Number, results);
        else
            Fail(batch, () => new PbftResultDroppedException(new(slot.Number)));
    }

    private void Split(Pending[] requests, Slot failed)
    {
        if (requests is not [var only])
        {
            Retry(requests[(requests.Length / 2)..]);
            Retry(requests[..(requests.Length / 2)]);
        }
        else if (only.Request.Operations is [var first, _, ..])
        {
            only.Request = only.Request with { Operations = [first] };
            Retry(requests);
        }
        else
        {
            var reason = QueueStatus.DescribeDisagreement(failed, channel.View!.State);
            only.Answer([new(ExecutionStatus.NotAgreed, Encoding.UTF8.GetBytes(reason))], failed.Number);
        }
    }

    private void Deliver(Batch batch, long entry, OperationResult[] results)
    {
        if (results.Length != batch.Requests.Sum(static one => one.Request.Operations.Length))
        {
            Fail(batch, static () =>
                new PbftFaultyClusterException("The circle's parties have confirmed results that do not fit the calls.")
            );
            return;
        }

        // An entry ends when its outcome is large. Later submissions are then smaller, so that few calls are sent twice.
        var (at, begun) = (0, 0);
        for (; begun < batch.Requests.Length && results[at].Status != ExecutionStatus.NotExecuted; begun++)
        {
            var count = batch.Requests[begun].Request.Operations.Length;
            batch.Requests[begun].Answer(results[at..(at += count)], entry);
        }

        _requestLimit = begun < batch.Requests.Length ? Math.Max(1, begun) : Math.Min(MaxRequests, 2 * _requestLimit);
        foreach (var left in batch.Requests[begun..].Chunk(_requestLimit).Reverse())
            Retry(left);
    }

    /// <summary>Puts requests that certainly have not run before all others.</summary>
    private void Retry(Pending[] requests)
    {
        Array.ForEach(requests, static one => one.IsSent = false);
        _retries.AddFirst(requests);
    }

    private string DescribeDelay()
    {
        var view = channel.View;
        var silent = QueueStatus
            .Of(view)
            ?.Parties.Where(static one => one.IsSilent)
            .Select(static one => one.Name)
            .ToArray();
        return FindProblem()
            ?? _lastFailure?.Message
            ?? (
                view is null ? "The cluster has not answered, or no party has founded the circle yet."
                : findSeat(view.State.Charter) is null
                    ? $"The circle has the charter {view.State.Charter.Digest.ToHex()}, version {view.State.Charter.Version}. If yours is older, get that file from a party. Otherwise wait for the renewal."
                : silent is [_, ..]
                    ? $"It waits for the host of {string.Join(" and ", silent)}{(view.State.Next is null ? "" : ", in a renewal")}."
                : "No party is silent, so the circle is busy, or the cluster refuses its outcomes. 'pbft doctor' says more."
            );
    }

    private sealed class Pending : TaskCompletionSource<BundleAnswer>
    {
        private const int RequestBytes = 100;
        private const int OperationBytes = 3;

        private readonly int _operations;

        public Pending(string? traceParent, Bytes[] operations)
            : base(TaskCreationOptions.RunContinuationsAsynchronously)
        {
            var bytes = 0;
            Bytes[] fitting =
            [
                .. operations
                    .Take(PrivateRequest.MaxOperations)
                    .TakeWhile((one, index) => (bytes += one.Length + OperationBytes) <= MaxCallBytes || index == 0),
            ];
            (Request, _operations) = (new(traceParent, fitting), operations.Length);
            Size = RequestBytes + fitting.Sum(static one => one.Length + OperationBytes);
        }

        /// <summary>The first operations of the bundle. The others are answered as not executed.</summary>
        public PrivateRequest Request { get; set; }

        public int Size { get; }

        public long Number { get; set; }

        /// <summary>True while the request may run, or may have run.</summary>
        public bool IsSent { get; set; }

        public void Answer(OperationResult[] results, long entry)
        {
            var rest = Enumerable.Repeat(
                new OperationResult(ExecutionStatus.NotExecuted, default),
                _operations - results.Length
            );
            TrySetResult(AnswerOf(results.Concat(rest), entry, AnswerPath.Ordered));
        }
    }

    private sealed record Batch(Guid Nonce, Seat Seat, Pending[] Requests, Signed Signed)
    {
        public required string Id { get; init; }

        public long Number { get; set; }

        public bool IsSent { get; set; }

        /// <summary>True if the cluster could have admitted this submission, and have forgotten it.</summary>
        public bool IsBeyondMemoryOf(QueueState state) =>
            CircleFormats.Decode<Submission>(Signed.Body).After is var after
            && (after < state.First - 1 || after > state.Last);
    }
}
