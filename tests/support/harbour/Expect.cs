using System.Diagnostics;

namespace Harbour;

/// <summary>A check of the application has failed.</summary>
internal sealed class UnexpectedValueException(string message) : Exception(message);

/// <summary>Compares what the cluster answers with what the application has done.</summary>
internal static class Expect
{
    /// <summary>Only ends a run that hangs.</summary>
    public static readonly TimeSpan Patience = TimeSpan.FromMinutes(3);

    public static void Equal<T>(string subject, T expected, T actual)
    {
        if (!EqualityComparer<T>.Default.Equals(expected, actual))
            throw new UnexpectedValueException($"{subject}: expected '{expected}', but got '{actual}'.");
    }

    /// <summary>Waits until scheduled work has led to a value.</summary>
    public static async Task EventuallyAsync<T>(string subject, T expected, Func<Task<T>> read)
    {
        var waited = Stopwatch.StartNew();
        T actual;
        while (!EqualityComparer<T>.Default.Equals(expected, actual = await read()) && waited.Elapsed < Patience)
            await Task.Delay(200);
        Equal(subject, expected, actual);
    }

    public static async Task ThrowsAsync<TException>(string subject, Func<Task> call)
        where TException : Exception
    {
        try
        {
            await call();
        }
        catch (TException)
        {
            return;
        }

        throw new UnexpectedValueException($"{subject}: expected a {typeof(TException).Name}, but it succeeded.");
    }
}
