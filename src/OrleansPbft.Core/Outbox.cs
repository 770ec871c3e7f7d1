using System.Runtime.InteropServices;

namespace OrleansPbft.Core;

/// <summary>The effects of one step, in the order in which the host must perform them.</summary>
/// <remarks>
/// The host owns, drains and reuses it. The order is a contract: what is persisted comes before what relies on it.
/// </remarks>
internal sealed class Outbox
{
    /// <summary>Once it holds this many bytes of results, no more are added.</summary>
    private const int MaxResultBytes = 64 << 20;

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

    internal void Add(in Effect effect) => _effects.Add(effect);

    /// <summary>Adds the answer to an executed request, if there is room.</summary>
    /// <remarks>
    /// A primary that holds back one batch can have a whole window executed in one step. All its results would have to
    /// be in memory at once. A client that gets no answer asks again, and gets what its session keeps.
    /// </remarks>
    internal void AddExecuted(Reply reply)
    {
        if (_resultBytes >= MaxResultBytes)
            return;
        _resultBytes += reply.Results.Length;
        Add(Effect.Answer(reply));
    }
}
