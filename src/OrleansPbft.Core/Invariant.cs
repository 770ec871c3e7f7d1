namespace OrleansPbft.Core;

/// <summary>
/// Asserts what this code itself guarantees. A violation is a bug: it throws an <see cref="UnreachableException"/>,
/// and the host halts the replica. A <see cref="ServiceJob"/> changes no state, so there only the job is abandoned.
/// </summary>
/// <remarks>
/// An invariant follows from checks that this replica has made itself, never from the honesty of others or the health
/// of a disk. Otherwise one message could halt every replica. Checks run in every build, so on the path of a request
/// they take constant time and allocate nothing.
/// </remarks>
internal static class Invariant
{
    /// <summary>Is told of each violation on this thread, before any code can catch the exception.</summary>
    [field: ThreadStatic]
    public static Action<string>? OnViolated { get; set; }

    public static void Require([DoesNotReturnIf(false)] bool holds, string invariant)
    {
        if (!holds)
            Fail(invariant);
    }

    public static void RequireEqual<T>(T actual, T expected, string invariant)
        where T : IEquatable<T>
    {
        if (!actual.Equals(expected))
            Fail(invariant, "", expected, actual);
    }

    public static void RequireAbove<T>(T actual, T bound, string invariant)
        where T : IComparable<T>
    {
        if (actual.CompareTo(bound) <= 0)
            Fail(invariant, "more than ", bound, actual);
    }

    public static void RequireAtLeast<T>(T actual, T min, string invariant)
        where T : IComparable<T>
    {
        if (actual.CompareTo(min) < 0)
            Fail(invariant, "at least ", min, actual);
    }

    public static void RequireAtMost<T>(T actual, T max, string invariant)
        where T : IComparable<T>
    {
        if (actual.CompareTo(max) > 0)
            Fail(invariant, "at most ", max, actual);
    }

    [DoesNotReturn]
    private static void Fail<T>(string invariant, string relation, T expected, T actual) =>
        Fail($"{invariant} (expected {relation}{expected}, found {actual})");

    [DoesNotReturn]
    private static void Fail(string invariant)
    {
        var message = $"Invariant violated: {invariant}.";
        OnViolated?.Invoke(message);
        throw new UnreachableException(message);
    }
}
