namespace OrleansPbft.Server;

/// <summary>Logs an operator's concurrent requests in one entry, as a group commit would. Thread-safe.</summary>
internal sealed class RequestLogBatcher(TimeProvider time, ILogger log)
{
    /// <summary>What a request adds to an entry beside its own text.</summary>
    public const int CharsPerRequest = 2;

    /// <summary>A URL has no space, so no request can pass for two.</summary>
    private const string Separator = ", ";

    private static readonly TimeSpan Gathering = TimeSpan.FromMilliseconds(1);

    private readonly Dictionary<(string Name, string Origin), Entry> _open = []; // its own lock

    /// <summary>Completes when the request is in the log.</summary>
    /// <param name="onOpened">Called if the request begins a new entry.</param>
    public Task AddAsync(string name, string origin, string request, Action onOpened)
    {
        lock (_open)
        {
            if (!_open.TryGetValue((name, origin), out var entry))
            {
                onOpened();
                _open[(name, origin)] = entry = new([], WriteAsync(name, origin));
            }

            entry.Requests.Add(request);
            return entry.Written;
        }
    }

    private async Task WriteAsync(string name, string origin)
    {
        await Task.Delay(Gathering, time).ConfigureAwait(ConfigureAwaitOptions.ForceYielding);
        Entry? entry;
        lock (_open)
            _open.Remove((name, origin), out entry);
        var requests = string.Join(Separator, entry!.Requests);
        log.OperatorRequestedSeveral(name, origin, requests);
    }

    private sealed record Entry(List<string> Requests, Task Written);
}
