namespace OrleansPbft.Core;

/// <summary>The <see cref="Effect"/>s of one step. The host must perform them in this order.</summary>
/// <remarks>
/// The host owns, drains and reuses the buffer. The order is a contract: a journal record comes before every message
/// that relies on the record.
/// </remarks>
internal sealed class EffectBuffer
{
    /// <summary>Once the buffered replies hold this many bytes of results, further replies are dropped.</summary>
    public const int MaxResultBytes = 64 << 20;

    private readonly List<Effect> _effects = new(capacity: 32);
    private long _resultBytes;

    /// <summary>The effects so far, in order. Valid until the next step or <see cref="Clear"/>.</summary>
    public ReadOnlySpan<Effect> Effects => CollectionsMarshal.AsSpan(_effects);

    public int Count => _effects.Count;

    /// <summary>Removes all effects, and keeps the memory.</summary>
    public void Clear()
    {
        _effects.Clear();
        _resultBytes = 0;
    }

    /// <summary>Adds an effect. An answer to a client is dropped if there is no room for its results.</summary>
    /// <remarks>
    /// Batches execute in order. So if a faulty primary delays one batch while the later batches commit, a whole log
    /// window may execute in one step, and release all waiting reads. Without a limit, all those results would have to
    /// be in memory at once. A client that gets no answer asks again.
    /// </remarks>
    internal void Add(in Effect effect)
    {
        if (effect.Kind is EffectKind.Reply or EffectKind.AnswerRead)
        {
            if (_resultBytes >= MaxResultBytes)
                return;
            _resultBytes += (
                effect.Kind == EffectKind.Reply ? effect.ReplyMessage.Results : effect.ReadReplyMessage.Results
            ).Length;
        }

        _effects.Add(effect);
    }
}
