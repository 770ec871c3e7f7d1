using System.Text;
using System.Text.Json.Serialization;
using OrleansPbft.Client;
using OrleansPbft.Core;
using OrleansPbft.Services;

namespace OrleansPbft.ReplicatedGrains;

/// <summary>
/// Stores the result of each call that has an id (an idempotency key) for one day, so that a client can retry the call
/// safely.
/// </summary>
internal sealed class IdempotencyStore(ServiceState state, OperationContext context)
{
    private const string ByTime = "~old/";
    private const int MaxIdChars = 200;
    private const int OverheadBytes = 1000; // allows for the id, the StoredResult, the Expiry and their keys
    private const long MaxBytesPerDay = 64 << 20;
    private const long MaxBytesPerDayWithName = 1 << 30; // all processes of an application are one client
    private const long MicrosecondsPerDay = 86_400_000_000;

    private static readonly TimeSpan Retention = TimeSpan.FromDays(1);

    /// <summary>Executes a call, or returns its first result if this client has made it with that id before.</summary>
    /// <param name="method">The called method; null if this program does not have it.</param>
    /// <exception cref="PbftCallIdConflictException">The id belongs to another call.</exception>
    /// <exception cref="OperationRejectedException">The client has used up its daily space for results.</exception>
    public ReadOnlyMemory<byte> GetOrRun(GrainCall call, GrainMethod? method, Func<ReadOnlyMemory<byte>> execute)
    {
        if (call.Id is not { Length: > 0 and <= MaxIdChars } id)
            throw new OperationRejectedException($"The id of a call has 1 to {MaxIdChars} characters.");
        EvictExpired();
        var key = $"~call/{context.Client}{(call.User is { Name: var user } ? $"+{user.Length}/{user}" : "")}/{id}";
        var digest = CallDigest.Of(call, method);
        if (state.Get<StoredResult>(key) is { } stored)
        {
            return CallDigest.Matches(stored.Call, digest)
                ? Encoding.UTF8.GetBytes(stored.Result)
                : throw new PbftCallIdConflictException(
                    $"This client has given the id {id} to another call, which has executed. Choose a new id only for a new call. "
                        + "If this is a retry and the method has changed since, do not send it again."
                );
        }

        var now = context.Timestamp.Microseconds;
        var usageKey = FormattableString.Invariant($"~room/{context.Client}/{now / MicrosecondsPerDay}");
        var used = state.Get<long>(usageKey);
        RequireRoom(used); // before the call, so that the size of its result cannot decide whether it counts

        var result = execute();
        var text = Encoding.UTF8.GetString(result.Span);
        var bytes = text.Length + OverheadBytes;
        state.Put(usageKey, used + bytes);
        state.Put(key, new StoredResult(digest, text));
        var expiryKey = FormattableString.Invariant($"{ByTime}{now:D20}/{context.Position:D10}");
        state.Put(expiryKey, new Expiry(now, key, usageKey, bytes));
        return result;
    }

    private void RequireRoom(long used)
    {
        if (used < MaxBytesPerDay)
            return;
        if (!ClientDirectory.Contains(state, context.Client))
            throw new OperationRejectedException(
                $"This client's calls with ids took more than {MaxBytesPerDay} bytes in a day. To raise that limit, give the client a name with 'pbft grains roles set'."
            );
        if (used >= MaxBytesPerDayWithName)
            throw new OperationRejectedException(
                $"This client's calls with ids took more than {MaxBytesPerDayWithName} bytes in a day. Call without an id, or wait."
            );
    }

    // Each call evicts up to two results. So eviction outpaces insertion, and its cost per call is bounded.
    private void EvictExpired()
    {
        var before = context.Timestamp.Plus(-Retention).Microseconds;
        foreach (var (at, old) in state.Range<Expiry>(ByTime).Take(2).ToArray())
        {
            if (old.At > before)
                return;
            state.Delete(at);
            state.DeleteExisting(old.Key, "the result of a call id is kept until it expires");
            var left = state.Get<long>(old.UsageKey) - old.Bytes;
            Invariant.RequireAtLeast(left, 0, "each stored result counts towards its client's room");
            if (left > 0)
                state.Put(old.UsageKey, left);
            else
                state.Delete(old.UsageKey);
        }
    }

    /// <param name="Call">The <see cref="CallDigest"/>.</param>
    /// <param name="Result">The result, as JSON.</param>
    private sealed record StoredResult(string Call, string Result);

    /// <param name="At">The time that the replicas agreed on for the call's batch, in microseconds.</param>
    /// <param name="UsageKey">The key of the counter of the bytes that the client stored on that day.</param>
    private sealed record Expiry(long At, string Key, [property: JsonPropertyName("room")] string UsageKey, int Bytes);
}
