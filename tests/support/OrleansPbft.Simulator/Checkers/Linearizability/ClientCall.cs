namespace OrleansPbft.Simulator.Checkers.Linearizability;

/// <summary>One request as its client saw it: what it asked for, when, and which results it got at what time.</summary>
internal sealed class ClientCall
{
    private const long StillOpen = long.MaxValue;

    /// <summary>Describes a call that has no answer yet.</summary>
    /// <param name="name">Its name in messages.</param>
    /// <param name="invoked">When it began, in any unit that grows with time.</param>
    /// <param name="operations">The operations. They take effect together, at one instant.</param>
    public ClientCall(string name, long invoked, IReadOnlyList<WorkloadOperation> operations)
    {
        Name = name;
        Invoked = invoked;
        Operations = operations;
    }

    public string Name { get; }

    public long Invoked { get; }

    public IReadOnlyList<WorkloadOperation> Operations { get; }

    /// <summary>When the client accepted the results. Until then, the largest possible value.</summary>
    public long Returned { get; private set; } = StillOpen;

    /// <summary>
    /// The accepted result of each operation. Null if the client never got any. Then the call may have taken effect at
    /// any time since it began, or never.
    /// </summary>
    public IReadOnlyList<ModelResult>? Results { get; private set; }

    /// <summary>
    /// The priority of this call in the search for a linearization: the suggested position, and then the first version
    /// that the call wrote. A wrong position only slows the search.
    /// </summary>
    public (long Place, long Version) Hint { get; private set; } = (StillOpen, StillOpen);

    public bool IsComplete => Results is not null;

    public void Complete(long returned, IReadOnlyList<ModelResult> results)
    {
        Returned = returned;
        Results = results;
        if (results.FirstOrDefault(static result => result.Outcome == KeyValueStatus.Written) is { } written)
            Hint = (Hint.Place, written.Version);
    }

    /// <summary>Suggests a place in the order. Only the first suggestion counts.</summary>
    public void Suggest(long place)
    {
        if (Hint.Place == StillOpen)
            Hint = (place, Hint.Version);
    }

    public override string ToString() =>
        $"{Name} [{Invoked} .. {(IsComplete ? $"{Returned}" : "")}] "
        + string.Join(
            "; ",
            Operations.Select(
                (operation, i) => $"{operation.Describe()} = {(Results is null ? "?" : Results[i].ToString())}"
            )
        );
}
