namespace OrleansPbft.Server;

/// <summary>The query parameter <c>epoch</c>, in which connecting peers and clients give the number of their epoch.</summary>
internal static class EpochParameter
{
    private static readonly TimeSpan MaxWait = TimeSpan.FromSeconds(1);

    /// <summary>Reads the parameter; null if it is missing or not a number.</summary>
    public static long? Read(HttpContext context) =>
        long.TryParse(context.Request.Query["epoch"], CultureInfo.InvariantCulture, out var epoch) ? epoch : null;

    /// <summary>
    /// Briefly holds a caller that is one epoch ahead, until this silo has entered that epoch too. A refusal would cost
    /// both sides a second TLS handshake, and so prolong the change of epoch for which all clients wait.
    /// </summary>
    public static async Task WaitIfNextAsync(HttpContext context, long own, Task followed, TimeProvider time)
    {
        if (Read(context) == own + 1)
            await followed
                .WaitAsync(MaxWait, time, context.RequestAborted)
                .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
    }
}
