using System.Net.Mime;

namespace OrleansPbft;

/// <summary>Reaches the relay that a web server has added with <c>MapPbftRelay</c>, or a silo's <c>/v1/relay</c>.</summary>
/// <remarks>
/// HTTP cannot distinguish a dead connection from a slow call. An unanswered request is therefore resent over another
/// connection every 3 s, plus 1 s for each 4 KB of its size. The first successful response is used. A relay submits the
/// copies of a token only once.
/// </remarks>
/// <param name="http">
/// Supplies the time-out, and any credentials that the server requires. The caller disposes of it. Set its handler's
/// <see cref="SocketsHttpHandler.PooledConnectionIdleTimeout"/> to 2 s, or each dead connection in its pool costs 3 s.
/// </param>
/// <param name="address">The relay's address, such as <c>https://bank.example/relay</c>.</param>
public sealed class HttpCallRelay(HttpClient http, Uri address) : ICallRelay
{
    // A hostile relay must fill neither the memory nor a log.
    private const int MaxResponseBytes = 64 << 20;
    private const int MaxQuotedChars = 500;

    private const int SlowLinkBytesPerSecond = 4000; // a copy must not take the link from a request that is still being sent

    private static readonly TimeSpan HedgeAfter = TimeSpan.FromSeconds(3);

    internal TimeProvider Time { get; init; } = TimeProvider.System;

    /// <inheritdoc/>
    public async Task<ClientId> GetIdAsync(CancellationToken cancellationToken = default) =>
        ClientId.TryParse(
            FindMember(await HedgeAsync(address, default, mediaType: null, cancellationToken), "relay"),
            out var id
        )
            ? id
            : throw new PbftConnectionException($"There is no relay at {address}.", mayHaveExecuted: false);

    /// <inheritdoc/>
    public async Task<string> SendAsync(string token, long knownEpoch, CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(token);
        var url = address.OriginalString;
        if (knownEpoch > 0)
            url += $"{(url.Contains('?', StringComparison.Ordinal) ? '&' : '?')}epoch={knownEpoch}";
        var body = Encoding.UTF8.GetBytes(token);
        return Encoding.UTF8.GetString(
            await HedgeAsync(new(url, UriKind.RelativeOrAbsolute), body, SignedCall.MediaType, cancellationToken)
        );
    }

    /// <inheritdoc/>
    public async Task<ReadOnlyMemory<byte>> TransferAsync(
        ReadOnlyMemory<byte> request,
        CancellationToken cancellationToken = default
    )
    {
        var parts = address.OriginalString.Split('?', 2);
        parts[0] = parts[0].TrimEnd('/') + "/files";
        Uri url = new(string.Join('?', parts), UriKind.RelativeOrAbsolute);
        return await HedgeAsync(url, request, MediaTypeNames.Application.Octet, cancellationToken);
    }

    private static string? FindMember(byte[] json, string name)
    {
        try
        {
            return
                JsonElement.Parse(json) is { ValueKind: JsonValueKind.Object } members
                && members.TryGetProperty(name, out var value)
                ? $"{value}"
                : null;
        }
        catch (Exception malformed) when (malformed is JsonException or InvalidOperationException)
        {
            return null; // a proxy may answer with a page
        }
    }

    private static string Quote(string text) =>
        string.Concat(
            text.Take(MaxQuotedChars).Select(static character => char.IsControl(character) ? ' ' : character)
        );

    /// <summary>The first request stays open, because it may only be slow. Each copy replaces the one before.</summary>
    private async Task<byte[]> HedgeAsync(
        Uri url,
        ReadOnlyMemory<byte> sent,
        string? mediaType,
        CancellationToken cancellationToken
    )
    {
        using var ended = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        var delay = HedgeAfter + TimeSpan.FromSeconds(sent.Length / SlowLinkBytesPerSecond);
        var first = RequestAsync(url, sent, mediaType, ended.Token);
        for (var isFirst = true; ; isFirst = false)
        {
            using var replaced = CancellationTokenSource.CreateLinkedTokenSource(ended.Token);
            var due = Task.Delay(delay, Time, replaced.Token);
            var newest = isFirst ? first : RequestAsync(url, sent, mediaType, replaced.Token);
            var winner = await Task.WhenAny(first, newest, due);
            if (winner != first && winner.Exception is not null) // a copy has failed, but the first may still succeed
                winner = await Task.WhenAny(first, due);
            await (winner == due ? replaced : ended).CancelAsync();
            if (winner is Task<byte[]> answer)
                return await answer;
            cancellationToken.ThrowIfCancellationRequested();
        }
    }

    /// <param name="mediaType">Null to ask for the relay's id.</param>
    private async Task<byte[]> RequestAsync(
        Uri url,
        ReadOnlyMemory<byte> sent,
        string? mediaType,
        CancellationToken cancellationToken
    )
    {
        using var request = new HttpRequestMessage(mediaType is null ? HttpMethod.Get : HttpMethod.Post, url);
        if (mediaType is not null)
            request.Content = new ReadOnlyMemoryContent(sent) { Headers = { ContentType = new(mediaType) } };
        using var response = await http.SendAsync(request, HttpCompletionOption.ResponseHeadersRead, cancellationToken);
        using var timeout = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        timeout.CancelAfter(http.Timeout); // the client's own ends with the headers
        await response.Content.LoadIntoBufferAsync(MaxResponseBytes, timeout.Token);
        var body = await response.Content.ReadAsByteArrayAsync(cancellationToken);
        if (response.IsSuccessStatusCode)
            return body;
        var status = (int)response.StatusCode;
        var problem = $"{address} answered with {status}. {Quote(FindMember(body, "detail") ?? "")}";
        throw status is >= 400 and < 500
            ? new PbftRefusedException(status, "refused", problem)
            : new PbftConnectionException(problem, mayHaveExecuted: true);
    }
}
