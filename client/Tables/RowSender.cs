using System.Runtime.CompilerServices;

namespace OrleansPbft.ClientConsole.Tables;

/// <summary>How a run has left a row.</summary>
internal enum RowEnd
{
    Loaded,
    LoadedEarlier,

    /// <summary>The progress file counts the row as loaded, but its id is too old to ask the cluster.</summary>
    Unchecked,

    /// <summary>The row has failed, and has changed nothing.</summary>
    Rejected,

    /// <summary>The row was not sent, because of another row or file.</summary>
    Waiting,

    /// <summary>The row may have run.</summary>
    InDoubt,

    /// <summary>The run has not left the row yet, and sends it now.</summary>
    SendAgain,
}

/// <param name="Progress">What to record for the row.</param>
internal sealed record RowResult(RowEnd End, RowProgress Progress, string Reason = "")
{
    /// <summary>Why the whole run must end; null if it goes on.</summary>
    public Exception? Failure { get; init; }
}

/// <summary>Sends the calls of rows, and decides what each answer proves. Thread-safe.</summary>
/// <param name="load">The <see cref="LoadBinding.Id"/>.</param>
/// <param name="retention">For how many seconds after its first attempt an id may be repeated.</param>
internal sealed class RowSender(GrainClient grains, string load, long retention, TimeProvider time)
{
    /// <summary>A clock that has gone back further says nothing about the age of an id.</summary>
    private const int MaxClockStepSeconds = 5;

    /// <summary>True if the user has checked that the rows in doubt have not run.</summary>
    public bool ResendsInDoubt { get; init; }

    /// <summary>True once this run may have sent a row.</summary>
    public bool HasSent { get; private set; }

    /// <summary>The time for <see cref="RowProgress.SentAt"/>. A monotonic clock would stop while the machine sleeps.</summary>
    public long Now => time.GetUtcNow().ToUnixTimeSeconds();

    /// <summary>Asks the cluster about each row that has been sent, and whose id it must still know if the row has run there.</summary>
    public async IAsyncEnumerable<(long Row, RowProgress Progress, CallIdStatus Status)> AskAllAsync(
        LoadProgress progress,
        [EnumeratorCancellation] CancellationToken cancellationToken
    )
    {
        foreach (
            var rows in progress
                .ReadAll()
                .Where(one => one.Progress.State != RowState.Open && IsKept(one.Progress))
                .Chunk(TableLoader.MaxCalls)
        )
        {
            var statuses = await Task.WhenAll(rows.Select(one => AskAsync(one.Row, one.Progress, cancellationToken)));
            foreach (var (one, status) in rows.Zip(statuses))
                yield return (one.Row, one.Progress, status);
        }
    }

    /// <summary>Asks what has become of a row that an earlier run has sent.</summary>
    public async Task<RowResult> SettleAsync(TableRow row, RowProgress sent, CancellationToken cancellationToken)
    {
        try
        {
            return await AskAsync(row.Number, sent, cancellationToken) switch
            {
                CallIdStatus.Done => new(RowEnd.LoadedEarlier, sent with { State = RowState.Done }),
                CallIdStatus.Failed => new(RowEnd.SendAgain, new(RowState.Open, sent.Attempt + 1)),
                // That proves nothing. Only a repetition does, while the replicas would still know the id.
                _ when IsKept(sent) => new(RowEnd.SendAgain, sent),
                // The user's check covers only the attempt that the file lists, and none that was sent since.
                _ when ResendsInDoubt && row.InDoubtSince == sent.SentAt => new(
                    RowEnd.SendAgain,
                    sent with
                    {
                        State = RowState.Open,
                    }
                ),
                _ => Expired(row, sent),
            };
        }
        catch (Exception failure) when (failure is PbftException or OperationCanceledException)
        {
            return new(RowEnd.InDoubt, sent) { Failure = failure };
        }
    }

    /// <param name="sent">The row's record, which must be flushed.</param>
    /// <param name="isFirst">False if an earlier run may have sent this id.</param>
    public async Task<RowResult> SendAsync(
        TableRow row,
        RowProgress sent,
        bool isFirst,
        CancellationToken cancellationToken
    )
    {
        HasSent = true;
        var (call, mayHaveRun) = (row.Call with { Id = IdOf(row.Number, sent) }, !isFirst);
        RowProgress done = sent with { State = RowState.Done };
        try
        {
            // An earlier attempt may have failed in a copy of this cluster, and have run here.
            for (
                var earlier = done with { Attempt = 0 };
                earlier.Attempt < sent.Attempt;
                earlier = earlier with { Attempt = earlier.Attempt + 1 }
            )
            {
                if (await AskAsync(row.Number, earlier, cancellationToken) == CallIdStatus.Done)
                    return new(RowEnd.LoadedEarlier, earlier with { SentAt = 0 }); // its age is not known
            }

            return await CallRetry.RunAsync(call.Id, AttemptAsync, time, cancellationToken);
        }
        catch (PbftResultDroppedException)
        {
            return new(RowEnd.Loaded, done);
        }
        catch (PbftException failure) when (failure is { IsFinal: true, MayHaveExecuted: false })
        {
            return new(RowEnd.Rejected, new(RowState.Open, sent.Attempt + 1), failure.Message);
        }
        catch (Exception failure) when (failure is PbftException or OperationCanceledException)
        {
            var cause = failure is PbftOutcomeUnknownException { InnerException: { } last } ? last : failure;
            RowResult result = mayHaveRun
                ? new(
                    RowEnd.InDoubt,
                    sent,
                    $"In doubt: the call {call.Id} may have run. Load this row again soon, which settles it. {cause.Message}"
                )
                : new(RowEnd.Rejected, new(RowState.Open, sent.Attempt), cause.Message);
            // The replicas have answered these, so other rows may succeed.
            return
                cause
                    is PbftOperationException
                        or PbftMigrationPendingException
                        or PbftIndexNotReadyException
                        or PbftCallIdConflictException
                ? result
                : result with
                {
                    Failure = cause,
                };
        }

        async Task<RowResult> AttemptAsync()
        {
            if (!IsKept(sent))
                return mayHaveRun ? Expired(row, sent) : new(RowEnd.SendAgain, sent with { State = RowState.Open });
            var before = mayHaveRun;
            mayHaveRun = true;
            try
            {
                await grains.AskAsync(call, isReadOnly: false, cancellationToken);
                return new(RowEnd.Loaded, done);
            }
            catch (PbftException refused) when (!refused.MayHaveExecuted)
            {
                mayHaveRun = before;
                throw;
            }
        }
    }

    public bool IsKept(RowProgress sent) => Now - sent.SentAt is >= -MaxClockStepSeconds and var age && age < retention;

    private async Task<CallIdStatus> AskAsync(long row, RowProgress sent, CancellationToken cancellationToken)
    {
        var id = IdOf(row, sent);
        var outcome = await CallRetry.RunAsync(
            id,
            () => grains.ReadAsync<CallIdOutcome>(GrainCall.GetOutcome(id), cancellationToken),
            time,
            cancellationToken
        );
        return outcome.Status;
    }

    private string IdOf(long row, RowProgress progress) =>
        string.Create(CultureInfo.InvariantCulture, $"{load}/{row}/{progress.Attempt}");

    private RowResult Expired(TableRow row, RowProgress sent) =>
        new(
            RowEnd.InDoubt,
            sent,
            $"In doubt: the call {IdOf(row.Number, sent)} was sent at {DateTimeOffset.FromUnixTimeSeconds(sent.SentAt):u}, and its id may have expired. Read the grain or its history. If the row has run, delete it here. If not, load it with --resend-in-doubt."
        );
}
