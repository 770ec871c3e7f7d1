namespace OrleansPbft.Tests;

/// <summary>
/// A time limit for everything that a test waits for. If something never comes, the test fails and the run continues.
/// </summary>
internal static class SafetyNet
{
    public static readonly TimeSpan Limit = TimeSpan.FromSeconds(60);

    public static Task InTime(this Task task) => task.WaitAsync(Limit, TestContext.Current.CancellationToken);

    public static Task<T> InTime<T>(this Task<T> task) => task.WaitAsync(Limit, TestContext.Current.CancellationToken);

    public static Task<T> InTime<T>(this ValueTask<T> task) => task.AsTask().InTime();

    /// <summary>
    /// Makes a call that must time out after it has tried its connections. The time-out grows until it suffices for
    /// that, because a slow machine connects late, and Windows takes seconds to report a refused connection.
    /// </summary>
    /// <param name="call">Makes the call with a time-out in seconds.</param>
    /// <returns>The outcome of the last attempt.</returns>
    public static async Task<T> TimeOutAsync<T>(Func<double, Task<T>> call, Func<T, bool> wasTooShort)
    {
        for (var seconds = 0.25; ; seconds *= 2)
        {
            var outcome = await call(seconds);
            if (!wasTooShort(outcome) || seconds > Limit.TotalSeconds / 4)
                return outcome;
        }
    }
}
