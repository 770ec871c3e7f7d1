using System.Runtime.InteropServices;
using OrleansPbft.Core;

namespace OrleansPbft.Node;

/// <summary>Authenticates what a machine sends and lets it leave, in order and outside the grain's turns.</summary>
/// <remarks>
/// Everything that is taken at a time is authenticated together. In a cluster with MACs, each receiver gets one MAC;
/// otherwise, all replies share one signature. Replies leave last, because a vote moves the whole cluster, and a reply
/// only one client. Large results leave in slices, so that later votes and heartbeats do not wait for all of them.
/// </remarks>
internal sealed class OutboundPipeline : IThreadPoolWorkItem
{
    // The machine must wait if more than this many effects, or bytes of results, wait to be authenticated.
    private const int MaxWaitingCalls = 8192;
    private const long MaxResultBytes = 64 << 20;

    // After this many bytes of results, the pipeline looks for messages to peers again.
    private const int SliceBytes = 4 << 20;

    private readonly LoopContext _context;
    private readonly Action<Exception> _onBroken;
    private readonly Lock _gate = new(); // guards what is marked "gate"
    private readonly List<Outgoing> _added = []; // only for the machine's loop

    // Only for the thread that runs Execute, like _readReplies and _authenticating.
    private readonly List<Reply> _replies = [];
    private readonly List<ReadReply> _readReplies = [];
    private long _addedBytes; // of results; only for the machine's loop
    private long _waitingBytes; // gate; of results that are not authenticated yet, taken or not
    private List<Outgoing> _waiting = []; // gate
    private List<Outgoing> _authenticating = [];
    private ActiveFault? _fault; // the replica's fault while the effects taken are sent
    private TaskCompletionSource? _room; // gate
    private bool _scheduled; // gate

    /// <summary>Makes the pipeline of one machine.</summary>
    /// <param name="context">What the loop gets from its host.</param>
    /// <param name="onBroken">
    /// Called when this pipeline's own code failed. The pipeline then sends nothing more.
    /// </param>
    public OutboundPipeline(LoopContext context, Action<Exception> onBroken)
    {
        _context = context;
        _onBroken = onBroken;
    }

    /// <summary>True when the machine may continue, because not too much waits to be authenticated.</summary>
    public bool HasRoom
    {
        get
        {
            lock (_gate)
                return _waiting.Count <= MaxWaitingCalls && _waitingBytes <= MaxResultBytes;
        }
    }

    /// <summary>True when everything that was flushed has left.</summary>
    public bool IsIdle
    {
        get
        {
            lock (_gate)
                return !_scheduled;
        }
    }

    /// <summary>How many effects wait to be authenticated.</summary>
    public int Waiting
    {
        get
        {
            lock (_gate)
                return _waiting.Count;
        }
    }

    /// <summary>
    /// Adds an effect. It leaves with the next <see cref="Flush"/>, not earlier. One caller at a time.
    /// </summary>
    public void Add(in Effect effect, string? traceParent = null)
    {
        _added.Add(new(effect, traceParent));
        if (effect.Kind == EffectKind.Reply)
            _addedBytes += effect.ReplyMessage.Results.Length;
        else if (effect.Kind == EffectKind.AnswerRead)
            _addedBytes += effect.ReadReplyMessage.Results.Length;
    }

    /// <summary>Starts to send what was added.</summary>
    public void Flush()
    {
        if (_added.Count == 0)
            return;
        lock (_gate)
        {
            _waiting.AddRange(_added);
            _added.Clear();
            _waitingBytes += _addedBytes;
            _addedBytes = 0;
            if (_scheduled)
                return;
            _scheduled = true;
        }

        _context.Run(this);
    }

    /// <summary>Waits until <see cref="HasRoom"/>.</summary>
    public Task WhenRoomAsync()
    {
        lock (_gate)
        {
            if (HasRoom)
                return Task.CompletedTask;
            _room ??= new(TaskCreationOptions.RunContinuationsAsynchronously);
            return _room.Task;
        }
    }

    void IThreadPoolWorkItem.Execute()
    {
        try
        {
            if (!TryTake())
                return;
            _fault = _context.Faults?.Current;
            var now = _context.Clock.Now; // taken before anything can arrive
            foreach (ref readonly var outgoing in CollectionsMarshal.AsSpan(_authenticating))
                Send(outgoing, now);
            _context.Outgoing.Flush();
            MakeRoom(SendReplies());
            _authenticating.Clear();
            _context.Run(this); // lets others have the thread, then looks for more
        }
        catch (Exception failure)
        {
            _onBroken(failure); // a failure to sign affects this replica, not the process
        }
    }

    private bool TryTake()
    {
        lock (_gate)
        {
            (_waiting, _authenticating) = (_authenticating, _waiting);
            _scheduled = _authenticating.Count + _replies.Count > 0;
            return _scheduled;
        }
    }

    private void MakeRoom(long signedBytes)
    {
        TaskCompletionSource? room;
        lock (_gate)
        {
            _waitingBytes -= signedBytes;
            if (!HasRoom)
                return;
            (room, _room) = (_room, null);
        }

        room?.SetResult();
    }

    private void Send(in Outgoing outgoing, Instant now)
    {
        ref readonly var effect = ref outgoing.Effect;
        switch (effect.Kind)
        {
            case EffectKind.Reply:
                _replies.Add(effect.ReplyMessage);
                return;
            case EffectKind.AnswerRead:
                _readReplies.Add(effect.ReadReplyMessage);
                return;
        }

        var to = DestinationsOf(effect);
        _context.Observer.OnSending(now, to, effect);
        switch (effect.Kind)
        {
            case EffectKind.Relay when _fault is not null:
                _fault.Relay(effect.To, effect.Envelope, outgoing.TraceParent);
                break;
            case EffectKind.Relay:
                _context.Outgoing.Relay(effect.To, effect.Envelope, outgoing.TraceParent);
                break;
            case EffectKind.Broadcast or EffectKind.Send when _fault is not null:
                _fault.Send(to, effect, outgoing.TraceParent);
                break;
            case EffectKind.Broadcast or EffectKind.Send:
                _context.Outgoing.Send(to, effect, outgoing.TraceParent);
                break;
            default:
                throw new System.Diagnostics.UnreachableException($"No performer for {effect.Kind}.");
        }
    }

    private ReplicaSet DestinationsOf(in Effect effect)
    {
        if (effect.Kind != EffectKind.Broadcast)
            return ReplicaSet.Empty.With(effect.To);
        var all = _context.Options.Cluster.All;
        var toSelf = !effect.IsVote && effect.Message is PrePrepare; // a leader's proposal is for its own replica too
        return toSelf ? all : all.Without(_context.Replica);
    }

    /// <summary>Sends the answers to reads and a slice of the replies. Returns the bytes of their results.</summary>
    private long SendReplies()
    {
        if (_replies.Count + _readReplies.Count == 0)
            return 0;
        var (count, bytes) = (0, 0L);
        while (count < _replies.Count && bytes < SliceBytes)
            bytes += _replies[count++].Results.Length;
        foreach (var answer in _readReplies)
            bytes += answer.Results.Length;
        var replies = CollectionsMarshal.AsSpan(_replies)[..count];
        var fate = ReplyFate.Sent;
        var now = _context.Clock.Now;
        _context.Observer.OnReplying(replies);
        if (_fault is not null)
        {
            fate = _fault.Reply(replies, CollectionsMarshal.AsSpan(_readReplies));
        }
        else
        {
            _context.Outgoing.Answer(replies, CollectionsMarshal.AsSpan(_readReplies));
        }

        _context.Observer.OnReplied(now, replies, fate);
        _replies.RemoveRange(0, count);
        _readReplies.Clear();
        return bytes;
    }

    private readonly struct Outgoing(in Effect effect, string? traceParent)
    {
        public readonly Effect Effect = effect;

        public string? TraceParent { get; } = traceParent;
    }
}
