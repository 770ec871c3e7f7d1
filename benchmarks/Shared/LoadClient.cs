namespace OrleansPbft.Benchmarks;

/// <summary>Connects the load programs, which are also compiled against the client library of a baseline.</summary>
internal static class LoadClient
{
    private static readonly TimeSpan Timeout = TimeSpan.FromMinutes(2);

    /// <param name="where">A client folder, or the address of a silo.</param>
    /// <param name="keyFile">The client's key; by default the one in the folder.</param>
    public static Task<PbftClient> ConnectAsync(string where, string? keyFile = null) =>
        PbftClient.ConnectAsync(
            new()
            {
                Folder = Directory.Exists(where) ? where : null,
                Endpoints = Directory.Exists(where) ? [] : [new(where)],
                KeyFile = keyFile,
                RequestTimeout = Timeout,
                MaxWaitingCalls = 1_000_000, // an open loop's excess should show as latency
            }
        );
}
