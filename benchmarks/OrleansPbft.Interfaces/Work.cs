namespace OrleansPbft.Interfaces;

/// <summary>A row of the report: one feature with one input, and how each interface that offers it does the work.</summary>
/// <param name="Units">How many calls, items or rows one run has. The report divides by this number.</param>
internal sealed record Work(string Title, int Units)
{
    /// <summary>Creates the data. Rows may share an instance, which then runs once.</summary>
    public Lazy<Task>? Data { get; init; }

    /// <summary>True if the work grows with what other rows write.</summary>
    public bool ReadsEverything { get; init; }

    public Func<Task>? Net { get; init; }

    public Func<Task>? Http { get; init; }

    public Func<Task>? Console { get; init; }

    public Func<Task>? TypeScript { get; init; }

    public Func<Task>?[] Interfaces => [Net, Http, Console, TypeScript];

    /// <summary>Makes calls with the numbers from 0, with so many callers at once.</summary>
    public static Task RepeatAsync(int count, int callers, Func<int, Task> call) =>
        Parallel.ForAsync(0, count, new ParallelOptions { MaxDegreeOfParallelism = callers }, (i, _) => new(call(i)));

    /// <summary>Fails the run unless a result is right, so that no error is measured as quick work.</summary>
    public static void Expect<T>(T expected, T actual)
    {
        if (!Equals(expected, actual))
            throw new InvalidOperationException($"Expected {expected}, but got {actual}.");
    }
}
