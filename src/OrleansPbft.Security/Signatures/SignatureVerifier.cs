namespace OrleansPbft.Security;

/// <summary>
/// Verifies signatures for a whole process. It keeps imported keys and valid signatures, both within limits.
/// Thread-safe.
/// </summary>
/// <param name="maxKeys">
/// How many imported keys are kept. Each takes a few KiB. Beyond that, the least recently used are dropped.
/// </param>
internal sealed class SignatureVerifier(SignatureCache signatures, int maxKeys = SignatureVerifier.MaxDefaultKeys)
{
    public const int MaxDefaultKeys = 2048;

    /// <summary>Fewer verifications than this take less time than it takes to wake other threads.</summary>
    public const int MinParallel = 4;

    [ThreadStatic]
    private static long _doneByThisThread;

    private readonly GenerationalMap<PublicKey, KeyPool<ECDsa>> _keys = new(maxKeys, slots => slots.Dispose());

    /// <summary>
    /// How many signatures the calling thread has verified so far, not counting those from the cache. To import a key
    /// counts as one more. The difference between two readings is the cost of the work between them.
    /// </summary>
    public static long DoneByThisThread => _doneByThisThread;

    public SignatureCache Signatures => signatures;

    /// <summary>How many imported keys are kept now.</summary>
    public int KeyCount => _keys.Count;

    /// <summary>
    /// Calls <paramref name="verify"/> for each index below <paramref name="count"/>, and waits for all calls. From
    /// <see cref="MinParallel"/> calls on, they run on all cores.
    /// </summary>
    public static void ForEach(int count, Action<int> verify)
    {
        if (count < MinParallel)
        {
            for (var i = 0; i < count; i++)
                verify(i);
            return;
        }

        var work = new SharedWork(count, verify);
        for (var helpers = Math.Min(count, Environment.ProcessorCount) - 1; helpers > 0; helpers--)
            ThreadPool.UnsafeQueueUserWorkItem(work, preferLocal: false);
        work.Execute();
        work.WaitForClaimed();
    }

    /// <summary>
    /// Verifies a signature of 64 bytes. Returns <see cref="RejectReason.None"/>, <see cref="RejectReason.BadKey"/> or
    /// <see cref="RejectReason.BadSignature"/>.
    /// </summary>
    /// <exception cref="ArgumentException">The signature is shorter than 64 bytes.</exception>
    public RejectReason Verify(in Digest hash, in PublicKey key, ReadOnlySpan<byte> signature)
    {
        if (signatures.Contains(hash, key, signature))
            return RejectReason.None;

        if (!_keys.TryGet(key, out var slots))
        {
            _doneByThisThread++;
            if (key.TryImport() is not { } imported)
                return RejectReason.BadKey;
            var point = key;
            slots = new(() => point.TryImport()!, Environment.ProcessorCount);
            slots.Return(imported);
            _keys.Set(key, slots);
        }

        Span<byte> hashBytes = stackalloc byte[Digest.Bytes];
        hash.CopyTo(hashBytes);
        var ecdsa = slots.Take();
        var began = CryptographyMetrics.Begin();
        var ok = EcdsaSignature.Verify(ecdsa, hashBytes, signature);
        CryptographyMetrics.OnVerified(began);
        _doneByThisThread++;
        slots.Return(ecdsa);
        if (!ok)
            return RejectReason.BadSignature;

        signatures.Add(hash, key, signature);
        return RejectReason.None;
    }

    /// <summary>A list of verifications that the calling thread and any helper threads claim one by one.</summary>
    /// <remarks>
    /// <see cref="Parallel"/> would also wait until the thread pool has started its helpers. A busy pool would then
    /// block the replica, or deadlock if the pool's threads wait for the replica. Here the caller waits only for
    /// verifications that have begun.
    /// </remarks>
    private sealed class SharedWork(int count, Action<int> verify) : IThreadPoolWorkItem
    {
        private readonly TaskCompletionSource _finished = new();
        private int _claimed;
        private int _ended;

        public void Execute()
        {
            for (int next; (next = Interlocked.Increment(ref _claimed)) <= count; )
            {
                try
                {
                    verify(next - 1);
                }
                catch (Exception failure)
                {
                    _finished.TrySetException(failure);
                }

                if (Interlocked.Increment(ref _ended) == count)
                    _finished.TrySetResult();
            }
        }

        /// <summary>Waits for the verifications of other threads, and throws what one of them has thrown.</summary>
        public void WaitForClaimed() => _finished.Task.GetAwaiter().GetResult();
    }
}
