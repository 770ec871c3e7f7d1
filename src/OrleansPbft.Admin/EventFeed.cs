using System.Globalization;
using System.Runtime.CompilerServices;
using System.Text;
using OrleansPbft.Client;
using OrleansPbft.Core;

namespace OrleansPbft.Admin;

/// <summary>Follows the events at the replicas of a silo (<c>GET /v1/events</c>).</summary>
internal static class EventFeed
{
    private static readonly TimeSpan ConnectTimeout = TimeSpan.FromSeconds(10);

    /// <summary>Returns events as they happen, until the silo ends the stream or the connection is lost.</summary>
    /// <param name="after">
    /// The id of the last event that the caller has seen. 0 starts with the oldest retained event.
    /// </param>
    /// <exception cref="PbftRefusedException">The silo does not record events, or has too many listeners.</exception>
    /// <exception cref="PbftConnectionException">
    /// The silo cannot be reached, the response is not a valid event stream, or the connection fails.
    /// </exception>
    public static async IAsyncEnumerable<EventDocument> FollowAsync(
        Uri endpoint,
        long after,
        [EnumeratorCancellation] CancellationToken cancellationToken = default
    )
    {
        var path = string.Create(CultureInfo.InvariantCulture, $"{EventListDocument.Path}?after={after}");
        using var handler = SiloHttp.CreateHandler(ConnectTimeout);
        handler.ConnectTimeout = ConnectTimeout;
        using var http = new HttpClient(handler) { Timeout = Timeout.InfiniteTimeSpan };
        using var response = await OpenAsync(http, endpoint, path, cancellationToken);
        await using var stream = await response.Content.ReadAsStreamAsync(cancellationToken);
        var reader = new EventStreamReader(stream);
        while (await NextAsync(reader, endpoint, cancellationToken) is { } next)
        {
            if (next.Name == "protocol")
                yield return SiloHttp.Read(next.Data, TraceJson.Default.EventDocument, endpoint, path);
        }
    }

    private static async Task<HttpResponseMessage> OpenAsync(
        HttpClient http,
        Uri endpoint,
        string path,
        CancellationToken cancellationToken
    )
    {
        try
        {
            using var request = SiloHttp.CreateRequest(HttpMethod.Get, endpoint, path);
            request.Headers.Accept.Add(new("text/event-stream"));
            var response = await http.SendAsync(request, HttpCompletionOption.ResponseHeadersRead, cancellationToken);
            if (response.IsSuccessStatusCode && response.Content.Headers.ContentType?.MediaType == "text/event-stream")
                return response;
            using (response)
                throw await SiloHttp.RefusalAsync(response, endpoint, path, cancellationToken);
        }
        catch (Exception e) when (SiloHttp.IsConnectionFailure(e))
        {
            throw SiloHttp.Failure(SiloHttp.DescribeUnreachable(endpoint, e), e);
        }
        catch (TaskCanceledException e) when (!cancellationToken.IsCancellationRequested)
        {
            throw SiloHttp.Failure(
                $"{endpoint} did not answer within {ConnectTimeout.TotalSeconds:0} s. Is it the silo's address?",
                e
            );
        }
    }

    private static async ValueTask<(string Name, byte[] Data)?> NextAsync(
        EventStreamReader reader,
        Uri endpoint,
        CancellationToken cancellationToken
    )
    {
        try
        {
            return await reader.ReadAsync(cancellationToken);
        }
        catch (InvalidDataException e)
        {
            throw SiloHttp.Failure(
                $"{endpoint} sent a longer event than a silo does: over {EventStreamReader.MaxBytes} bytes.",
                e
            );
        }
        catch (Exception e)
            when (e is IOException or HttpRequestException
                || (e is OperationCanceledException && !cancellationToken.IsCancellationRequested)
            )
        {
            throw SiloHttp.Failure($"The connection to {endpoint.GetLeftPart(UriPartial.Authority)} was lost.", e);
        }
    }
}

/// <summary>
/// Reads server-sent events, as the HTML standard of the WHATWG describes them, and limits how long they can be.
/// </summary>
/// <remarks>.NET 11's <c>SseParser</c> limits neither an event's size nor the stream's silence.</remarks>
/// <param name="stream">The response body, which the caller disposes of.</param>
/// <param name="time">Measures silence; null for the system's clock.</param>
internal sealed class EventStreamReader(Stream stream, TimeProvider? time = null)
{
    /// <summary>The size limit in bytes for one line, and for the data of one event.</summary>
    public const int MaxBytes = 1 << 20;

    private byte[] _buffer = new byte[4096];
    private int _start;
    private int _end;

    /// <summary>Reads the next event; null at the end of the stream.</summary>
    /// <exception cref="InvalidDataException">The event is longer than <see cref="MaxBytes"/>.</exception>
    /// <exception cref="IOException">The stream failed.</exception>
    /// <exception cref="OperationCanceledException">
    /// The token was cancelled, or the stream is silent, although a silo sends its throughput every second.
    /// </exception>
    public async ValueTask<(string Name, byte[] Data)?> ReadAsync(CancellationToken cancellationToken)
    {
        var name = "message";
        var data = new MemoryStream();
        while (await ReadLineAsync(cancellationToken) is { } line)
        {
            if (line.Length == 0)
            {
                if (data.Length > 0)
                    return (name, data.ToArray()[..^1]);
                name = "message";
                continue;
            }

            var colon = line.Span.IndexOf((byte)':');
            var field = Encoding.UTF8.GetString(colon < 0 ? line.Span : line.Span[..colon]);
            var value = colon < 0 ? default : line[(colon + 1)..];
            if (value.Length > 0 && value.Span[0] == ' ')
                value = value[1..];
            if (field == "event")
                name = Encoding.UTF8.GetString(value.Span);
            if (field != "data")
                continue;
            if (data.Length + value.Length > MaxBytes)
                throw new InvalidDataException("The event is too long.");
            data.Write(value.Span);
            data.WriteByte((byte)'\n');
        }

        return null;
    }

    /// <summary>
    /// Reads the next line, without its line end. The result is valid until the next call. Null if the stream ends
    /// before the line does.
    /// </summary>
    private async ValueTask<ReadOnlyMemory<byte>?> ReadLineAsync(CancellationToken cancellationToken)
    {
        while (true)
        {
            var length = _buffer.AsSpan(_start, _end - _start).IndexOf((byte)'\n');
            if (length >= 0)
            {
                var line = _buffer.AsMemory(_start, length);
                _start += length + 1;
                return line.Length > 0 && line.Span[^1] == '\r' ? line[..^1] : line;
            }

            MakeRoom();
            using var silence = new CancellationTokenSource(TimeLimits.Silence, time ?? TimeProvider.System);
            using var either = CancellationTokenSource.CreateLinkedTokenSource(silence.Token, cancellationToken);
            var read = await stream.ReadAsync(_buffer.AsMemory(_end), either.Token);
            if (read == 0)
                return null;
            _end += read;
        }
    }

    private void MakeRoom()
    {
        _buffer.AsSpan(_start, _end - _start).CopyTo(_buffer);
        (_start, _end) = (0, _end - _start);
        if (_end < _buffer.Length)
            return;
        if (_buffer.Length >= MaxBytes)
            throw new InvalidDataException("The line is too long.");
        Array.Resize(ref _buffer, _buffer.Length * 2);
    }
}
