namespace OrleansPbft.Simulator.Checkers.Linearizability;

/// <summary>
/// Searches for an order of calls that explains every result and does not contradict real time. The algorithm is that
/// of Wing and Gong (1993), with Lowe's memory of what was tried.
/// </summary>
/// <remarks>
/// A call may come next if no other remaining call returned before it began. If the current state explains a call, and
/// the call does not change the state, it is taken at once, because no order is better in which it comes later. So the
/// only choices are calls that change the state. They are tried in the order of their hints. Of the calls that know
/// their version, only the one with the lowest can come next. A combination of taken calls and state that led nowhere
/// is not tried again.
/// </remarks>
internal sealed class LinearizationSearch
{
    private readonly ClientCall[] _calls; // in the order in which they began
    private readonly bool[] _taken;
    private readonly ulong[] _takenBits;
    private readonly HashSet<Configuration> _tried = [];
    private readonly int[] _byVersion; // the calls with a known version, lowest first
    private readonly int[] _rank; // the place of each call in _byVersion
    private readonly StoreState _beginning;
    private readonly long _maxSteps;
    private long _steps;
    private int _first; // all calls before this one are taken
    private int _lowest; // the first in _byVersion that is not taken
    private int _completeLeft;
    private int _takenCount;

    private LinearizationSearch(IEnumerable<ClientCall> calls, bool isWhole, long maxSteps)
    {
        _beginning = StoreState.Empty(isWhole);
        _calls = [.. calls.OrderBy(static call => call.Invoked)];
        _byVersion =
        [
            .. Enumerable
                .Range(0, _calls.Length)
                .Where(i => _calls[i].Hint.Version < long.MaxValue)
                .OrderBy(i => _calls[i].Hint.Version),
        ];
        _rank = new int[_calls.Length];
        for (var i = 0; i < _byVersion.Length; i++)
            _rank[_byVersion[i]] = i;
        _taken = new bool[_calls.Length];
        _takenBits = new ulong[(_calls.Length + 63) / 64];
        _completeLeft = _calls.Count(static call => call.IsComplete);
        _maxSteps = maxSteps;
    }

    /// <summary>Searches for an order that explains the calls.</summary>
    /// <param name="calls">All calls on some keys. No other call may use these keys.</param>
    /// <param name="isWhole">True if there are no other keys.</param>
    /// <param name="maxSteps">How many calls may be tried.</param>
    public static LinearizationResult Run(IReadOnlyCollection<ClientCall> calls, bool isWhole, long maxSteps)
    {
        // First try without the open calls for which nobody suggested a place. An order without them is
        // good enough. Only if there is none, try with all of them.
        var likely = new LinearizationSearch(
            calls.Where(static call => call.IsComplete || call.Hint.Place < long.MaxValue),
            isWhole,
            maxSteps / 4
        ).Run();
        return likely.Verdict == LinearizationVerdict.Linearizable
            ? likely
            : new LinearizationSearch(calls, isWhole, maxSteps).Run();
    }

    private LinearizationResult Run()
    {
        var levels = new Stack<Level>();
        levels.Push(Enter(_beginning, [], place: 0));
        var longest = -1;
        ClientCall? stuck = null;
        while (levels.TryPeek(out var level))
        {
            if (_completeLeft == 0)
                return new(LinearizationVerdict.Linearizable, _takenCount, null);
            if (_steps > _maxSteps)
                return new(LinearizationVerdict.GaveUp, longest, stuck);
            if (_takenCount > longest)
            {
                longest = _takenCount;
                stuck = _calls.Where((call, i) => !_taken[i]).MinBy(static call => call.Returned);
            }

            if (level.Choices.TryDequeue(out var choice, out _))
            {
                Take(choice.Index);
                levels.Push(Enter(choice.State, [choice.Index], Math.Max(level.Place, PlaceOf(choice.Index))));
                continue;
            }

            foreach (var index in level.TakenHere)
                GiveBack(index);
            levels.Pop();
        }

        return new(LinearizationVerdict.Impossible, longest, stuck);
    }

    /// <summary>
    /// Takes all calls that leave the state unchanged, and collects the state-changing calls that may come next.
    /// </summary>
    private Level Enter(StoreState state, List<int> takenHere, long place)
    {
        var level = new Level(takenHere, place);
        var next = new List<(int Index, StoreState State)>();
        bool tookOne;
        do
        {
            tookOne = false;
            next.Clear();
            var minReturned = long.MaxValue;
            for (var i = _first; i < _calls.Length && _calls[i].Invoked <= minReturned; i++)
            {
                if (_taken[i])
                    continue;
                minReturned = Math.Min(minReturned, _calls[i].Returned);
                var states = StatesAfter(_calls[i], state);
                if (_calls[i].IsComplete && states.Exists(state.Equals))
                {
                    Take(i);
                    takenHere.Add(i);
                    tookOne = true;
                    continue;
                }

                if (_calls[i].Hint.Version < long.MaxValue && i != _byVersion[_lowest])
                    continue;
                foreach (var after in states)
                {
                    if (!after.Equals(state))
                        next.Add((i, after));
                }
            }
        } while (tookOne);

        if (next.Count > 1 && !_tried.Add(new([.. _takenBits], state)))
            return level;
        for (var i = 0; i < next.Count; i++)
        {
            // If the search has passed the suggested position of an unanswered call, the call probably changed nothing,
            // so try it last.
            var hint = _calls[next[i].Index].Hint;
            level.Choices.Enqueue(next[i], (hint.Place < place ? long.MaxValue : hint.Place, hint.Version, i));
        }

        return level;
    }

    private long PlaceOf(int index) => _calls[index].Hint.Place is var place and < long.MaxValue ? place : 0;

    private List<StoreState> StatesAfter(ClientCall call, StoreState state)
    {
        _steps++;
        var states = new List<StoreState> { state };
        for (var i = 0; i < call.Operations.Count && states.Count > 0; i++)
        {
            var next = new List<StoreState>();
            foreach (var before in states)
                before.Step(call.Operations[i], call.Results?[i], next);
            states = next;
        }

        return states;
    }

    private void Take(int index)
    {
        _taken[index] = true;
        _takenBits[index / 64] |= 1UL << (index % 64);
        _takenCount++;
        if (_calls[index].IsComplete)
            _completeLeft--;
        while (_first < _taken.Length && _taken[_first])
            _first++;
        while (_lowest < _byVersion.Length && _taken[_byVersion[_lowest]])
            _lowest++;
    }

    private void GiveBack(int index)
    {
        _taken[index] = false;
        _takenBits[index / 64] &= ~(1UL << (index % 64));
        _takenCount--;
        if (_calls[index].IsComplete)
            _completeLeft++;
        _first = Math.Min(_first, index);
        if (_calls[index].Hint.Version < long.MaxValue)
            _lowest = Math.Min(_lowest, _rank[index]);
    }

    private sealed class Level(List<int> takenHere, long place)
    {
        /// <summary>The highest suggested position among the calls taken so far.</summary>
        public long Place => place;

        public List<int> TakenHere => takenHere;

        public PriorityQueue<(int Index, StoreState State), (long Place, long Version, int Order)> Choices { get; } =
            new();
    }

    private readonly struct Configuration(ulong[] taken, StoreState state) : IEquatable<Configuration>
    {
        private readonly ulong[] _taken = taken;
        private readonly StoreState _state = state;

        public bool Equals(Configuration other) =>
            _state.Equals(other._state) && _taken.AsSpan().SequenceEqual(other._taken);

        public override bool Equals(object? obj) => obj is Configuration other && Equals(other);

        public override int GetHashCode()
        {
            var hash = new HashCode();
            hash.Add(_state);
            foreach (var word in _taken)
                hash.Add(word);
            return hash.ToHashCode();
        }
    }
}

/// <summary>The result of a search for an order.</summary>
internal enum LinearizationVerdict
{
    /// <summary>There is no order.</summary>
    Impossible = 0,

    /// <summary>There is an order.</summary>
    Linearizable,

    /// <summary>The search took too many steps.</summary>
    GaveUp,
}

/// <summary>The result of a search for an order, with details.</summary>
/// <param name="Verdict">Whether there is an order.</param>
/// <param name="Explained">How many calls the longest order explains.</param>
/// <param name="Stuck">The call that should have come next but could not; null if there is an order.</param>
internal sealed record LinearizationResult(LinearizationVerdict Verdict, int Explained, ClientCall? Stuck);
