using System.Runtime.ExceptionServices;

namespace OrleansPbft;

/// <summary>A <see cref="ReplicatedObserverManager{TIdentity, TObserver}"/> in which each observer is its own identity.</summary>
/// <typeparam name="TObserver">The interface of an observer, or of a replicated grain.</typeparam>
public sealed class ReplicatedObserverManager<TObserver> : ReplicatedObserverManager<TObserver, TObserver>
    where TObserver : notnull
{
    /// <inheritdoc/>
    public ReplicatedObserverManager(TimeSpan expiration, ILogger? log = null)
        : base(expiration, log) { }
}

/// <summary>
/// Keeps observers until their subscriptions expire. It replaces Orleans' <c>ObserverManager</c> in a replicated grain:
/// it is stored with the field or state that holds it, and measures the time that the replicas agree on.
/// </summary>
/// <remarks>
/// Unlike in Orleans, a notification that throws removes no observer, and the exception propagates to the grain. A
/// grain never waits for a client, so an exception does not mean that the client is gone.
/// </remarks>
/// <typeparam name="TIdentity">The key of a subscription, such as a user's name.</typeparam>
/// <typeparam name="TObserver">The interface of an observer, or of a replicated grain.</typeparam>
public class ReplicatedObserverManager<TIdentity, TObserver> : IEnumerable<TObserver>
    where TIdentity : notnull
{
    // The names of the fields are part of the stored format. This assembly is not woven, so the methods charge the
    // grain call for their work themselves.
    private readonly Dictionary<TIdentity, ObserverSubscription> _subscriptions = [];

    /// <summary>Creates a manager without observers.</summary>
    /// <param name="expiration">How long a subscription lasts unless it is renewed.</param>
    /// <param name="log">Not used, because a logger cannot be stored. It lets code for Orleans compile unchanged.</param>
    public ReplicatedObserverManager(TimeSpan expiration, ILogger? log = null) => ExpirationDuration = expiration;

    /// <summary>
    /// How long a subscription lasts unless it is renewed. The value is stored, so new code must assign this property
    /// to change it for an existing grain.
    /// </summary>
    public TimeSpan ExpirationDuration { get; set; }

    /// <summary>The number of subscriptions, including those that have expired but are not yet removed.</summary>
    public int Count => _subscriptions.Count;

    /// <summary>A copy of the observers that <see cref="Count"/> counts, by their identities.</summary>
    public IReadOnlyDictionary<TIdentity, TObserver> Observers
    {
        get
        {
            Costs.Insert(Count, EntryBytes);
            return _subscriptions.ToDictionary(
                static entry => Charged(entry.Key),
                static entry => entry.Value.Observer
            );
        }
    }

    private static long EntryBytes => Allocations.ElementBytes<KeyValuePair<TIdentity, ObserverSubscription>>();

    /// <summary>Adds a subscription, or renews the subscription with this identity and replaces its observer.</summary>
    /// <exception cref="ArgumentNullException">The identity or the observer is null.</exception>
    public void Subscribe(TIdentity id, TObserver observer)
    {
        ArgumentNullException.ThrowIfNull(observer);
        Costs.Insert(EntryBytes);
        _subscriptions[Charged(id)] = new(observer, GrainEnvironment.UtcNow());
    }

    /// <summary>Removes the subscription with this identity, if there is one.</summary>
    public void Unsubscribe(TIdentity id) => _subscriptions.Remove(Charged(id));

    /// <summary>Removes all subscriptions.</summary>
    public void Clear()
    {
        Costs.Scan(Count);
        _subscriptions.Clear();
    }

    /// <summary>Removes the subscriptions that were last renewed more than <see cref="ExpirationDuration"/> ago.</summary>
    public void ClearExpired()
    {
        GrainMeter.Charge(Count);
        var now = GrainEnvironment.UtcNow();
        foreach (var (id, subscription) in _subscriptions)
        {
            if (now - subscription.Renewed > ExpirationDuration)
                Unsubscribe(id);
        }
    }

    /// <summary>Removes the expired subscriptions, and calls the other observers.</summary>
    /// <param name="notification">Calls one observer.</param>
    /// <param name="predicate">Chooses the observers to call; null for all.</param>
    /// <exception cref="OperationRejectedException">The call of a client's observer exceeds 16 KiB.</exception>
    public void Notify(Action<TObserver> notification, Func<TObserver, bool>? predicate = null)
    {
        ClearExpired();
        foreach (var observer in this)
        {
            if (predicate?.Invoke(observer) != false)
                notification(observer);
        }
    }

    /// <inheritdoc cref="Notify(Action{TObserver}, Func{TObserver, bool})"/>
    /// <returns>A task that ends when all notifications have ended.</returns>
    public Task Notify(Func<TObserver, Task> notification, Func<TObserver, bool>? predicate = null)
    {
        // Grains often discard the task, which would hide a refused notification. So failures are thrown at once.
        List<Task> calls = [];
        Notify(observer => calls.Add(notification(observer)), predicate);
        foreach (var call in calls)
            ICallTasks.Current?.Complete(call);
        var all = Task.WhenAll(calls);
        if (all.Exception?.InnerException is { } failure)
            ExceptionDispatchInfo.Throw(failure);
        return all;
    }

    /// <summary>Enumerates a copy of the observers, so subscriptions may change meanwhile.</summary>
    public IEnumerator<TObserver> GetEnumerator()
    {
        Costs.Append(Count, EntryBytes);
        return _subscriptions.Values.Select(static subscription => subscription.Observer).ToList().GetEnumerator();
    }

    IEnumerator IEnumerable.GetEnumerator() => GetEnumerator();

    private static TIdentity Charged(TIdentity id)
    {
        Costs.Scan(id is string text ? text.Length : 0);
        return id;
    }

    private readonly record struct ObserverSubscription(TObserver Observer, DateTime Renewed);
}
