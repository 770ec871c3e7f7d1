namespace OrleansPbft.Admin;

/// <summary>
/// The JSON of <c>GET /v1/outbox</c>: one page of the requests to external systems that grains have addressed to a
/// silo's member, the oldest first.
/// </summary>
/// <param name="Next">What to pass as <c>after</c> for the next page; null if this is the last page.</param>
internal sealed record OutboxDocument(OutboxRequestDocument[] Requests, string? Next = null)
{
    public const string Path = "/v1/outbox";

    /// <summary>A request is up to 96 KiB long as JSON, and the console reads documents of up to 4 MiB.</summary>
    public const int PageSize = 32;

    public static IAsyncEnumerable<OutboxRequestDocument> FetchAsync(Uri silo, CancellationToken cancelled) =>
        PagedList.FetchAsync(
            silo,
            Path,
            StatusJson.Default.OutboxDocument,
            static page => (page.Requests, page.Next),
            cancelled
        );
}

/// <summary>A request that waits in the outbox.</summary>
/// <param name="Type">The full name or the alias of the request's class, which selects the handler.</param>
/// <param name="Members">The members that have not answered.</param>
/// <param name="Attempts">How many attempts this silo has begun since it started.</param>
/// <param name="LastError">Why the last failed attempt has failed; null if none has.</param>
internal sealed record OutboxRequestDocument(
    Guid Id,
    string Type,
    string Grain,
    string Key,
    JsonElement Data,
    string[] Members,
    DateTimeOffset Sent,
    int Attempts,
    DateTimeOffset? Deadline = null,
    string? LastError = null
);

/// <summary>The body of <c>POST /v1/outbox/end</c>.</summary>
/// <param name="Reason">The error message that the grains receive.</param>
internal sealed record OutboxEndRequest(Guid[] Ids, string Reason)
{
    public const string Path = "/v1/outbox/end";

    /// <summary>Ends the requests page by page, as the silo's operator.</summary>
    /// <param name="onPage">Gets the ended requests of each page, which are final even if a later page fails.</param>
    public async Task SendAsync(Uri silo, Action<Guid[]> onPage, CancellationToken cancelled)
    {
        foreach (var page in Ids.Chunk(OutboxDocument.PageSize))
        {
            var body = JsonSerializer.SerializeToUtf8Bytes(new(page, Reason), StatusJson.Default.OutboxEndRequest);
            var answer = await SiloHttp.AskAsync(HttpMethod.Post, silo, Path, body, cancelled);
            onPage(SiloHttp.Read(answer, StatusJson.Default.OutboxEndAnswer, silo, Path, isOfChange: true).Ended);
        }
    }
}

/// <summary>The JSON that answers <c>POST /v1/outbox/end</c>.</summary>
/// <param name="Ended">The ids of the requests that were waiting for the silo's member.</param>
internal sealed record OutboxEndAnswer(Guid[] Ended);

/// <summary>The JSON that answers <c>POST /v1/outbox/release</c>.</summary>
/// <param name="WasHeld">False if the outbox was running already.</param>
internal sealed record OutboxReleaseAnswer(bool WasHeld)
{
    public const string Path = "/v1/outbox/release";

    public static async Task<OutboxReleaseAnswer> RequestAsync(Uri silo, CancellationToken cancelled)
    {
        var answer = await SiloHttp.AskAsync(HttpMethod.Post, silo, Path, json: null, cancelled);
        return SiloHttp.Read(answer, StatusJson.Default.OutboxReleaseAnswer, silo, Path, isOfChange: true);
    }
}
