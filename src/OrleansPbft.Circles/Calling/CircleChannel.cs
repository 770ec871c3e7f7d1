using System.Collections.Concurrent;
using static OrleansPbft.Circles.CircleFormats;

namespace OrleansPbft.Circles;

/// <summary>A participant's only way to the cluster: the methods of its <see cref="ICircle"/>, and the newest view. Thread-safe.</summary>
internal sealed class CircleChannel(IPbftClient cluster, string circle, string participant = "")
{
    /// <summary>Most votes end no long poll, so the view is read this often while entries wait.</summary>
    private static readonly TimeSpan RefreshInterval = TimeSpan.FromMilliseconds(250);

    private readonly IPbftClient _grains = cluster.For(GrainCall.Service);
    private readonly ConcurrentDictionary<long, Bytes> _calls = [];
    private readonly Lock _gate = new();
    private volatile QueueView? _view;
    private volatile Task _lastWrite = Task.CompletedTask;
    private TaskCompletionSource _news = new();
    private (Task Ended, long Signal)? _poll;

    /// <summary>Is raised when a view has arrived.</summary>
    public event Action? Changed;

    /// <summary>Null before the first answer, and if the cluster has no such circle.</summary>
    public QueueView? View => _view;

    /// <summary>The entry with which views begin; negative for the head.</summary>
    public long After { get; set; } = -1;

    /// <summary>A view brings the calls of the entries after this.</summary>
    public long CallsAfter { get; set; } = long.MaxValue;

    /// <summary>Completes with the next view or wake-up. A write that it starts at once replaces the read after a wake-up.</summary>
    public Task News => Volatile.Read(ref _news).Task;

    private long Signal => View?.State.SignalFor(participant) ?? 0;

    public Signed Sign<T>(CircleKeys keys, CharterHeader header, T message)
        where T : IStoredRecord<T> => Signed.Create(message, keys.Signing, header.Digest, cluster.Id);

    public Task FoundAsync(CharterHeader header, CancellationToken cancellationToken) =>
        new GrainClient(cluster).AskAsync(
            CallOf(nameof(ICircle.Found), header.Encode()),
            isReadOnly: false,
            cancellationToken
        );

    public Task<Admission> SubmitAsync(Signed submission, CancellationToken cancellationToken)
    {
        var encoded = submission.Encode();
        return WriteAsync<Admission>(CallOf(nameof(ICircle.Submit), encoded, After), ViewOf, cancellationToken);

        QueueView ViewOf(Admission admission)
        {
            if (admission.Status == AdmissionStatus.Admitted && CallsAfter != long.MaxValue)
                _calls[admission.Number] = encoded;
            return admission.View;
        }
    }

    public Task ConfirmAsync(Signed vote, Part? part, CancellationToken cancellationToken) =>
        ChangeAsync(CallOf(nameof(ICircle.Confirm), vote.Encode(), part?.Encode() ?? [], After), cancellationToken);

    public Task UploadAsync(Part part, CancellationToken cancellationToken) =>
        ChangeAsync(CallOf(nameof(ICircle.Upload), part.Encode(), After), cancellationToken);

    public Task ApplyAsync(CancellationToken cancellationToken) =>
        ChangeAsync(CallOf(nameof(ICircle.Apply), After), cancellationToken);

    public Task ApproveAsync(Signed header, CancellationToken cancellationToken) =>
        ChangeAsync(CallOf(nameof(ICircle.Approve), header.Encode(), After), cancellationToken);

    /// <summary>Reads a view that has all writes which were answered before; null if the cluster has no such circle.</summary>
    public async Task<QueueView?> ReadViewAsync(CancellationToken cancellationToken)
    {
        var before = _view;
        var answer = await ReadAsync(nameof(ICircle.ReadView), [After, CallsAfter], cancellationToken);
        var view = answer is [] ? null : Decode<QueueView>(answer);
        foreach (var (number, signed) in view?.Calls ?? [])
            _calls[number] = signed;
        Offer(view, readAfter: before);
        return view;
    }

    /// <summary>Gets the submission of a waiting entry; null if the entry waits no longer.</summary>
    public async Task<Signed?> ReadCallsAsync(Entry entry, CancellationToken cancellationToken)
    {
        if (!_calls.TryRemove(entry.Number, out var signed) || Digest.Of(signed.Span) != entry.Content)
            signed = await ReadAsync(nameof(ICircle.ReadCalls), [entry.Number], cancellationToken);
        return Digest.Of(signed.Span) == entry.Content ? Decode<Signed>(signed) : null;
    }

    /// <returns>Null if the cluster does not know the id.</returns>
    public async Task<Report?> ReadReportAsync(string id, CancellationToken cancellationToken) =>
        await ReadAsync(nameof(ICircle.ReadReport), [id], cancellationToken) is [_, ..] answer
            ? Decode<Report>(answer)
            : null;

    public async Task<LogPage> ReadLogAsync(long from, CancellationToken cancellationToken) =>
        Decode<LogPage>(await ReadAsync(nameof(ICircle.ReadLog), [from], cancellationToken));

    public async Task<RowPage> ReadRowsAsync(string after, CancellationToken cancellationToken) =>
        Decode<RowPage>(await ReadAsync(nameof(ICircle.ReadRows), [after], cancellationToken));

    /// <summary>Waits for a change of the queue, or for the refresh interval, and reads a view if there may be news. One caller at a time.</summary>
    public async Task WatchAsync(CancellationToken cancellationToken)
    {
        var known = Signal;
        var (ended, signal) = _poll ??= (
            _grains.WaitAsync(CallOf(nameof(ICircle.Wait), participant, known).Encode(), cancellationToken),
            known
        );
        await ended
            .WaitAsync(RefreshInterval, cancellationToken)
            .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        if (!ended.IsCompleted)
        {
            if (View is not { } view || view.State.Last > view.Head.Number)
                await ReadViewAsync(cancellationToken);
            _poll = Signal == signal ? _poll : null;
            return;
        }

        _poll = null;
        await ended;
        Interlocked.Exchange(ref _news, new()).SetResult();
        // The answer to a write that is under way brings a view.
        await _lastWrite
            .WaitAsync(RefreshInterval, cancellationToken)
            .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        if (Signal == signal)
            await ReadViewAsync(cancellationToken);
        if (Signal == signal)
            await Task.Delay(GrainClient.PollInterval, cancellationToken); // the replicas may refuse long polls
    }

    private static byte[] BytesOf(OperationResult result) =>
        result.Data.Span.SequenceEqual("There is no grain Circle."u8)
            ? throw new PbftOperationException(result.Status, "The silos lack the package OrleansPbft.Circles.Grains.")
            : ServiceJson.Decode<byte[]>(GrainClient.ValueOf(result).Span);

    private GrainCall CallOf(string method, params object[] arguments) =>
        new(
            "Circle",
            circle,
            method,
            Array.ConvertAll(arguments, static argument => new GrainArgument(null, ServiceJson.Encode(argument)))
        );

    private Task<T> WriteAsync<T>(GrainCall call, Func<T, QueueView> viewOf, CancellationToken cancellationToken)
        where T : IStoredRecord<T>
    {
        var write = SendAsync();
        _lastWrite = write;
        return write;

        async Task<T> SendAsync()
        {
            var answer = Decode<T>(BytesOf((await _grains.SubmitAsync([call.Encode()], cancellationToken)).Results[0]));
            Offer(viewOf(answer), readAfter: null);
            return answer;
        }
    }

    private Task<QueueView> ChangeAsync(GrainCall call, CancellationToken cancellationToken) =>
        WriteAsync<QueueView>(call, static view => view, cancellationToken);

    private async Task<byte[]> ReadAsync(string method, object[] arguments, CancellationToken cancellationToken)
    {
        Bytes first = CallOf(method, [.. arguments, 0]).Encode();
        var answer = BytesOf((await _grains.QueryAsync([first], cancellationToken)).Results[0]);
        if (answer.Length < CircleLimits.HalfBytes)
            return answer;
        var halves = await _grains.QueryAsync([first, CallOf(method, [.. arguments, 1]).Encode()], cancellationToken);
        return [.. BytesOf(halves.Results[0]), .. BytesOf(halves.Results[1])];
    }

    /// <param name="readAfter">The view that was known when this one was asked for. If it still is, a lower version means a recovery.</param>
    private void Offer(QueueView? view, QueueView? readAfter)
    {
        lock (_gate)
        {
            if (_view == (object?)readAfter || _view is null || view?.State.Version >= _view.State.Version)
                _view = view;
            foreach (var number in _calls.Keys.Where(number => number <= _view?.Head.Number))
                _calls.TryRemove(number, out _);
        }

        Interlocked.Exchange(ref _news, new()).SetResult();
        Changed?.Invoke();
    }
}
