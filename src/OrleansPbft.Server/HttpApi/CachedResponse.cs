namespace OrleansPbft.Server;

/// <summary>
/// Caches the body of an HTTP response for a short time, so that it is computed once for all callers. While the content
/// does not change, the same array is returned, so callers can detect a change by comparing references.
/// </summary>
internal sealed class CachedResponse(TimeSpan lifetime, TimeProvider time, Func<Task<byte[]>> load) : IDisposable
{
    private readonly SemaphoreSlim _lock = new(1, 1);
    private byte[]? _answer; // guarded by the semaphore, as is _loadedAt
    private long _loadedAt;

    public async Task<byte[]> ReadAsync()
    {
        await _lock.WaitAsync();
        try
        {
            var now = time.GetTimestamp();
            if (_answer is not null && time.GetElapsedTime(_loadedAt, now) < lifetime)
                return _answer;
            var answer = await load();
            _loadedAt = now;
            if (_answer is null || !answer.AsSpan().SequenceEqual(_answer))
                _answer = answer;
            return _answer;
        }
        finally
        {
            _lock.Release();
        }
    }

    public void Dispose() => _lock.Dispose();
}
