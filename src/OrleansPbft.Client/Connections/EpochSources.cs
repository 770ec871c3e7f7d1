using System.Security.Cryptography.X509Certificates;
using OrleansPbft.Security;
using OrleansPbft.Services;

namespace OrleansPbft.Client;

/// <summary>Fetches the certificates of past epochs with <c>GET /v1/epochs</c>.</summary>
internal static class EpochSources
{
    private const int MaxPageBytes = 4 << 20;
    private static readonly TimeSpan Timeout = TimeSpan.FromSeconds(5);

    /// <summary>
    /// A member of a federation. Its key is not checked, because it may be newer than the caller knows.
    /// </summary>
    /// <param name="own">Proves who asks. So a member or a listed client does not compete with strangers.</param>
    public static EpochSource OfMember(ReplicaAddress address, X509Certificate2? own) =>
        (from, cancelled) =>
            FetchAsync(
                new PinnedTls(pin: null, $"{address}", own).CreateHandler(Timeout),
                new($"https://{address}"),
                from,
                cancelled
            );

    /// <summary>A silo's HTTP API.</summary>
    public static EpochSource OfSilo(Uri endpoint) =>
        (from, cancelled) =>
            FetchAsync(TlsPolicy.CreateApiHandler(useProxy: !endpoint.IsLoopback), endpoint, from, cancelled);

    /// <summary>
    /// Adds to a file what any of the sources can prove. All are asked at once, so a slow one holds up no page.
    /// </summary>
    public static async Task<ClusterFile> FollowAsync(
        ClusterFile file,
        IEnumerable<EpochSource> sources,
        CancellationToken cancellationToken
    )
    {
        var gate = new Lock(); // guards the file
        await Task.WhenAll(sources.Select(AskAsync));
        return file;

        async Task AskAsync(EpochSource source)
        {
            var (from, hasMore) = (file.Current.Epoch, true);
            while (hasMore)
            {
                var page = await source(from, cancellationToken);
                lock (gate)
                {
                    file = file.WithProven([.. page.Skip((int)(file.Current.Epoch - from))]);
                    hasMore = page.Length >= ClusterFile.PageSize && file.Current.Epoch > from;
                    from = file.Current.Epoch;
                }
            }
        }
    }

    /// <summary>
    /// Adds to a file what any of its members can prove, and then what the members that it has learned of can.
    /// </summary>
    public static async Task<ClusterFile> FollowMembersAsync(
        ClusterFile file,
        KeyPair? keys,
        CancellationToken cancellationToken
    )
    {
        using var own = keys is null ? null : TlsCertificate.Create(keys);
        for (ClusterFile? asked = null; asked != file; )
        {
            asked = file;
            file = await FollowAsync(
                file,
                file.Current.Members.Select(one => OfMember(one.Address, own)),
                cancellationToken
            );
        }

        return file;
    }

    internal static async Task<EpochCertificate[]> FetchAsync(
        HttpMessageHandler handler,
        Uri server,
        long from,
        CancellationToken cancellationToken
    )
    {
        using var http = new HttpClient(handler) { Timeout = Timeout, MaxResponseContentBufferSize = MaxPageBytes };
        try
        {
            return EpochCertificate.DecodePage(
                await http.GetByteArrayAsync(
                    new Uri(server, $"{ClusterFile.EpochsPath}?from={from}"),
                    cancellationToken
                )
            );
        }
        catch (Exception) // anybody may answer here, and HttpClient throws other types than its own for some headers
        {
            return []; // whoever asks has other sources, and asks again
        }
    }
}
