namespace OrleansPbft.Admin;

/// <summary>
/// The JSON of <c>GET /v1/failed-work</c>: one page of the grains' failed work and gaps, the oldest first, and then of the
/// work that is tried again.
/// </summary>
/// <param name="Next">What to pass as <c>after</c> for the next page; null if this is the last page.</param>
internal sealed record FailedWorkPage(FailedWorkDocument[] Work, string? Next = null)
{
    public const string Path = "/v1/failed-work";
    public const int Size = 32;

    public static IAsyncEnumerable<FailedWorkDocument> FetchAsync(Uri silo, CancellationToken cancelled) =>
        PagedList.FetchAsync(
            silo,
            Path,
            StatusJson.Default.FailedWorkPage,
            static page => (page.Work, page.Next),
            cancelled
        );
}

/// <summary>Scheduled work that has failed, or the gap of a subscription.</summary>
/// <param name="Grain">The receiver's type.</param>
/// <param name="Key">The receiver's key.</param>
/// <param name="Sender">The grain that has sent the call, or has published the item; empty for other work.</param>
/// <param name="Missed">The number of items in a gap; 0 for other work.</param>
/// <param name="Discards">The members that have voted to discard it.</param>
/// <param name="Stream">The stream of an item or a gap; null for a call.</param>
/// <param name="Published">The position of the item, or of a gap's first item, in that stream.</param>
/// <param name="Member">The member that is charged for it; null for none.</param>
/// <param name="Data">The arguments as an array, or the item. Null for other work, and for more than 16 KiB.</param>
/// <param name="Title">Names work that is tried again by itself, such as "The reminder Month/2026-01.close"; otherwise null.</param>
/// <param name="NextAttempt">When that work is tried again; null for work that waits for a member.</param>
internal sealed record FailedWorkDocument(
    string Id,
    string Grain,
    string Key,
    string Method,
    string Sender,
    DateTimeOffset Since,
    string Error,
    long Missed,
    string[] Discards,
    string? Stream = null,
    string? Published = null,
    string? Member = null,
    JsonElement? Data = null,
    string? Title = null,
    DateTimeOffset? NextAttempt = null
);

/// <summary>The body of <c>POST /v1/failed-work/retry</c> and <c>POST /v1/failed-work/discard</c>.</summary>
internal sealed record FailedWorkRequest(string[] Ids)
{
    public const string RetryPath = FailedWorkPage.Path + "/retry";
    public const string DiscardPath = FailedWorkPage.Path + "/discard";

    /// <summary>Sends up to <see cref="FailedWorkPage.Size"/> ids, as the silo's operator.</summary>
    public async Task<FailedWorkResult[]> SendAsync(Uri silo, string path, CancellationToken cancelled)
    {
        var body = JsonSerializer.SerializeToUtf8Bytes(this, StatusJson.Default.FailedWorkRequest);
        var answer = await SiloHttp.AskAsync(HttpMethod.Post, silo, path, body, cancelled);
        return SiloHttp.Read(answer, StatusJson.Default.FailedWorkAnswer, silo, path, isOfChange: true).Results;
    }
}

/// <summary>The JSON that answers a <see cref="FailedWorkRequest"/>, with a result for each id.</summary>
internal sealed record FailedWorkAnswer(FailedWorkResult[] Results);

/// <param name="HasEnded">True if the work has run, or is discarded.</param>
/// <param name="MissingVotes">How many more members must discard the work.</param>
/// <param name="Error">Why the work has not run, is not discarded, or still fails; otherwise null.</param>
internal sealed record FailedWorkResult(string Id, bool HasEnded, int MissingVotes, string? Error = null);
