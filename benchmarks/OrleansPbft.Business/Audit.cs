using System.Numerics;

namespace OrleansPbft.Business;

/// <summary>The checks that fail a run if the cluster's data differs from what the load process expects.</summary>
internal static class Audit
{
    public static void Expect<T>(string what, T expected, T actual)
    {
        if (!Equals(expected, actual))
            throw new InvalidOperationException($"Expected {expected} as the {what}, but found {actual}.");
    }

    /// <param name="calls">A lazy sequence, so that each call begins when the previous call has returned.</param>
    public static async Task ExpectSumAsync<T>(string what, long expected, IEnumerable<Task<T>> calls)
        where T : IBinaryInteger<T>
    {
        var actual = 0L;
        foreach (var call in calls)
            actual += long.CreateChecked(await call);
        Expect($"sum of the {what}", expected, actual);
    }

    /// <param name="size">How many keys one call creates or audits. The default is well within a call's limits.</param>
    public static IEnumerable<(int First, int Count)> Pages(int total, int size = 500) =>
        Enumerable.Range(0, total).Chunk(size).Select(static page => (page[0], page.Length));
}
