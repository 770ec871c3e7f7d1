using System.Collections.Immutable;

namespace OrleansPbft.ClientConsole.Demos;

/// <summary>Polls the status of the replicas, and records every change of a replica's state or view.</summary>
internal sealed class ViewWatch : IAsyncDisposable
{
    private static readonly TimeSpan Interval = TimeSpan.FromMilliseconds(50);

    private readonly CancellationTokenSource _stop = new();
    private readonly Task _watching;

    public ViewWatch(Uri endpoint, StatusDocument from, TimeProvider time) =>
        _watching = WatchAsync(endpoint, from, time);

    /// <summary>A change of one replica's state or view.</summary>
    public sealed record Change(TimeSpan At, int Replica, string State, long View, bool IsSilent);

    /// <summary>The changes so far, oldest first.</summary>
    public ImmutableArray<Change> Changes { get; private set; } = [];

    /// <summary>Describes each change in a line.</summary>
    public static IEnumerable<string> Describe(IReadOnlyCollection<Change> changes) =>
        changes.Count == 0
            ? ["no change was seen"]
            : changes.Select(static change =>
                $"{Wording.Of(change.At), 9}   replica {change.Replica}   {(change.IsSilent ? "silent" : ""), -6}   "
                + (
                    change.State == "ViewChanging"
                        ? $"left its view and changes to view {change.View}"
                        : $"is {change.State} in view {change.View}"
                )
            );

    public static object ToJson(IEnumerable<Change> changes) =>
        new
        {
            kind = "views",
            changes = changes.Select(static change => new
            {
                milliseconds = Wording.Milliseconds(change.At),
                change.Replica,
                change.State,
                change.View,
            }),
        };

    public async ValueTask DisposeAsync()
    {
        await _stop.CancelAsync();
        await _watching;
        _stop.Dispose();
    }

    private async Task WatchAsync(Uri endpoint, StatusDocument last, TimeProvider time)
    {
        var began = time.GetTimestamp();
        while (!_stop.IsCancellationRequested)
        {
            try
            {
                var now = await StatusDocument.FetchAsync(endpoint, _stop.Token);
                foreach (var (before, after) in last.Replicas.Zip(now.Replicas))
                {
                    if (before.State == after.State && before.View == after.View)
                        continue;
                    Changes = Changes.Add(
                        new(time.GetElapsedTime(began), after.Id, after.State, after.View, after.Fault is not null)
                    );
                }

                last = now;
                await Task.Delay(Interval, time, _stop.Token);
            }
            catch (Exception ended) when (ended is OperationCanceledException or PbftException)
            {
                return; // the watch was disposed, or the silo is gone, which the client's request reports
            }
        }
    }
}
