using System.Net.Http.Headers;
using System.Text.Json;
using OrleansPbft.Client;

namespace OrleansPbft;

/// <summary>Reaches the relay that a web server has added with <c>MapPbftRelay</c>, or a silo's <c>/v1/relay</c>.</summary>
/// <param name="http">Has the time-out, and whatever credentials the server demands. The caller disposes of it.</param>
/// <param name="address">The relay's address, such as <c>https://bank.example/relay</c>.</param>
public sealed class HttpCallRelay(HttpClient http, Uri address) : ICallRelay
{
    // A hostile relay must fill neither the memory nor a log.
    private const int MaxResponseBytes = 64 << 20;
    private const int MaxQuotedChars = 500;

    /// <inheritdoc/>
    public async Task<ClientId> GetIdAsync(CancellationToken cancellationToken = default)
    {
        using var request = new HttpRequestMessage(HttpMethod.Get, address);
        return ClientId.TryParse(FindMember(await RequestAsync(request, cancellationToken), "relay"), out var id)
            ? id
            : throw new PbftConnectionException($"There is no relay at {address}.", mayHaveExecuted: false);
    }

    /// <inheritdoc/>
    public async Task<string> SendAsync(string token, CancellationToken cancellationToken = default)
    {
        using var request = new HttpRequestMessage(HttpMethod.Post, address);
        request.Content = new StringContent(token, new MediaTypeHeaderValue(SignedCall.MediaType));
        return await RequestAsync(request, cancellationToken);
    }

    private static string? FindMember(string json, string name)
    {
        try
        {
            return
                JsonElement.Parse(json) is { ValueKind: JsonValueKind.Object } members
                && members.TryGetProperty(name, out var value)
                ? $"{value}"
                : null;
        }
        catch (JsonException)
        {
            return null; // a proxy may answer with a page
        }
    }

    private static string Quote(string text) =>
        string.Concat(
            text.Take(MaxQuotedChars).Select(static character => char.IsControl(character) ? ' ' : character)
        );

    private async Task<string> RequestAsync(HttpRequestMessage request, CancellationToken cancellationToken)
    {
        using var response = await http.SendAsync(request, HttpCompletionOption.ResponseHeadersRead, cancellationToken);
        using var timeout = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        timeout.CancelAfter(http.Timeout); // the client's own ends with the headers
        await response.Content.LoadIntoBufferAsync(MaxResponseBytes, timeout.Token);
        var body = await response.Content.ReadAsStringAsync(cancellationToken);
        return response.IsSuccessStatusCode
            ? body
            : throw new PbftConnectionException(
                $"{address} answered with {(int)response.StatusCode}. {Quote(FindMember(body, "detail") ?? "")}",
                mayHaveExecuted: true
            );
    }
}
