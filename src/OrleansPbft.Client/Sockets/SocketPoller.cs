using System.ComponentModel;
using Microsoft.Win32.SafeHandles;

namespace OrleansPbft.Client;

/// <summary>
/// An event loop in which one thread waits for many sockets and for wake-ups from other threads. The sockets' readers
/// resume on that same thread.
/// </summary>
/// <remarks>
/// .NET waits for sockets on one thread and resumes readers on another. That thread switch costs more than
/// authenticating a vote (docs/internals/hosts.md#one-node-one-loop), so this class uses Linux's epoll directly. On
/// other systems, .NET handles the sockets, and their readers call <see cref="Wake"/>.
/// </remarks>
internal sealed partial class SocketPoller : IDisposable
{
    private const int MaxEvents = 64;
    private const int CloseOnExec = 0x80000;
    private const int Interrupted = 4; // EINTR
    private const uint EdgeTriggered = 1u << 31;

    // struct epoll_event { u32 events; u64 data; } is packed on x86 only.
    private static readonly int EventInts = RuntimeInformation.ProcessArchitecture
        is Architecture.X64
            or Architecture.X86
        ? 3
        : 4;

    private static readonly Lazy<SocketPoller> SharedPoller = new(StartShared);

    [ThreadStatic]
    private static SocketPoller? _current;

    private readonly SafeFileHandle? _epoll;
    private readonly SafeFileHandle? _wakeUps; // an eventfd
    private readonly ManualResetEventSlim? _woken; // replaces epoll and the eventfd on other systems
    private readonly ConcurrentDictionary<int, PolledStream> _streams = new();
    private readonly int[] _events = new int[MaxEvents * EventInts];
    private readonly Queue<IThreadPoolWorkItem> _deferred = [];
    private State _state;

    /// <exception cref="IOException">The process has too many open files.</exception>
    public SocketPoller()
    {
        if (!IsSupported)
        {
            _woken = new(initialState: false, spinCount: 0);
            return;
        }

        _epoll = new(Require(CreateEpoll(CloseOnExec)), ownsHandle: true);
        var wakeUps = Require(CreateEventFile(0, CloseOnExec));
        _wakeUps = new(wakeUps, ownsHandle: true);
        // The eventfd is edge-triggered, so that it never has to be read in order to reset it.
        Control(Operation.Add, wakeUps, (uint)SocketEvents.Readable | EdgeTriggered);
    }

    private enum State
    {
        Running,
        Woken,
        Asleep,
    }

    private enum Operation
    {
        Add = 1,
        Remove = 2,
        Change = 3,
    }

    /// <summary>True if there can be a <see cref="PolledStream"/> on this system.</summary>
    public static bool IsSupported => OperatingSystem.IsLinux() && !PortableNetwork.IsForced;

    /// <summary>The default poller of every stream, which runs on its own background thread.</summary>
    public static SocketPoller Shared => SharedPoller.Value;

    /// <summary>
    /// On a poller's thread, schedules <paramref name="work"/> to run before the next wait and returns true. On any
    /// other thread, does nothing and returns false.
    /// </summary>
    public static bool TryDefer(IThreadPoolWorkItem work)
    {
        _current?._deferred.Enqueue(work);
        return _current is not null;
    }

    /// <summary>
    /// Runs deferred work, waits for a socket or for <see cref="Wake"/>, and serves the sockets that are ready. Always
    /// call it on the same thread.
    /// </summary>
    /// <param name="timeout">The longest wait. It is rounded up to milliseconds.</param>
    public void Poll(TimeSpan timeout)
    {
        _current = this;
        RunDeferred();
        var isAsleep = Interlocked.CompareExchange(ref _state, State.Asleep, State.Running) == State.Running;
        var ready = Wait(isAsleep ? (int)Math.Clamp(Math.Ceiling(timeout.TotalMilliseconds), 0, int.MaxValue) : 0);
        _state = State.Woken; // a reader that calls Wake below then needs no system call
        for (var i = 0; i < ready; i++)
        {
            if (_streams.TryGetValue(_events[((i + 1) * EventInts) - 2], out var stream))
                stream.OnReady(this, (SocketEvents)_events[i * EventInts]);
        }

        // This may overwrite a concurrent Wake. The exchange is a full fence, so the caller still sees all the work
        // that was published before that Wake.
        Interlocked.Exchange(ref _state, State.Running);
    }

    /// <summary>Interrupts the current wait, or makes the next wait return at once. Thread-safe.</summary>
    public void Wake()
    {
        if (Interlocked.Exchange(ref _state, State.Woken) != State.Asleep)
            return;
        try
        {
            if (_woken is not null)
                _woken.Set();
            else
                Require(Signal(_wakeUps!, 1));
        }
        catch (ObjectDisposedException)
        {
            // The poller has woken up for another reason, and was disposed of in the meantime.
        }
    }

    /// <summary>Hands its streams to <see cref="Shared"/>. Call it on the polling thread, after the last poll.</summary>
    public void Dispose()
    {
        RunDeferred();
        if (_current == this)
            _current = null;
        lock (_streams)
            IsDisposed = true;
        foreach (var stream in _streams.Values)
            stream.Leave(this);
        _epoll?.Dispose();
        _wakeUps?.Dispose();
    }

    private bool IsDisposed { get; set; } // guarded by _streams

    /// <summary>Registers a stream, without watching any events yet. Returns false if this poller is disposed of.</summary>
    internal bool TryAdd(int descriptor, PolledStream stream)
    {
        lock (_streams)
            return !IsDisposed && _streams.TryAdd(descriptor, stream);
    }

    internal void Remove(int descriptor) => _streams.TryRemove(descriptor, out _);

    /// <summary>Changes the events that epoll watches for a socket.</summary>
    internal void Watch(int descriptor, SocketEvents before, SocketEvents after) =>
        Control(
            before == SocketEvents.None ? Operation.Add
                : after == SocketEvents.None ? Operation.Remove
                : Operation.Change,
            descriptor,
            (uint)after
        );

    private static SocketPoller StartShared()
    {
        var poller = new SocketPoller();
        new Thread(PollForEver) { IsBackground = true, Name = "pbft sockets" }.UnsafeStart();
        return poller;

        void PollForEver()
        {
            while (true)
                poller.Poll(TimeSpan.MaxValue);
        }
    }

    private static int Require(int result)
    {
        if (result >= 0)
            return result;
        var cause = new Win32Exception(Marshal.GetLastPInvokeError());
        throw new IOException($"Cannot wait for sockets: {cause.Message}.", cause);
    }

    private void RunDeferred()
    {
        while (_deferred.TryDequeue(out var work))
            work.Execute();
    }

    private int Wait(int milliseconds)
    {
        if (_woken is not null)
        {
            _woken.Wait(milliseconds);
            _woken.Reset();
            return 0;
        }

        var ready = WaitForEvents(_epoll!, ref _events[0], MaxEvents, milliseconds);
        return ready < 0 && Marshal.GetLastPInvokeError() == Interrupted ? 0 : Require(ready);
    }

    private void Control(Operation operation, int descriptor, uint events)
    {
        Span<int> entry = stackalloc int[EventInts];
        (entry[0], entry[^2]) = ((int)events, descriptor);
        Require(ControlEpoll(_epoll!, operation, descriptor, ref entry[0]));
    }

    [LibraryImport("libc", EntryPoint = "epoll_create1", SetLastError = true)]
    private static partial int CreateEpoll(int flags);

    [LibraryImport("libc", EntryPoint = "epoll_ctl", SetLastError = true)]
    private static partial int ControlEpoll(SafeHandle epoll, Operation operation, int descriptor, ref int entry);

    [LibraryImport("libc", EntryPoint = "epoll_wait", SetLastError = true)]
    private static partial int WaitForEvents(SafeHandle epoll, ref int entries, int maxEntries, int milliseconds);

    [LibraryImport("libc", EntryPoint = "eventfd", SetLastError = true)]
    private static partial int CreateEventFile(uint initialValue, int flags);

    [LibraryImport("libc", EntryPoint = "eventfd_write", SetLastError = true)]
    private static partial int Signal(SafeHandle eventFile, ulong value);
}

/// <summary>What a socket is ready for, with the values of epoll(7).</summary>
[Flags]
internal enum SocketEvents
{
    None = 0,
    Readable = 0x1,
    Writable = 0x4,
    Error = 0x8,
    HungUp = 0x10,
}
