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
/// <param name="Problem">Why the grain failed that was reminded; null if it did not.</param>
internal sealed record ReminderAnswer(long? Next, string? Problem);

/// <summary>Has the cluster carry them out.</summary>
internal sealed class GrainClient(IPbftClient client) : IGrainCaller
{
    private const int DescribeAttempts = 5;

    private readonly ServiceClient<GrainCall, JsonElement> _service = client.For<GrainCall, JsonElement>(
        GrainCall.Service
    );

    /// <summary>How calls, arguments and results are written: strictly, as for every service.</summary>
    public static JsonSerializerOptions Json => StateMachine<GrainCall, JsonElement>.Json;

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
                return (
                    await _service.QueryAsync(GrainCall.Describe, cancellationToken)
                ).Value.Deserialize<GrainContract[]>(Json)!;
            }
            catch (PbftOperationException) when (attempt < DescribeAttempts) // the last failure goes to the caller
            { }
        }
    }

    /// <summary>Has the cluster run the reminder that is due, if one is.</summary>
    public async Task<ReminderAnswer> RemindAsync(CancellationToken cancellationToken) =>
        (await _service.SubmitAsync(GrainCall.Remind, cancellationToken)).Value.Deserialize<ReminderAnswer>(Json)!;

    /// <summary>Makes a call.</summary>
    public Task<Answer<JsonElement>> AskAsync(GrainCall call, bool isReadOnly, CancellationToken cancellationToken) =>
        isReadOnly ? _service.QueryAsync(call, cancellationToken) : _service.SubmitAsync(call, cancellationToken);

    async Task<JsonElement> IGrainCaller.CallAsync(
        GrainCall call,
        bool isReadOnly,
        CancellationToken cancellationToken
    ) => (await AskAsync(call, isReadOnly, cancellationToken)).Value;
}
