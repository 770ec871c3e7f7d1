namespace OrleansPbft.Silo.Api;

/// <summary>
/// Keeps an answer for a short time, so that many listeners cost no more than one. While the content does not change,
/// it returns the same array.
/// </summary>
/// <param name="lifetime">How long to keep an answer.</param>
/// <param name="time">The clock.</param>
/// <param name="ask">Makes a new answer.</param>
internal sealed class SharedAnswer(TimeSpan lifetime, TimeProvider time, Func<Task<byte[]>> ask) : IDisposable
{
    private readonly SemaphoreSlim _asking = new(1, 1);
    private byte[]? _answer; // guarded by the semaphore, as is _askedAt
    private long _askedAt;

    public async Task<byte[]> ReadAsync()
    {
        await _asking.WaitAsync();
        try
        {
            var now = time.GetTimestamp();
            if (_answer is not null && time.GetElapsedTime(_askedAt, now) < lifetime)
                return _answer;
            var answer = await ask();
            _askedAt = now;
            if (_answer is null || !answer.AsSpan().SequenceEqual(_answer))
                _answer = answer;
            return _answer;
        }
        finally
        {
            _asking.Release();
        }
    }

    public void Dispose() => _asking.Dispose();
}
