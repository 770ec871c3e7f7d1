using System.Runtime.CompilerServices;

namespace OrleansPbft.Tests;

/// <summary>Waits until other threads or processes reach a state by themselves.</summary>
internal static class Poll
{
    private static readonly TimeSpan Pause = TimeSpan.FromMilliseconds(50); // limits the load of polling

    /// <summary>Waits until a condition holds, without blocking a thread.</summary>
    public static Task UntilAsync(Func<bool> holds, [CallerArgumentExpression(nameof(holds))] string condition = "") =>
        UntilNoneAsync(() => Task.FromResult(holds() ? null : condition));

    /// <summary>Asks until the answer is null. If that takes too long, the error has the last answer.</summary>
    /// <param name="obstacle">Says what is still missing; null if nothing is.</param>
    /// <param name="limit">How long to wait; <see cref="SafetyNet.Limit"/> if not given.</param>
    public static async Task UntilNoneAsync(Func<Task<string?>> obstacle, TimeSpan? limit = null)
    {
        using var late = CancellationTokenSource.CreateLinkedTokenSource(TestContext.Current.CancellationToken);
        late.CancelAfter(limit ?? SafetyNet.Limit);
        using var pace = new PeriodicTimer(Pause);
        while (await obstacle() is { } what)
        {
            try
            {
                await pace.WaitForNextTickAsync(late.Token);
            }
            catch (OperationCanceledException) when (!TestContext.Current.CancellationToken.IsCancellationRequested)
            {
                throw new TimeoutException($"Waited in vain: {what}");
            }
        }
    }
}
