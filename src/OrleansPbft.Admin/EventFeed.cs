using System.Net.ServerSentEvents;
using System.Runtime.CompilerServices;

namespace OrleansPbft.Admin;

/// <summary>Follows the events at the replicas of a silo (<c>GET /v1/events</c>).</summary>
internal static class EventFeed
{
    private static readonly TimeSpan ConnectTimeout = TimeSpan.FromSeconds(10);

    /// <summary>Returns events as they happen, until the silo ends the stream or the connection is lost.</summary>
    /// <param name="after">The id of the last event that the caller has seen. 0 starts with the oldest retained event.</param>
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
        await using var limited = new LimitedEventStream(stream);
        await using var events = limited.ReadEventsAsync(cancellationToken).GetAsyncEnumerator(cancellationToken);
        while (await MoveNextAsync(events, endpoint, cancellationToken))
        {
            if (events.Current.EventType == "protocol")
                yield return SiloHttp.Read(events.Current.Data, TraceJson.Default.EventDocument, endpoint, path);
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

    private static async ValueTask<bool> MoveNextAsync(
        IAsyncEnumerator<SseItem<byte[]>> events,
        Uri endpoint,
        CancellationToken cancellationToken
    )
    {
        try
        {
            return await events.MoveNextAsync();
        }
        catch (InvalidDataException e)
        {
            throw SiloHttp.Failure(
                $"{endpoint} sent a longer event than a silo does: over {LimitedEventStream.MaxBytes} bytes.",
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

/// <summary>Gives <see cref="SseParser"/> the limits that it lacks, on the size of an event and on silence.</summary>
/// <param name="body">The response body, which the caller disposes of.</param>
/// <param name="time">Measures silence; null for the system's clock.</param>
internal sealed class LimitedEventStream(Stream body, TimeProvider? time = null) : AsyncOnlyStream
{
    public const int MaxBytes = 1 << 20;

    private int _bytesSinceEvent;

    public override bool CanWrite => false;

    /// <exception cref="InvalidDataException">An event is longer than <see cref="MaxBytes"/>.</exception>
    /// <exception cref="OperationCanceledException">The stream is silent, although a silo sends data every second.</exception>
    public IAsyncEnumerable<SseItem<byte[]>> ReadEventsAsync(CancellationToken cancellationToken) =>
        SseParser
            .Create(this, (_, data) =>
            {
                _bytesSinceEvent = 0;
                return data.ToArray();
            })
            .EnumerateAsync(cancellationToken);

    public override async ValueTask<int> ReadAsync(Memory<byte> buffer, CancellationToken cancellationToken = default)
    {
        using var silence = new CancellationTokenSource(TimeLimits.Silence, time ?? TimeProvider.System);
        using var either = CancellationTokenSource.CreateLinkedTokenSource(silence.Token, cancellationToken);
        var read = await body.ReadAsync(buffer, either.Token);
        return (_bytesSinceEvent += read) <= MaxBytes ? read : throw new InvalidDataException("The event is too long.");
    }
}
