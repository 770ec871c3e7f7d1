using System.Diagnostics;
using System.Runtime.InteropServices;
using OrleansPbft.Core;

namespace OrleansPbft.Node;

/// <summary>Authenticates and sends the messages of one iteration of a loop, or what a fault makes of them.</summary>
/// <remarks>
/// Each receiver gets all its messages under one MAC. Replies leave last, because a vote moves the whole cluster, and a
/// reply only one client. Large results leave in slices, so that later votes and heartbeats do not wait for all of them.
/// </remarks>
internal sealed class EffectSender(LoopContext context)
{
    /// <summary>How many bytes of results may wait before the loop takes no more inputs.</summary>
    public const long MaxWaitingBytes = 64 << 20;

    /// <summary>How many bytes of results leave in one iteration.</summary>
    private const int SliceBytes = 4 << 20;

    private readonly List<Reply> _replies = [];
    private readonly List<ReadReply> _readReplies = [];
    private long _waitingBytes;

    /// <summary>How many replies wait for a later iteration.</summary>
    public int Waiting => _replies.Count;

    public bool HasRoom => _waitingBytes <= MaxWaitingBytes;

    private ActiveFault? Fault => context.Faults?.Current;

    /// <summary>Adds an effect. It has left after the next <see cref="Flush"/>, unless it is a reply that waits.</summary>
    public void Add(Instant now, in Effect effect, string? traceParent)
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
                    relaying.Relay(effect.To, effect.Envelope, traceParent);
                else
                    context.Outgoing.Relay(effect.To, effect.Envelope, traceParent);
                break;
            case EffectKind.Broadcast or EffectKind.Send:
                var to = DestinationsOf(effect);
                context.Observer.OnSending(now, to, effect);
                if (Fault is { } sending)
                    sending.Send(to, effect, traceParent);
                else
                    context.Outgoing.Send(to, effect, traceParent);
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
        var toSelf = !effect.IsVote && effect.Message is PrePrepare; // a leader's proposal is for its own replica too
        return toSelf ? all : all.Without(context.Replica);
    }
}
