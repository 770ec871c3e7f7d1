namespace OrleansPbft.Server;

/// <summary>
/// Sends messages to a grain on another silo, in order. Each call carries many messages, and the next call waits until
/// the previous call has returned.
/// </summary>
/// <remarks>
/// One-way calls would lose their order between silos, and nothing would limit how many wait. When this sender's queue
/// is full, the oldest messages are dropped. The protocol retransmits any message that is still needed.
/// </remarks>
/// <param name="call">Calls the grain. Returns false if the receiver asks for a pause.</param>
/// <param name="onReached">Receives the failure when the grain becomes unreachable, and null when it is reached again.</param>
internal sealed class BatchingSender<T>(
    Func<ImmutableArray<T>, Task<bool>> call,
    Func<T, int> bytesOf,
    Action<Exception?> onReached,
    TimeProvider time
) : IThreadPoolWorkItem
{
    // The limits of the queue, and of a single call.
    private const int MaxWaitingMessages = 16_384;
    private const long MaxWaitingBytes = 16 << 20;
    private const int MaxMessagesPerCall = 256;
    private const long MaxBytesPerCall = 1 << 20;

    // How long to wait for an answer, after a failure, and while the grain has no room.
    private static readonly TimeSpan CallTimeout = TimeSpan.FromSeconds(2);
    private static readonly TimeSpan RetryAfter = TimeSpan.FromMilliseconds(100);
    private static readonly TimeSpan BackpressureDelay = TimeSpan.FromMilliseconds(2);

    private readonly Lock _gate = new(); // guards the fields up to the blank line
    private readonly Queue<T> _waiting = [];
    private long _bytes;
    private bool _isCalling;

    private bool _hasFailed; // needs no lock, because only one CallAsync runs at a time

    /// <summary>Adds a message. Never waits and never throws.</summary>
    public void Add(T message)
    {
        lock (_gate)
        {
            _waiting.Enqueue(message);
            _bytes += bytesOf(message);
            while (_waiting.Count > MaxWaitingMessages || (_bytes > MaxWaitingBytes && _waiting.Count > 1))
                _bytes -= bytesOf(_waiting.Dequeue());
            if (_isCalling)
                return;
            _isCalling = true;
        }

        ThreadPool.UnsafeQueueUserWorkItem(this, preferLocal: true);
    }

    void IThreadPoolWorkItem.Execute() => _ = CallAsync(); // handles its own exceptions

    private async Task CallAsync()
    {
        while (TryTake() is { } messages)
        {
            try
            {
                if (!await call(messages).WaitAsync(CallTimeout, time))
                    await Task.Delay(BackpressureDelay, time);
                if (!_hasFailed)
                    continue;
                _hasFailed = false;
                onReached(null);
            }
            catch (Exception failure) // these messages are lost, but the next call may succeed
            {
                if (!_hasFailed)
                    onReached(failure);
                _hasFailed = true;
                await Task.Delay(RetryAfter, time);
            }
        }
    }

    private ImmutableArray<T>? TryTake()
    {
        lock (_gate)
        {
            if (_waiting.Count == 0)
            {
                _isCalling = false;
                return null;
            }

            var taken = ImmutableArray.CreateBuilder<T>(Math.Min(MaxMessagesPerCall, _waiting.Count));
            var bytes = 0L;
            while (taken.Count < MaxMessagesPerCall && _waiting.TryPeek(out var next))
            {
                if (taken.Count > 0 && bytes + bytesOf(next) > MaxBytesPerCall)
                    break;
                bytes += bytesOf(next);
                taken.Add(_waiting.Dequeue());
            }

            _bytes -= bytes;
            return taken.ToImmutable();
        }
    }
}
