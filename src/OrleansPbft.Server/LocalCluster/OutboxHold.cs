namespace OrleansPbft.Server;

/// <summary>
/// Keeps the silo of a restored local cluster from running outbox requests, also after a restart, until its operator
/// releases them. New requests wait too, because overdue reminders can repeat a payment with a new id. Thread-safe.
/// </summary>
internal sealed class OutboxHold
{
    private readonly TaskCompletionSource _released = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private readonly DirectoryStorage _directory;
    private readonly bool _isRehearsal;

    public OutboxHold(CurrentEpoch epochs, IOptions<PbftOptions> options)
    {
        var origin = epochs.Cluster.Origin;
        (_directory, _isRehearsal) = (new(options.Value.JournalDirectory), origin?.Rehearsal is not null);
        if (origin is null || !(_isRehearsal || _directory.List().Contains(LocalOrigin.OutboxHeldFile)))
            _released.SetResult();
    }

    public Task Released => _released.Task;

    /// <summary>Why no request runs, for the operator; null if the outbox is not held.</summary>
    public string? Reason =>
        Released.IsCompleted ? null
        : _isRehearsal ? "This cluster is a rehearsal, which never sends a request of the outbox."
        : LocalOrigin.OutboxAdvice;

    /// <summary>Durably ends the hold. Returns false if there is none.</summary>
    /// <exception cref="BadHttpRequestException">The cluster is a rehearsal.</exception>
    public bool Release()
    {
        if (_isRehearsal)
            throw new BadHttpRequestException(Reason!);
        if (Released.IsCompleted)
            return false;
        _directory.Delete(LocalOrigin.OutboxHeldFile);
        _directory.FlushDirectory();
        return _released.TrySetResult();
    }
}
