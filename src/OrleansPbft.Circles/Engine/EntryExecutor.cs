namespace OrleansPbft.Circles;

/// <summary>Keeps a host's rows at the cluster's head, and runs the entries that wait beyond it. Not thread-safe, except for its status.</summary>
/// <param name="onSettled">Gets the results of each settled entry that this host has run.</param>
internal sealed class EntryExecutor(
    CircleChannel channel,
    Confirmer confirmer,
    CircleCopy copy,
    GrainClasses classes,
    string program,
    Action<Slot, OperationResult[]> onSettled
)
{
    /// <summary>How far a host runs ahead of the settled entries, in entries and in parts.</summary>
    private const int MaxAhead = 8,
        MaxPartsAhead = 64;

    private const int MaxHungThreads = 16;

    private readonly List<GrainThread> _abandoned = [];
    private volatile CircleStatus _status = new(HostState.Starting, null, 0, 0, null);
    private SettledRows? _rows;
    private Overlay? _overlay;
    private bool _isOpen;
    private bool _isVerified;
    private (Keyring Keyring, QueueView? View, bool IsDamaged)? _last;
    private (Charter Next, Keyring Keyring, string? Refusal)? _checked;

    public required TimeSpan CallLimit { get; init; }

    public IGrainServiceObserver? Observer { get; init; }

    public Func<TracedCall, IDisposable?>? OnCall { get; init; }

    public CircleStatus Status => _status;

    /// <summary>Why the host submits no calls now; null if it does.</summary>
    public string? Obstacle =>
        _status switch
        {
            { State: HostState.Running } => null,
            { Problem: { } problem } => problem,
            _ => "The host has not reached the cluster yet.",
        };

    /// <summary>True if the rows are the newest that were settled, and this program may read them.</summary>
    public bool IsCurrent { get; private set; }

    /// <summary>When scheduled work is due after the entries that were run, and this party's turn to poll; null if unknown.</summary>
    public (Instant Due, int Rank)? Due =>
        _overlay is { Seat: var seat } && _status.State == HostState.Running
            ? (_overlay.Clock.Next.Due, seat.Charter.Header.Parties.TakeWhile(party => party.Name != seat.Name).Count())
            : null;

    /// <summary>Acts on the newest view. Returns true if the rows, the outcomes or the state have changed.</summary>
    public async Task<bool> ExecuteAsync(Keyring keyring, bool needsFreshView, CancellationToken cancellationToken)
    {
        Open();
        var view = channel.View;
        var seen = copy.Marks.Number;
        if (
            needsFreshView
            || _last is null
            || (view is not null && (view.After > seen || view.After < seen - MaxAhead))
        )
            view = await channel.ReadViewAsync(cancellationToken);
        // Loading damaged rows again would only find the same, until the circle changes.
        if (
            _last is var (known, old, isDamaged)
            && ReferenceEquals(known, keyring)
            && (
                ReferenceEquals(old, view)
                || (isDamaged && old?.State.Version == view?.State.Version && !needsFreshView)
            )
        )
            return false;

        var before = (_status, confirmer.Tried, _rows?.Position);
        (IsCurrent, _last) = (false, null);
        try
        {
            if (!await TryExecuteAsync(keyring, view, cancellationToken))
                return true;
            _last = (keyring, view, false);
        }
        catch (Exception failure) when (failure is InvalidDataException or OperationRejectedException)
        {
            Stop(HostState.Stopped, failure.Message);
            _last = (keyring, view, true);
        }
        catch (DamagedStateException)
        {
            DropRows();
            return true;
        }

        return before._status != _status
            || before.Tried != confirmer.Tried
            || !ReferenceEquals(before.Position, _rows?.Position);
    }

    /// <summary>Answers a read while <see cref="IsCurrent"/>.</summary>
    /// <inheritdoc cref="Overlay.Query" path="/returns"/>
    public async Task<(OperationResult[]? Results, bool IsAwaited)> QueryAsync(Bytes[] operations)
    {
        try
        {
            return await RunAsync(_overlay!.Seat, overlay => overlay.Query(operations));
        }
        catch (Exception failure) when (failure is UnfinishedCallException or DamagedStateException)
        {
            (IsCurrent, _last) = (false, null);
            if (failure is DamagedStateException)
                DropRows();
            return (
                Array.ConvertAll(operations, _ => new OperationResult(
                    ExecutionStatus.NotFinished,
                    System.Text.Encoding.UTF8.GetBytes(failure.Message)
                )),
                false
            );
        }
    }

    public void Save()
    {
        if (_rows is { IsSaved: false, IsDamaged: false })
            _rows.Save();
    }

    /// <inheritdoc cref="CircleCopy.SetAside"/>
    public string? AcceptRollback()
    {
        var kept = SetAside();
        (copy.Marks, channel.After) = (Marks.None with { Circle = copy.Marks.Circle }, 0);
        return kept;
    }

    private string? SetAside()
    {
        Save();
        DropRows();
        return copy.SetAside();
    }

    /// <returns>False if it must be called again with another view.</returns>
    private async Task<bool> TryExecuteAsync(Keyring keyring, QueueView? view, CancellationToken cancellationToken)
    {
        var seen = copy.Marks;
        var isOfOlderCharter = view?.State.Charter.Version < seen.Version;
        if (
            isOfOlderCharter
            || (view?.Head.Number ?? 0) < seen.Number
            || (view?.Find(seen.Number)?.After ?? seen.Digest) != seen.Digest
            || (seen.IsRolledBack && view?.State.First > seen.Number) // the others have gone on
        )
        {
            copy.Marks = seen with { IsRolledBack = true };
            Stop(
                HostState.RolledBack,
                $"The circle was rolled back: the cluster lacks entry {seen.Number}, which this host has seen settled. It has {view?.Head.Number ?? 0} entries. If the members have recovered the cluster, accept the rollback. Until then, this host answers reads from its own copy."
                    + (
                        isOfOlderCharter
                            ? " The circle is back at an earlier charter, so its renewal must then be repeated."
                            : ""
                    )
            );
            var own = keyring.Seats.Find(one => one.Charter.Header.Digest == _rows?.Position!.Charter.Digest);
            if (own?.Charter.Program == program && _rows!.Position!.Head.Number == seen.Number)
                IsCurrent = await RunAsync(own, static _ => true);
            return true;
        }

        if (seen.IsRolledBack)
            copy.Marks = seen with { IsRolledBack = false };
        if (view is null)
        {
            if (keyring.Charters.Find(static one => one.Version == 1) is not { } first)
                return Stop(
                    HostState.Stopped,
                    "The cluster has no such circle. Check the cluster, or start with the circle's first charter."
                );
            await channel.FoundAsync(first.Header, cancellationToken);
            return false;
        }

        CommitTried(view, keyring);
        var (header, next) = (view.State.Charter, keyring.SuccessorOf(view.State.Charter));
        var (seat, nextSeat) = (keyring.SeatIn(header), keyring.SeatIn(next?.Header));
        if ((seat?.Cipher ?? nextSeat?.PreviousCipher) is not { } cipher)
            return Stop(
                HostState.Stopped,
                keyring.Charters.Exists(one => one.Header.Digest == header.Digest)
                    ? $"This party has left the circle, with version {header.Version} of the charter."
                    : $"This host lacks the circle's charter {header.Digest.ToHex()}, version {header.Version}. Get that file from a party."
            );
        if (!await TryLoadAsync(view, cipher, cancellationToken))
            return false;

        var refusal = Decide(keyring, header, seat, next, nextSeat);
        var canRun = seat is { Cipher: not null } && seat.Charter.Program == program;
        if (view.State.Next is { } renewing)
            Renew(view, refusal is null && renewing.Digest == next?.Header.Digest ? nextSeat : null, cancellationToken);
        else if (canRun)
            Report(HostState.Running, refusal);
        else if (next is not null && refusal is null)
            Report(HostState.Renewing, $"The charter {next.Fingerprint} waits for the approval of the other parties.");
        else if (next?.Program == program)
            Report(HostState.Stopped, refusal);
        else
            Report(HostState.WrongBuild, refusal ?? seat!.Charter.DescribeOtherProgram(program));

        if (canRun && view.State.Next is null && !await TryRunAsync(view, seat!, cancellationToken))
            return false;
        IsCurrent = canRun && view.State.Next is null;
        return true;
    }

    /// <summary>Commits the outcomes of this host that have settled, and drops those that never will.</summary>
    private void CommitTried(QueueView view, Keyring keyring)
    {
        while (
            confirmer.Tried is [var tried, ..] && view.Find(tried.Slot.Number) is { State: not SlotState.Waiting } slot
        )
        {
            if (slot.After != tried.After.Head.Digest)
            {
                if (slot is { State: SlotState.NotAgreed, Entry.IsRenewal: true })
                    _checked = (
                        tried.Voter.Charter,
                        keyring,
                        $"The renewal has failed. {QueueStatus.DescribeDisagreement(slot, view.State)}"
                    );
                break;
            }

            _rows!.Commit(tried.Changes, tried.After);
            confirmer.Tried = confirmer.Tried.RemoveAt(0);
            OnMoved();
            onSettled(slot, tried.Results);
            if (slot.Entry.IsRenewal)
            {
                DropTried();
                Renewal.ClearScratch(copy);
                Save();
            }
        }

        // After a recovery, another entry may wait under the same number.
        if (
            confirmer.Tried.Exists(tried =>
                view.Find(tried.Slot.Number) is not { State: SlotState.Waiting } slot || slot.Entry != tried.Slot.Entry
            )
        )
            DropTried();
    }

    private async Task<bool> TryLoadAsync(QueueView view, CircleCipher cipher, CancellationToken cancellationToken)
    {
        var (state, loader) = (
            view.State,
            new RowLoader(channel, cipher, view.State.Charter, copy.Marks.Written, cancellationToken)
        );
        var isOfCharter = _rows?.Position!.Charter.Digest == state.Charter.Digest;
        if (isOfCharter && !_isVerified && !(_isVerified = _rows!.Verify(cipher)))
            throw new DamagedStateException();
        if (isOfCharter && _rows!.Position!.Head.Number == view.Head.Number)
            return true;

        DropTried();
        var isAncestor = copy.Marks.Number == 0 || copy.Marks.Number >= state.First;
        if (isOfCharter && _rows!.Position!.Head.LogEnd >= state.LogStart && isAncestor)
        {
            var hasCaughtUp = await loader.TryCatchUpAsync(_rows, view.Head);
            OnMoved();
            return hasCaughtUp;
        }

        // The cluster has forgotten the entry that this host saw last, so nothing proves that the circle went on from it.
        if (_rows is not null && !isAncestor)
            SetAside();
        var restored = SettledRows.CreateBeside(copy, _rows);
        if (view.Head.Number > 0)
            Report(0);
        if (!await loader.TryRestoreAsync(restored, Report))
            return false;
        restored.Save(replacesOthers: true);
        (_rows, _isVerified) = (restored, true);
        OnMoved();
        return false; // the rows may be ahead of the view

        void Report(long rows) =>
            _status = _status with
            {
                State = HostState.Restoring,
                Problem = $"The host restores its rows from the cluster, and has {rows:N0}.",
                Rows = rows,
            };
    }

    /// <summary>Decides which charter this party approves. Returns why it does not approve the next; null if it does, or has none.</summary>
    private string? Decide(Keyring keyring, CharterHeader current, Seat? seat, Charter? next, Seat? nextSeat)
    {
        if (next is not null && (_checked?.Next != next || !ReferenceEquals(_checked.Value.Keyring, keyring)))
        {
            var problem =
                nextSeat?.Cipher is null ? null // a party that leaves runs no new code
                : next.Program != program ? next.DescribeOtherProgram(program)
                : seat?.Charter.Program == program ? null
                : Renewal.Check(_rows!, classes, next);
            _checked = (next, keyring, problem);
        }

        var refusal = next is null ? null : _checked!.Value.Refusal;
        var wanted = refusal is null ? next?.Header ?? current : current;
        if (
            confirmer.Wish is not var (known, approved, keys)
            || (known.Digest, approved.Digest, keys) != (current.Digest, wanted.Digest, keyring.Keys)
        )
            confirmer.Wish = new(current, wanted, keyring.Keys);
        return refusal;
    }

    private void Renew(QueueView view, Seat? next, CancellationToken cancellationToken)
    {
        Report(
            HostState.Renewing,
            $"The new parties write the rows under the charter {view.State.Next!.Digest.ToHex()}."
        );
        if (next?.Cipher is null || confirmer.Tried is not [] || view.Find(view.Head.Number + 1) is not { } slot)
            return;
        DropTried();
        confirmer.Tried = [Renewal.Rewrite(_rows!, copy, slot, next, cancellationToken)];
    }

    /// <summary>Runs the next waiting entries, each on the outcomes before it.</summary>
    private async Task<bool> TryRunAsync(QueueView view, Seat seat, CancellationToken cancellationToken)
    {
        if (_overlay?.Seat != seat)
            await RunAsync(seat, static _ => true); // finds the work that is due
        var before = confirmer.Tried is [.., var last] ? last.After : _rows!.Position!;
        while (
            confirmer.Tried.Count < MaxAhead
            && confirmer.Tried.Sum(static tried => tried.Outcome.Count) < MaxPartsAhead
            && view.Find(before.Head.Number + 1) is { } slot
        )
        {
            if (await channel.ReadCallsAsync(slot.Entry, cancellationToken) is not { } signed)
                return false;
            channel.CallsAfter = slot.Number;
            var tried = await TryEntryAsync(slot, signed, seat, before);
            confirmer.Tried = confirmer.Tried.Add(tried);
            before = tried.After;
        }

        return true;
    }

    private async Task<TriedEntry> TryEntryAsync(Slot slot, Signed signed, Seat seat, Position before)
    {
        HashSet<int> unfinished =
        [
            .. from crash in copy.Marks.Crashes where crash.Content == slot.Entry.Content select crash.Call,
        ];
        while (true)
        {
            try
            {
                return await RunAsync(seat, overlay => overlay.Run(slot, signed, before, unfinished));
            }
            catch (UnfinishedCallException failure)
            {
                copy.MarkRunning(null);
                Observer?.OnFailed($"Call {failure.Position} of entry {slot.Number}", failure);
                unfinished = [.. unfinished, failure.Position];
            }
        }
    }

    private async Task<T> RunAsync<T>(Seat seat, Func<Overlay, T> job)
    {
        if (_overlay?.Seat != seat)
            DropOverlay();
        var (overlay, unsettled) = (
            _overlay ??= new(_rows!, seat, classes, copy, CallLimit) { Observer = Observer, OnCall = OnCall },
            confirmer.Tried
        );
        try
        {
            var result = await overlay.Thread.RunAsync(() =>
            {
                overlay.Rebase(unsettled);
                return job(overlay);
            });
            return _rows!.IsDamaged ? throw new DamagedStateException() : result;
        }
        catch (UnfinishedCallException)
        {
            DropOverlay();
            _abandoned.RemoveAll(static thread => !thread.IsHung);
            _abandoned.Add(overlay.Thread);
            if (_abandoned.Count > MaxHungThreads)
                throw new InvalidOperationException(
                    $"More than {MaxHungThreads} private calls hang, and only a restart can stop them."
                );
            if (_rows!.IsDamaged)
                throw new DamagedStateException();
            throw;
        }
    }

    private void Open()
    {
        if (_isOpen)
            return;
        try
        {
            _rows = SettledRows.Open(copy);
        }
        catch (DamagedStateException)
        {
            _rows = null; // the cluster has them
        }

        _isOpen = true;
        if (_rows is not null)
            OnMoved();
    }

    private void OnMoved()
    {
        var (header, head, summary) = _rows!.Position!;
        if (head.Number > copy.Marks.Number)
            copy.Marks = copy.Marks with
            {
                Number = head.Number,
                Digest = head.Digest,
                Version = header.Version,
                Written = summary.Number,
            };
        channel.After = copy.Marks.Number;
        _status = _status with { Settled = head.Number, Rows = _rows.Buffer.Count };
    }

    private void Report(HostState state, string? problem) =>
        _status = _status with { State = state, Problem = problem };

    private bool Stop(HostState state, string problem)
    {
        DropTried();
        confirmer.Wish = null;
        Report(state, problem);
        return true;
    }

    private void DropRows()
    {
        DropTried();
        (_rows, _last, IsCurrent) = (null, null, false);
        _status = new(HostState.Starting, null, 0, 0, null);
    }

    private void DropTried()
    {
        (confirmer.Tried, channel.CallsAfter) = ([], 0);
        DropOverlay();
    }

    private void DropOverlay()
    {
        _overlay?.Close();
        _overlay = null;
    }
}
