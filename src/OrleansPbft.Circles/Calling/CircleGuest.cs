namespace OrleansPbft;

/// <summary>Lets a guest of a circle, such as a regulator, call the private methods of its roles. It learns only their results.</summary>
/// <remarks>A guest runs no grain. Each of its calls, also a read, waits until the parties have confirmed it.</remarks>
/// <example>
/// <code>
/// await using var guest = CircleGuest.Connect(cluster, Charter.Load("charter.json"), CircleKeys.Load("circle.pem"));
/// var total = await guest.Client.GetGrain&lt;IAgreement&gt;("2027").Total();
/// </code>
/// </example>
public sealed class CircleGuest : IAsyncDisposable, ICircleEndpoint
{
    private readonly WorkerLoop _watching = new();
    private readonly CancellationTokenSource _ending = new();
    private volatile Seat _seat;
    private Task _running = Task.CompletedTask;

    internal CircleGuest(IPbftClient cluster, Charter charter, CircleKeys keys, TimeProvider? time = null)
    {
        ArgumentNullException.ThrowIfNull(cluster);
        ArgumentNullException.ThrowIfNull(charter);
        ArgumentNullException.ThrowIfNull(keys);
        _seat = Seat.Of(charter, keys);
        Channel = new(cluster, charter.Circle, _seat.Name);
        time ??= TimeProvider.System;
        Caller = new(Channel, header => header.Digest == _seat.Charter.Header.Digest ? _seat : null, time)
        {
            ReadsBeforeSealing = true,
        };
        Caller.Admitted += _watching.Wake;
        Channel.Changed += Caller.Sending.Wake;
        Client = new CircleClient(this, _seat.Name, time);
    }

    /// <summary>The client for private grains.</summary>
    public IPbftClient Client { get; }

    internal CircleChannel Channel { get; }

    internal CircleCaller Caller { get; }

    internal TimeSpan Timeout { get; init; } = TimeSpan.FromSeconds(10);

    /// <summary>Starts a guest. Nothing is sent until its first call.</summary>
    /// <param name="cluster">Carries the sealed calls. It stays the caller's to dispose of, like the keys.</param>
    /// <exception cref="ArgumentException">The charter does not have these keys.</exception>
    /// <exception cref="InvalidDataException">The charter has a wrong secret for these keys.</exception>
    public static CircleGuest Connect(IPbftClient cluster, Charter charter, CircleKeys keys)
    {
        var guest = new CircleGuest(cluster, charter, keys);
        guest._running = guest.RunAsync(guest._ending.Token);
        return guest;
    }

    /// <summary>Stops the guest. Calls that still wait fail with an unknown outcome.</summary>
    public async ValueTask DisposeAsync()
    {
        await _ending.CancelAsync().ConfigureAwait(false);
        Caller.Close();
        try
        {
            await _running.ConfigureAwait(false);
        }
        catch (OperationCanceledException)
        {
            // That is how the loops end.
        }
    }

    Task<BundleAnswer> ICircleEndpoint.SubmitAsync(Bytes[] operations, CancellationToken cancellationToken)
    {
        var answer = Caller.SubmitAsync(operations, Timeout, cancellationToken);
        _watching.Wake();
        return answer;
    }

    Task<BundleAnswer> ICircleEndpoint.QueryAsync(Bytes[] operations, CancellationToken cancellationToken) =>
        ((ICircleEndpoint)this).SubmitAsync(operations, cancellationToken);

    Task ICircleEndpoint.WaitAsync(Bytes operation, CancellationToken cancellationToken) =>
        Task.Delay(GrainClient.PollInterval, cancellationToken);

    /// <summary>Replaces the charter, and the keys if there are new ones. Calls wait until it is in force.</summary>
    internal void Accept(Charter next, CircleKeys? keys = null)
    {
        _seat = Seat.Of(next, keys ?? _seat.Keys);
        Caller.Sending.Wake();
    }

    /// <summary>Does one round of what <see cref="RunAsync"/> does, without waiting. Returns true if anything has happened.</summary>
    internal async Task<bool> StepAsync(CancellationToken cancellationToken = default)
    {
        if (!Caller.IsWaiting)
            return false;
        var view = await Channel.ReadViewAsync(cancellationToken);
        return await Caller.CollectAsync(view?.Head.Number ?? 0, cancellationToken)
            | await Caller.SendAsync(cancellationToken);
    }

    internal Task RunAsync(CancellationToken cancellationToken) =>
        WorkerLoop.RunAllAsync(
            [(Caller.Sending, Caller.SendAsync), (_watching, WatchAsync)],
            onRetrying: null,
            cancellationToken
        );

    private async Task<bool> WatchAsync(CancellationToken cancellationToken)
    {
        if (await Caller.CollectAsync(Channel.View?.Head.Number ?? 0, cancellationToken))
            return true;
        if (!Caller.IsWaiting)
            return false;
        await Channel.WatchAsync(cancellationToken);
        return true;
    }
}
