using System.Runtime.CompilerServices;
using System.Text.Json;
using OrleansPbft.Services;

namespace OrleansPbft.Client;

/// <summary>Carries out calls of replicated grains that were written down.</summary>
internal interface IGrainCaller
{
    Task<JsonElement> CallAsync(GrainCall call, bool isReadOnly, CancellationToken cancellationToken);
}

/// <summary>What <see cref="GrainCall.Remind"/> answers.</summary>
/// <param name="Next">When the next reminder is due, in microseconds of agreed time; null if there is none.</param>
internal sealed record ReminderAnswer(long? Next);

/// <summary>The result of a call, with the fields of its <see cref="BundleOutcome"/>.</summary>
internal readonly record struct GrainAnswer(
    JsonElement Value,
    View View,
    SequenceNumber Sequence,
    ReplicaSet Replicas,
    AnswerPath Path
);

/// <summary>Has the cluster carry them out.</summary>
internal sealed class GrainClient(IPbftClient client) : IGrainCaller
{
    /// <summary>Ends the message of a refusal, if <see cref="ExceptionDetails"/> follow as JSON.</summary>
    public const char DetailsSeparator = '\0';

    private const int DescribeAttempts = 5;
    private const int WatchAttempts = 60;

    private static readonly TimeSpan RetryInterval = TimeSpan.FromSeconds(1);

    private readonly IPbftClient _service = client.For(GrainCall.Service);

    /// <summary>How often a subscriber asks while the replicas have no room for its long poll.</summary>
    public static TimeSpan PollInterval { get; } = TimeSpan.FromMilliseconds(200);

    public IPbftClient Client => client;

    /// <summary>How calls, arguments and results are written: strictly, as for every service.</summary>
    public static JsonSerializerOptions Json => ServiceJson.Options;

    /// <summary>
    /// Asks what grains there are. A read that takes too long is ordered, which the replicas refuse for this one. So it
    /// asks several times.
    /// </summary>
    public async Task<GrainContract[]> DescribeAsync(CancellationToken cancellationToken)
    {
        for (var attempt = 1; ; attempt++)
        {
            try
            {
                return await ReadAsync<GrainContract[]>(GrainCall.Describe, cancellationToken);
            }
            catch (PbftOperationException) when (attempt < DescribeAttempts) // the last failure goes to the caller
            { }
        }
    }

    /// <summary>Has the cluster run the reminders and one-way calls that are due.</summary>
    public async Task<ReminderAnswer> RemindAsync(CancellationToken cancellationToken)
    {
        var answer = await AskAsync(GrainCall.Remind, isReadOnly: false, cancellationToken);
        return answer.Value.Deserialize<ReminderAnswer>(Json)!;
    }

    /// <summary>Splits the reason of a refusal.</summary>
    public static (string Message, string? Details) SplitDetails(string reason) =>
        reason.Split(DetailsSeparator, 2) is [var message, var details] ? (message, details) : (reason, null);

    /// <summary>Makes a call.</summary>
    public async Task<GrainAnswer> AskAsync(GrainCall call, bool isReadOnly, CancellationToken cancellationToken)
    {
        var outcome = await (
            isReadOnly
                ? _service.QueryAsync([call.Encode()], cancellationToken)
                : _service.SubmitAsync([call.Encode()], cancellationToken)
        );
        try
        {
            var result = ServiceJson.Decode<JsonElement>(
                PbftOperationException.ThrowUnlessDone(outcome.Results[0]).Span
            );
            return new(result, outcome.View, outcome.Sequence, outcome.Replicas, outcome.Path);
        }
        catch (PbftOperationException refusal) when (SplitDetails(refusal.Message) is (var message, { } details))
        {
            throw new PbftOperationException(refusal.Status, message)
            {
                Details = JsonSerializer.Deserialize<ExceptionDetails>(details, Json),
            };
        }
    }

    /// <summary>Makes a read-only call that names no grain.</summary>
    public async Task<T> ReadAsync<T>(GrainCall call, CancellationToken cancellationToken) =>
        (await AskAsync(call, isReadOnly: true, cancellationToken)).Value.Deserialize<T>(Json)!;

    /// <summary>Lists all clients that have a name, in the order of their ids.</summary>
    public async Task<IReadOnlyList<ClientInfo>> ListClientsAsync(CancellationToken cancellationToken)
    {
        List<ClientInfo> all = [];
        while (
            await ReadAsync<ClientInfo[]>(
                GrainCall.ListClients(all is [.., var last] ? last.Id : ""),
                cancellationToken
            )
                is [_, ..] page
        )
            all.AddRange(page);
        return all;
    }

    /// <summary>
    /// Reads pages of events without end. Each page is an answer that f + 1 or more replicas gave. A page may be empty.
    /// </summary>
    /// <exception cref="PbftEventsExpiredException">The next events are no longer kept.</exception>
    public async IAsyncEnumerable<EventPage> WatchAsync(
        string log,
        string? key,
        EventPosition? after,
        [EnumeratorCancellation] CancellationToken cancellationToken
    )
    {
        for (var hasWaited = false; ; )
        {
            var page = await ReadPatientlyAsync<EventPage>(GrainCall.ReadEvents(log, key, after), cancellationToken);
            yield return page.IsExpired
                ? throw new PbftEventsExpiredException(log.TrimStart('~'), page.Position)
                : page;
            after = page.Position;
            if (!page.HasMore)
                await WaitAsync(
                    log,
                    key,
                    page.Position,
                    wasInVain: hasWaited && page.Events.Count == 0,
                    cancellationToken
                );
            hasWaited = !page.HasMore;
        }
    }

    /// <summary>Waits until a log may have events after a position.</summary>
    /// <param name="wasInVain">True if there were none after the last wait. It then pauses first.</param>
    public async Task WaitAsync(
        string log,
        string? key,
        EventPosition after,
        bool wasInVain,
        CancellationToken cancellationToken
    )
    {
        if (wasInVain)
            await Task.Delay(PollInterval, cancellationToken);
        await _service.WaitAsync(GrainCall.WaitForEvents(log, key, after).Encode(), cancellationToken);
    }

    async Task<JsonElement> IGrainCaller.CallAsync(
        GrainCall call,
        bool isReadOnly,
        CancellationToken cancellationToken
    ) => (await AskAsync(call, isReadOnly, cancellationToken)).Value;

    /// <summary>Outlasts a restart or a view change. The last failure goes to the caller.</summary>
    public async Task<T> ReadPatientlyAsync<T>(GrainCall call, CancellationToken cancellationToken)
    {
        for (var attempt = 1; ; attempt++)
        {
            try
            {
                return await ReadAsync<T>(call, cancellationToken);
            }
            catch (PbftException failure)
                when (attempt < WatchAttempts
                    && failure is not (PbftOperationException or PbftNotListedException or PbftFaultyClusterException)
                )
            {
                await Task.Delay(RetryInterval, cancellationToken);
            }
        }
    }
}
