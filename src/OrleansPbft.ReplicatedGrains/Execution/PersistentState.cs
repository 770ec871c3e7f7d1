using Orleans.Transactions.Abstractions;

namespace OrleansPbft.ReplicatedGrains;

/// <summary>One state of a grain. It is loaded on first use, and stored after the call if it has changed.</summary>
/// <remarks>
/// A grain that exists also stores the default of a state that it has never written. Otherwise a later version could
/// replace a value that a call has read, or has assigned although it was equal.
/// </remarks>
internal class PersistentState<TState>(GrainActivation activation, GrainFacet facet)
    : IPersistentState<TState>,
        IGrainStorage
{
    private TrackedValue? _loaded;

    public TState State
    {
        get => (TState)Tracked.Value!;
        set =>
            Tracked.Value =
                value is null && facet.IsNeverNull && Tracked.Value is not null
                    ? throw new OperationRejectedException(
                        $"The state '{facet.Name}' of {activation.Path} cannot be null. To delete it, call ClearStateAsync."
                    )
                    : value;
    }

    /// <summary>Always null, because calls are serialized and no write can conflict.</summary>
    public string? Etag => null;

    public bool RecordExists => activation.RequireLoaded().Record.Find(facet.Name) is not null;

    public IEnumerable<TrackedValue> Loaded => _loaded is null ? [] : [_loaded];

    // Once the grain call has ended, this goes to Load, which throws. So code that was left running cannot reach the
    // state.
    private TrackedValue Tracked => _loaded is not null && activation.IsOpen ? _loaded : _loaded = Load();

    public Task ReadStateAsync()
    {
        _loaded = null;
        return Task.CompletedTask;
    }

    public Task WriteStateAsync()
    {
        activation.RequireWriter("write a state");
        activation.Record.SetState(facet.Name, Tracked.Write(new()));
        return Task.CompletedTask;
    }

    public Task ClearStateAsync()
    {
        activation.RequireWriter("clear a state");
        Delete();
        return Task.CompletedTask;
    }

    public void Flush(ObjectOwners owners)
    {
        if (_loaded?.WriteIfChanged(owners) is { } bytes)
            activation.Record.SetState(facet.Name, bytes);
        else if (_loaded is not null && !RecordExists)
            activation.Record.SetState(facet.Name, _loaded.Clean, GrainRecord.Used);
    }

    public void Delete()
    {
        _loaded = null;
        activation.HasCleared = true;
        activation.Record.RemoveState(facet.Name);
    }

    private TrackedValue Load()
    {
        var value = new TrackedValue(activation.RequireLoaded(), facet.Codec, facet.Name);
        return activation.Record.Find(facet.Name) is { } bytes
            ? value.Load(bytes)
            : value.LoadDefault(() => activation.ReadDefault(facet));
    }
}

/// <summary>
/// Implements Orleans' transactional state as an ordinary state, because every replicated call is already a
/// transaction.
/// </summary>
internal sealed class TransactionalState<TState>(GrainActivation activation, GrainFacet facet)
    : PersistentState<TState>(activation, facet),
        ITransactionalState<TState>
    where TState : class, new()
{
    public Task<TResult> PerformRead<TResult>(Func<TState, TResult> readFunction) =>
        Task.FromResult(readFunction(State));

    public Task<TResult> PerformUpdate<TResult>(Func<TState, TResult> updateFunction) =>
        Task.FromResult(updateFunction(State));
}
