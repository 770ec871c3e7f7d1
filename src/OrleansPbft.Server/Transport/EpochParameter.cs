using System.Globalization;

namespace OrleansPbft.Server;

/// <summary>The parameter <c>epoch</c>, with which peers and clients open their connections.</summary>
internal static class EpochParameter
{
    private static readonly TimeSpan MaxWait = TimeSpan.FromSeconds(1);

    /// <summary>Reads it; null if it is no number.</summary>
    public static long? Read(HttpContext context) =>
        long.TryParse(context.Request.Query["epoch"], CultureInfo.InvariantCulture, out var epoch) ? epoch : null;

    /// <summary>
    /// Lets a caller that is one epoch ahead wait a moment until this silo has followed. A refusal would cost both a
    /// second TLS handshake, during the handover for which all clients wait.
    /// </summary>
    public static async Task WaitIfNextAsync(HttpContext context, long own, Task followed, TimeProvider time)
    {
        if (Read(context) == own + 1)
            await followed
                .WaitAsync(MaxWait, time, context.RequestAborted)
                .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
    }
}
