namespace OrleansPbft.Simulator.Checkers.Linearizability;

/// <summary>
/// Linearizability (Herlihy and Wing 1990): clients must get the results that a single store could have given, with
/// each call taking effect at some instant between its invocation and its return. This checker knows nothing about
/// views, sequence numbers or replicas.
/// </summary>
/// <remarks>
/// <para>Each key is an object of its own, and a history is linearizable if that of each object is. The operations of a
/// request take effect together, so keys that appear in the same request count as one object. The search runs
/// separately for each such set of keys, which loses nothing. Only the versions connect all keys, because the store
/// numbers its writes. They are checked separately: no version may appear twice, and their order must not contradict
/// real time.</para> <para>A call whose answer was never accepted may have taken effect at any time, or never.</para>
/// </remarks>
internal sealed class LinearizabilityChecker(SimulationReport report)
{
    /// <summary>
    /// The step limit of a search, about a hundred times what a linearizable history of the longest runs needs. A
    /// search that exceeds the limit fails the run.
    /// </summary>
    public const long MaxSteps = 100_000_000;

    private readonly List<ClientCall> _calls = [];

    public void Add(ClientCall call) => _calls.Add(call);

    /// <summary>Fails if no order explains the calls, or if the search takes too many steps.</summary>
    public void Check(long maxSteps = MaxSteps)
    {
        CheckVersions();
        var joined = JoinedByKeys().ToList();
        foreach (var calls in joined)
        {
            var result = LinearizationSearch.Run(calls, isWhole: joined.Count == 1, maxSteps);
            var keys = string.Join(", ", KeysOf(calls));
            switch (result.Verdict)
            {
                case LinearizationVerdict.Linearizable:
                    report.Count(Occurrence.HistoriesLinearized);
                    report.Count(Occurrence.CallsLinearized, result.Explained);
                    if (calls.Exists(static call => !call.IsComplete))
                        report.Count(Occurrence.OpenCallsConsidered);
                    break;
                case LinearizationVerdict.GaveUp:
                    throw new SimulationFailedException(
                        $"Linearizability: undecided for {keys} after {maxSteps} steps ({calls.Count} calls); the checker failed, not the cluster. "
                            + $"The longest order explains {result.Explained}, and not {result.Stuck}."
                    );
                default:
                    throw new SimulationFailedException(
                        $"Linearizability: no order of the {calls.Count} calls on {keys} explains their results. "
                            + $"The longest possible order explains {result.Explained}, and not {result.Stuck}."
                    );
            }
        }
    }

    private IEnumerable<List<ClientCall>> JoinedByKeys()
    {
        var roots = new SortedDictionary<string, string>(StringComparer.Ordinal);
        foreach (var call in _calls)
        {
            string? first = null;
            foreach (
                var operation in call.Operations.Where(static operation =>
                    operation.Kind != WorkloadOperationKind.Nonsense
                )
            )
            {
                roots.TryAdd(operation.Key, operation.Key);
                first ??= operation.Key;
                roots[RootOf(operation.Key)] = RootOf(first);
            }
        }

        return _calls
            .Where(static call =>
                call.Operations.Any(static operation => operation.Kind != WorkloadOperationKind.Nonsense)
            )
            .GroupBy(
                call =>
                    RootOf(
                        call.Operations.First(static operation => operation.Kind != WorkloadOperationKind.Nonsense).Key
                    ),
                StringComparer.Ordinal
            )
            .Select(static group => group.ToList());

        string RootOf(string key)
        {
            while (!string.Equals(roots[key], key, StringComparison.Ordinal))
                key = roots[key];
            return key;
        }
    }

    private static IEnumerable<string> KeysOf(IEnumerable<ClientCall> calls) =>
        calls
            .SelectMany(static call => call.Operations)
            .Where(static operation => operation.Kind != WorkloadOperationKind.Nonsense)
            .Select(static operation => operation.Key)
            .Distinct(StringComparer.Ordinal)
            .Order(StringComparer.Ordinal);

    private void CheckVersions()
    {
        var writes = new SortedDictionary<long, ClientCall>();
        foreach (var call in _calls.Where(static call => call.IsComplete))
        {
            foreach (var result in call.Results!.Where(static result => result.Outcome == KeyValueStatus.Written))
            {
                if (!writes.TryAdd(result.Version, call))
                {
                    throw new SimulationFailedException(
                        $"Linearizability: version {result.Version} was given out twice, to {writes[result.Version]} and to {call}."
                    );
                }
            }
        }

        ClientCall? latest = null; // the call that began last, of those with lower versions
        foreach (var call in writes.Values)
        {
            if (latest is not null && call.Returned < latest.Invoked)
            {
                throw new SimulationFailedException(
                    $"Linearizability: {call} returned before {latest} began, and has a higher version."
                );
            }

            if (latest is null || call.Invoked > latest.Invoked)
                latest = call;
        }
    }
}
