using System.Text.Json.Serialization.Metadata;

namespace OrleansPbft.Client;

/// <summary>Sends requests to the HTTP API of a silo, and reads its answers.</summary>
internal static class SiloHttp
{
    private const int MaxDocumentBytes = 4 << 20; // four times the size of a trace document for 64 replicas
    private const string InDoubt = "The request may have run.";

    private static readonly TimeSpan GetTimeout = TimeSpan.FromSeconds(10);

    private static readonly AsyncLocal<string?> CurrentToken = new();

    /// <summary>
    /// The bearer token for requests that only the operator may send, or null. The token must equal the silo's setting
    /// <c>Pbft:Http:Token</c>. It lasts until the asynchronous method that has set it ends, so the token of one command
    /// never reaches the silo of the next.
    /// </summary>
    /// <exception cref="InvalidDataException">The value, without the white space around it, is not one token.</exception>
    public static string? Token
    {
        get => CurrentToken.Value;
        set =>
            CurrentToken.Value = value?.Trim() switch
            {
                null or "" => null,
                var token when !token.AsSpan().ContainsAnyExceptInRange('!', '~') => token,
                _ => throw new InvalidDataException(
                    "Pbft__Client__Token, or the folder's file token, must give one token of visible ASCII characters. Leave out any name, and other operators' lines."
                ),
            };
    }

    /// <summary>Creates a handler for the HTTP API. The caller disposes it.</summary>
    /// <param name="timeout">The caller's time-out for connecting, if that is not 10 s.</param>
    public static SocketsHttpHandler CreateHandler(TimeSpan? timeout = null) =>
        Dialer.Configure(TlsPolicy.CreateApiHandler(), timeout ?? GetTimeout);

    /// <summary>Creates a request that only the silo's operator may send.</summary>
    public static HttpRequestMessage CreateRequest(HttpMethod method, Uri endpoint, string path)
    {
        var token = FindToken(ref endpoint);
        return new(method, new Uri(endpoint, path))
        {
            Headers = { Authorization = token is null ? null : new("Bearer", token) },
        };
    }

    /// <summary>Gets <see cref="Token"/>, or else the operator's token of this account's silo at the endpoint.</summary>
    /// <inheritdoc cref="LocalTokens.Find" path="/param"/>
    public static string? FindToken(ref Uri endpoint) =>
        Token ?? LocalTokens.Find(ref endpoint, LocalTokens.Folder)?.Operator;

    /// <summary>Gets a document that is open to everybody. The silo is not sent the token.</summary>
    /// <exception cref="PbftConnectionException">The endpoint cannot be reached, or is not a silo.</exception>
    public static async Task<byte[]> GetPublicAsync(
        Uri endpoint,
        string path,
        int maxBytes,
        CancellationToken cancellationToken
    )
    {
        using var request = new HttpRequestMessage(HttpMethod.Get, new Uri(endpoint, path));
        using var response = await SendAsync(request, endpoint, maxBytes, cancellationToken);
        return response.IsSuccessStatusCode
            ? await response.Content.ReadAsByteArrayAsync(cancellationToken)
            : throw Failure(
                $"{endpoint} answers {(int)response.StatusCode} to GET {path}: it is not a silo of OrleansPbft. Give the silo's address."
            );
    }

    /// <summary>Sends a request as the silo's operator, and returns the body of its answer.</summary>
    /// <param name="json">The body to send; null for none.</param>
    /// <exception cref="PbftRefusedException">The silo refuses. The message says why.</exception>
    /// <exception cref="PbftConnectionException">The endpoint cannot be reached, or is not a silo.</exception>
    public static async Task<byte[]> AskAsync(
        HttpMethod method,
        Uri endpoint,
        string path,
        byte[]? json,
        CancellationToken cancellationToken
    )
    {
        using var request = CreateRequest(method, endpoint, path);
        if (json is not null)
            request.Content = new ByteArrayContent(json) { Headers = { ContentType = new("application/json") } };
        using var response = await SendAsync(request, endpoint, MaxDocumentBytes, cancellationToken);
        return response.IsSuccessStatusCode
            ? await response.Content.ReadAsByteArrayAsync(cancellationToken)
            : throw await RefusalAsync(response, endpoint, path, cancellationToken);
    }

    /// <summary>Gets a document as the silo's operator.</summary>
    /// <inheritdoc cref="AskAsync" path="/exception"/>
    public static async Task<T> GetAsync<T>(Uri endpoint, string path, JsonTypeInfo<T> type, CancellationToken stop) =>
        Read(await AskAsync(HttpMethod.Get, endpoint, path, json: null, stop), type, endpoint, path);

    /// <summary>Creates the exception for an answer that is not a success.</summary>
    public static async Task<PbftException> RefusalAsync(
        HttpResponseMessage response,
        Uri endpoint,
        string path,
        CancellationToken cancellationToken
    )
    {
        var status = (int)response.StatusCode;
        var (method, problem) = (response.RequestMessage?.Method, await ReadProblemAsync(response, cancellationToken));
        // A silo that has failed, or a proxy that has lost its answer, does not know whether the request has run.
        var mayHaveExecuted = method != HttpMethod.Get && (problem?.MayHaveExecuted ?? status >= 500);
        if (problem is not { Code: { } code, Detail: { } detail })
            return new PbftConnectionException(
                $"{endpoint} answers {status} to {method} {path}: it is not a silo of OrleansPbft. {(mayHaveExecuted ? InDoubt : "Give the silo's address.")}",
                mayHaveExecuted
            );
        return code switch
        {
            _ when !mayHaveExecuted => new PbftRefusedException(status, code, detail),
            "no-quorum" => new PbftTimeoutException(detail, mayHaveExecuted),
            "busy" => new PbftBusyException(detail, response.Headers.RetryAfter?.Delta ?? default, mayHaveExecuted),
            _ => new PbftConnectionException(detail, mayHaveExecuted),
        };
    }

    private static async Task<HttpResponseMessage> SendAsync(
        HttpRequestMessage request,
        Uri endpoint,
        int maxBytes,
        CancellationToken cancellationToken
    )
    {
        var timeout = request.Method == HttpMethod.Get ? GetTimeout : TimeLimits.CallThroughSilo;
        using var handler = CreateHandler();
        // The kind of a failure proves nothing: .NET may connect again after it has sent the request, and fail there.
        var mayHaveExecuted = false;
        handler.PlaintextStreamFilter = (connection, _) =>
        {
            mayHaveExecuted = request.Method != HttpMethod.Get;
            return new(connection.PlaintextStream);
        };
        using var http = new HttpClient(handler) { Timeout = timeout, MaxResponseContentBufferSize = maxBytes };
        try
        {
            // This also reads the content, up to that limit.
            return await http.SendAsync(request, cancellationToken);
        }
        catch (Exception e) when (IsConnectionFailure(e))
        {
            throw mayHaveExecuted
                ? new PbftConnectionException($"The connection to {endpoint} was lost. {InDoubt}", mayHaveExecuted, e)
                : Failure(DescribeUnreachable(endpoint, e), e);
        }
        catch (OperationCanceledException e) when (!cancellationToken.IsCancellationRequested)
        {
            throw new PbftConnectionException(
                $"{endpoint} did not answer within {timeout.TotalSeconds:0} s. {(mayHaveExecuted ? InDoubt : "Is it the silo's address?")}",
                mayHaveExecuted,
                e
            );
        }
    }

    /// <summary>Reads the JSON document in a body.</summary>
    /// <exception cref="PbftConnectionException">The body is not that document.</exception>
    /// <remarks>Set <paramref name="isOfChange"/> if the request changes something, and so may have executed.</remarks>
    public static T Read<T>(byte[] body, JsonTypeInfo<T> type, Uri endpoint, string path, bool isOfChange = false)
    {
        try
        {
            return JsonSerializer.Deserialize(body, type) ?? throw new JsonException("The JSON value is null.");
        }
        catch (JsonException e)
        {
            throw new PbftConnectionException(
                $"The answer of {endpoint} to {path} is not that of a silo: {e.Message}",
                isOfChange,
                e
            );
        }
    }

    private static async Task<ProblemDocument?> ReadProblemAsync(
        HttpResponseMessage response,
        CancellationToken cancellationToken
    )
    {
        if (response.Content.Headers.ContentLength > MaxDocumentBytes)
            return null;
        try
        {
            return JsonSerializer.Deserialize(
                await response.Content.ReadAsByteArrayAsync(cancellationToken),
                ProblemJson.Default.ProblemDocument
            );
        }
        catch (JsonException)
        {
            return null; // the caller reports that the endpoint is not a silo
        }
    }

    /// <summary>Returns true if an <see cref="HttpClient"/> request failed to connect, or lost its connection.</summary>
    /// <remarks>.NET 10 does not wrap the socket's error if the connection is reset just after it was made.</remarks>
    public static bool IsConnectionFailure(Exception failure) => failure is HttpRequestException or SocketException;

    /// <summary>The exception for a request to the HTTP API that changes nothing or was not sent, and has no valid answer.</summary>
    public static PbftConnectionException Failure(string message, Exception? cause = null) =>
        new(message, mayHaveExecuted: false, cause);

    /// <summary>Says why no connection to an address was made: nobody listens there, or the TLS handshake failed.</summary>
    public static string DescribeUnreachable(Uri endpoint, Exception? cause)
    {
        var address = endpoint.GetLeftPart(UriPartial.Authority);
        return cause is HttpRequestException { HttpRequestError: HttpRequestError.SecureConnectionError }
                ? $"The TLS handshake with {address} failed: {cause.GetBaseException().Message.TrimEnd('.')}. "
                    + "The server needs a certificate for that name from an authority that this system trusts, and must send the whole chain."
            : cause is not null && !endpoint.IsLoopback
                ? $"{address} cannot be reached: {cause.GetBaseException().Message.TrimEnd('.')}."
            : $"No cluster answers at {address}. Start one: {LaunchCommands.Silo}";
    }
}

/// <summary>The properties of a silo's problem details (RFC 9457) that clients read.</summary>
/// <param name="Code">The machine-readable kind of error.</param>
/// <param name="MayHaveExecuted">Null if the silo does not say.</param>
internal sealed record ProblemDocument(string? Code, string? Detail, bool? MayHaveExecuted = null);

[JsonSourceGenerationOptions(PropertyNamingPolicy = JsonKnownNamingPolicy.CamelCase)]
[JsonSerializable(typeof(ProblemDocument))]
internal sealed partial class ProblemJson : JsonSerializerContext;
