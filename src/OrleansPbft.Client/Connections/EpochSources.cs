using OrleansPbft.Cryptography;

namespace OrleansPbft.Client;

/// <summary>The places that serve the certificates of past epochs.</summary>
internal static class EpochSources
{
    private const int MaxPageBytes = 4 << 20;
    private static readonly TimeSpan Timeout = TimeSpan.FromSeconds(5);

    /// <summary>A member of a federation. Its key is not checked, because it may be newer than the caller knows.</summary>
    public static EpochSource OfMember(ReplicaAddress address) =>
        (from, cancelled) =>
            FetchAsync(
                new PinnedTls(pin: null, $"{address}").CreateHandler(Timeout),
                new($"https://{address}"),
                from,
                cancelled
            );

    /// <summary>A silo's HTTP API.</summary>
    public static EpochSource OfSilo(Uri endpoint) =>
        (from, cancelled) =>
            FetchAsync(new SocketsHttpHandler { UseProxy = !endpoint.IsLoopback }, endpoint, from, cancelled);

    /// <summary>Adds to a file what one source can prove.</summary>
    public static async Task<ClusterFile> FollowAsync(
        this EpochSource source,
        ClusterFile file,
        CancellationToken cancellationToken
    )
    {
        while (true)
        {
            var before = file.Current.Epoch;
            file = file.WithProven(await source(before, cancellationToken));
            if (file.Current.Epoch - before < ClusterFile.PageSize)
                return file;
        }
    }

    /// <summary>Adds to a file what any of its members can prove, and then what the members that it has learned of can.</summary>
    public static async Task<ClusterFile> FollowMembersAsync(ClusterFile file, CancellationToken cancellationToken)
    {
        var answers = await Task.WhenAll(
            file.Current.Members.Select(one => OfMember(one.Address).FollowAsync(file, cancellationToken))
        );
        var newest = answers.Aggregate(file, static (newest, one) => newest.Newest(one));
        return newest.Current.Epoch == file.Current.Epoch ? file : await FollowMembersAsync(newest, cancellationToken);
    }

    private static async Task<EpochCertificate[]> FetchAsync(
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
        catch (Exception failure) when (failure is HttpRequestException or OperationCanceledException)
        {
            return []; // whoever asks has other sources, and asks again
        }
    }
}
