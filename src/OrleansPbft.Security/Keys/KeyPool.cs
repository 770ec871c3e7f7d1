namespace OrleansPbft.Security;

/// <summary>Keeps a few imported copies of one key. Each copy serves one thread at a time, because .NET does
/// not promise that its key objects are thread-safe.</summary>
/// <remarks>It works without locks. When all copies are in use, one more is imported, and disposed afterwards.</remarks>
internal sealed class KeyPool<TKey>(Func<TKey> import, int kept) : IDisposable
    where TKey : class, IDisposable
{
    private readonly TKey?[] _idle = new TKey?[kept];
    private volatile bool _disposed;

    /// <summary>Takes a copy that no other thread uses.</summary>
    public TKey Take()
    {
        for (var i = 0; i < _idle.Length; i++)
        {
            if (_idle[i] is not null && Interlocked.Exchange(ref _idle[i], null) is { } key)
                return key;
        }

        return import();
    }

    public void Return(TKey key)
    {
        for (var i = 0; i < _idle.Length; i++)
        {
            if (_idle[i] is not null || Interlocked.CompareExchange(ref _idle[i], key, null) is not null)
                continue;
            if (_disposed)
                DisposeIdle(); // disposed while this copy was in use
            return;
        }

        key.Dispose();
    }

    /// <summary>Disposes all copies. Those in use are disposed when they are returned.</summary>
    public void Dispose()
    {
        _disposed = true;
        DisposeIdle();
    }

    private void DisposeIdle()
    {
        for (var i = 0; i < _idle.Length; i++)
            Interlocked.Exchange(ref _idle[i], null)?.Dispose();
    }
}
