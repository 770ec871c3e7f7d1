using System.Runtime.InteropServices;

namespace OrleansPbft.Node;

/// <summary>Authenticates and sends the messages of one iteration of a replica's loop. An injected fault may alter them.</summary>
/// <remarks>
/// Each receiver gets all its messages under one MAC. Replies are sent last, because the whole cluster waits for a
/// vote, but only one client waits for a reply. Large amounts of results are spread over several iterations, so that
/// they do not delay later votes and heartbeats.
/// </remarks>
internal sealed class EffectSender(LoopContext context)
{
    /// <summary>How many bytes of results may wait before the loop takes no more inputs.</summary>
    public const long MaxWaitingBytes = 32 << 20;

    /// <summary>An iteration sends no further reply once it has sent this many bytes of results.</summary>
    private const int SliceBytes = 4 << 20;

    private readonly List<Reply> _replies = [];
    private readonly List<ReadReply> _readReplies = [];
    private long _waitingBytes;

    /// <summary>How many replies wait for a later iteration.</summary>
    public int Waiting => _replies.Count;

    public bool HasRoom => _waitingBytes <= MaxWaitingBytes;

    private ActiveFault? Fault => context.Faults?.Current;

    /// <summary>
    /// Adds an effect that sends a message. The next <see cref="Flush"/> sends it at the latest, except that replies
    /// may wait for a later flush.
    /// </summary>
    public void Add(Instant now, in Effect effect, ActivityContext trace)
    {
        switch (effect.Kind)
        {
            case EffectKind.Reply:
                _replies.Add(effect.ReplyMessage);
                _waitingBytes += effect.ReplyMessage.Results.Length;
                break;
            case EffectKind.AnswerRead:
                _readReplies.Add(effect.ReadReplyMessage);
                break;
            case EffectKind.Relay:
                context.Observer.OnSending(now, ReplicaSet.Empty.With(effect.To), effect);
                if (Fault is { } relaying)
                    relaying.Relay(effect.To, effect.Envelope, trace);
                else
                    context.Outgoing.Relay(effect.To, effect.Envelope, trace);
                break;
            case EffectKind.Broadcast or EffectKind.Send:
                var to = DestinationsOf(effect);
                context.Observer.OnSending(now, to, effect);
                if (Fault is { } sending)
                    sending.Send(to, effect, trace);
                else
                    context.Outgoing.Send(to, effect, trace);
                break;
            default:
                throw new UnreachableException($"No performer for {effect.Kind}.");
        }
    }

    /// <summary>Sends the messages to peers, the answers to reads, and a slice of the replies.</summary>
    public void Flush(Instant now)
    {
        context.Outgoing.Flush();
        if (_replies.Count + _readReplies.Count == 0)
            return;

        var (count, bytes) = (0, 0L);
        while (count < _replies.Count && bytes < SliceBytes)
            bytes += _replies[count++].Results.Length;

        var replies = CollectionsMarshal.AsSpan(_replies)[..count];
        var fate = ReplyFate.Sent;
        context.Observer.OnReplying(replies);
        if (Fault is { } fault)
            fate = fault.Reply(replies, CollectionsMarshal.AsSpan(_readReplies));
        else
            context.Outgoing.Answer(replies, CollectionsMarshal.AsSpan(_readReplies));
        context.Observer.OnReplied(now, replies, fate);

        _replies.RemoveRange(0, count);
        _readReplies.Clear();
        _waitingBytes -= bytes;
    }

    private ReplicaSet DestinationsOf(in Effect effect)
    {
        if (effect.Kind != EffectKind.Broadcast)
            return ReplicaSet.Empty.With(effect.To);
        var all = context.Options.Cluster.All;
        var toSelf = !effect.IsVote && effect.Message is PrePrepare; // the primary also receives its own PRE-PREPARE
        return toSelf ? all : all.Without(context.Replica);
    }
}
