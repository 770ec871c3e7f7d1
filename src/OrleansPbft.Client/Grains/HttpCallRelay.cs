using System.Net.Http.Headers;
using System.Text.Json;
using OrleansPbft.Client;

namespace OrleansPbft;

/// <summary>Reaches the relay that a web server has added with <c>MapPbftRelay</c>, or a silo's <c>/v1/relay</c>.</summary>
/// <param name="http">Has the time-out, and whatever credentials the server demands. The caller disposes of it.</param>
/// <param name="address">The relay's address, such as <c>https://bank.example/relay</c>.</param>
public sealed class HttpCallRelay(HttpClient http, Uri address) : ICallRelay
{
    /// <inheritdoc/>
    public async Task<ClientId> GetIdAsync(CancellationToken cancellationToken = default)
    {
        using var response = await http.GetAsync(address, cancellationToken);
        return ClientId.TryParse(FindMember(await ReadAsync(response, cancellationToken), "relay"), out var id)
            ? id
            : throw new PbftConnectionException($"There is no relay at {address}.", mayHaveExecuted: false);
    }

    /// <inheritdoc/>
    public async Task<string> SendAsync(string token, CancellationToken cancellationToken = default)
    {
        using var content = new StringContent(token, new MediaTypeHeaderValue(SignedCall.MediaType));
        using var response = await http.PostAsync(address, content, cancellationToken);
        return await ReadAsync(response, cancellationToken);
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

    private async Task<string> ReadAsync(HttpResponseMessage response, CancellationToken cancellationToken)
    {
        var body = await response.Content.ReadAsStringAsync(cancellationToken);
        return response.IsSuccessStatusCode
            ? body
            : throw new PbftConnectionException(
                $"{address} answered with {(int)response.StatusCode}. {FindMember(body, "detail")}",
                mayHaveExecuted: true
            );
    }
}
