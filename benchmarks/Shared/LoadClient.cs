namespace OrleansPbft.Benchmarks;

/// <summary>Connects the load programs, which are also compiled against the client library of a baseline.</summary>
internal static class LoadClient
{
    private static readonly TimeSpan Timeout = TimeSpan.FromMinutes(2);

    /// <param name="where">A client folder, or the address of a silo.</param>
    public static Task<PbftClient> ConnectAsync(string where) =>
#if BEFORE_RC3
        PbftClient.ConnectAsync(where, new() { RequestTimeout = Timeout });
#else
        PbftClient.ConnectAsync(
            Directory.Exists(where)
                ? new() { Folder = where, RequestTimeout = Timeout }
                : new() { Endpoint = where, RequestTimeout = Timeout }
        );
#endif
}
