namespace OrleansPbft.Client;

/// <summary>Fetches the certificates of past epochs with <c>GET /v1/epochs</c>.</summary>
internal static class EpochSources
{
    private const int MaxPageBytes = 4 << 20;
    private static readonly TimeSpan Timeout = TimeSpan.FromSeconds(5);

    /// <summary>
    /// Returns a source that asks the silo of one member directly over TLS. The member's TLS key is not checked,
    /// because an epoch that the caller does not know may have replaced that key. The epoch certificates in the
    /// response are verified instead.
    /// </summary>
    /// <param name="own">
    /// The caller's TLS certificate. A member or a client on the access list that identifies itself does not compete
    /// with anonymous callers for the server's capacity.
    /// </param>
    public static EpochSource OfMember(Member member, X509Certificate2? own, MemberDial? dial = null) =>
        (from, cancelled) =>
            FetchAsync(
                PinnedTls.Of(member, pin: null, $"{member.Address}", own, dial).CreateHandler(Timeout),
                new($"https://{member.Address}"),
                from,
                cancelled
            );

    /// <summary>Returns a source that asks the HTTP API of a silo.</summary>
    public static EpochSource OfSilo(Uri endpoint) =>
        (from, cancelled) => FetchAsync(SiloHttp.CreateHandler(), endpoint, from, cancelled);

    /// <summary>
    /// Extends a cluster file with the valid certificates that any source supplies. The sources are asked in parallel,
    /// so a slow source does not delay the pages of the others.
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
    /// Extends a cluster file with the certificates that its members supply. Then asks the members of the newest epoch,
    /// and repeats until no further epoch is found.
    /// </summary>
    public static async Task<ClusterFile> FollowMembersAsync(
        ClusterFile file,
        KeyPair? keys,
        CancellationToken cancellationToken
    )
    {
        for (ClusterFile? asked = null; asked != file; )
        {
            asked = file;
            file = await FollowAsync(
                file,
                file.Current.Members.Select(member => OfMember(member, keys?.Certificate)),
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
        catch (Exception) // the server is untrusted, and some headers make HttpClient throw unexpected types
        {
            return []; // the caller has other sources, and retries
        }
    }
}
