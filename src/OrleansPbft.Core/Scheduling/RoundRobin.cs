namespace OrleansPbft.Core;

/// <summary>
/// A queue for each party, such as a client, a session or a user. The parties with waiting items take turns. Not
/// thread-safe.
/// </summary>
/// <remarks>Items are passed as nodes, so that their owner can remove any item in constant time.</remarks>
internal sealed class RoundRobin<TParty, TItem>
    where TParty : notnull
{
    private readonly Dictionary<TParty, LinkedListNode<(TParty Party, LinkedList<TItem> Items)>> _byParty = [];
    private readonly LinkedList<(TParty Party, LinkedList<TItem> Items)> _turns = [];

    public int Count { get; private set; }

    /// <summary>How many parties have waiting items.</summary>
    public int Parties => _turns.Count;

    /// <summary>The party whose turn it is, and its first item. The queue must not be empty.</summary>
    public (TParty Party, TItem Item) Next => (_turns.First!.Value.Party, _turns.First.Value.Items.First!.Value);

    public int CountOf(TParty party) => _byParty.GetValueOrDefault(party)?.Value.Items.Count ?? 0;

    /// <param name="goesFirst">True to put the item before all others, which gives its party the turn.</param>
    public void Add(TParty party, LinkedListNode<TItem> item, bool goesFirst = false)
    {
        if (!_byParty.TryGetValue(party, out var turn))
            _byParty.Add(party, turn = _turns.AddLast((party, new())));
        Count++;
        if (!goesFirst)
        {
            turn.Value.Items.AddLast(item);
            return;
        }

        turn.Value.Items.AddFirst(item);
        _turns.Remove(turn);
        _turns.AddFirst(turn);
    }

    /// <summary>Removes an item. Its party keeps its place if it has further items.</summary>
    public void Remove(TParty party, LinkedListNode<TItem> item)
    {
        var items = item.List!;
        items.Remove(item);
        Count--;
        if (items.Count == 0 && _byParty.Remove(party, out var turn))
            _turns.Remove(turn);
    }

    /// <summary>Removes a party's first item, and ends that party's turn.</summary>
    public void RemoveFirst(TParty party)
    {
        EndTurn(party);
        Remove(party, _byParty[party].Value.Items.First!);
    }

    /// <summary>Moves a waiting party behind all others.</summary>
    public void EndTurn(TParty party)
    {
        var turn = _byParty[party];
        _turns.Remove(turn);
        _turns.AddLast(turn);
    }

    /// <summary>Lists the first item of each party, then each second item, and so on. Change nothing meanwhile.</summary>
    /// <param name="includes">Chooses the parties; null for all.</param>
    public IEnumerable<TItem> InTurns(Predicate<TParty>? includes = null)
    {
        Queue<LinkedListNode<TItem>> later = [];
        foreach (var (party, items) in _turns)
        {
            if (includes?.Invoke(party) != false)
                yield return Visit(items.First!);
        }

        while (later.TryDequeue(out var item))
            yield return Visit(item);

        TItem Visit(LinkedListNode<TItem> node)
        {
            if (node.Next is { } next)
                later.Enqueue(next);
            return node.Value;
        }
    }
}
