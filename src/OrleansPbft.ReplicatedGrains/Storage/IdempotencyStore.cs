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
/// <param name="signer">For a <see cref="SignedCall"/>, the owner of the ids. Its results count for the relay too.</param>
internal sealed class IdempotencyStore(ServiceState state, OperationContext context, ClientId? signer = null)
{
    private const string ByTime = "~old/";
    private const char BeforeSigner = '+';
    private const int OverheadBytes = 1000; // allows for the id, the StoredResult, the Expiry and their keys
    private const long MaxBytesPerDay = 64 << 20;
    private const long MaxBytesPerDayWithName = 1 << 30; // all processes of an application are one client
    private const long MaxBytesPerDayOfSigner = MaxBytesPerDayWithName / 64;
    private const long MicrosecondsPerDay = 86_400_000_000;

    public static TimeSpan Retention { get; } = TimeSpan.FromDays(1);

    public static string IdRule => $"The id of a call has 1 to {GrainCall.MaxIdChars} characters.";

    private string ClientUsageKey =>
        field ??= FormattableString.Invariant(
            $"~room/{context.Client}/{context.Timestamp.Microseconds / MicrosecondsPerDay}"
        );

    private string UsageKey => signer is null ? ClientUsageKey : $"{ClientUsageKey}{BeforeSigner}{signer}";

    /// <summary>Executes a call, or returns its first result if this client has made it with that id before.</summary>
    /// <param name="method">The called method; null if this program does not have it.</param>
    /// <exception cref="PbftCallIdConflictException">The id belongs to another call.</exception>
    /// <exception cref="OperationRejectedException">The client has used up its daily space for results.</exception>
    public ReadOnlyMemory<byte> GetOrRun(GrainCall call, GrainMethod? method, Func<ReadOnlyMemory<byte>> execute)
    {
        if (call.Id is not { Length: > 0 and <= GrainCall.MaxIdChars })
            throw new OperationRejectedException(IdRule);
        EvictExpired();
        var digest = CallDigest.Of(call, method);
        if (Find(call, digest) is { } spent)
        {
            return spent.Result
                ?? throw new PbftCallIdConflictException(
                    $"This client has given the id {call.Id} to another call, which has executed. Choose a new id only for a new call. "
                        + "If this is a retry and the method has changed since, do not send it again."
                );
        }

        RequireRoom();
        var result = execute();
        Add(call, digest, result.Span);
        return result;
    }

    /// <param name="digest">The <see cref="CallDigest"/>.</param>
    /// <returns>When the call's id was spent, and the result unless another call has spent it; null if the id is free.</returns>
    public (Instant At, byte[]? Result)? Find(GrainCall call, string digest) =>
        state.Get<StoredResult>(KeyOf(call)) is { } stored
            ? (
                new Instant(stored.At),
                CallDigest.Matches(stored.Call, digest) ? Encoding.UTF8.GetBytes(stored.Result) : null
            )
            : null;

    /// <summary>Spends a free id for at least the <see cref="Retention"/>.</summary>
    public void Add(GrainCall call, string digest, ReadOnlySpan<byte> result)
    {
        var now = context.Timestamp.Microseconds;
        var key = KeyOf(call);
        var text = Encoding.UTF8.GetString(result);
        var bytes = text.Length + OverheadBytes;
        Count(UsageKey, bytes);
        state.Put(key, new StoredResult(digest, text, now));
        var expiryKey = FormattableString.Invariant($"{ByTime}{now:D20}/{context.Position:D10}");
        state.Put(expiryKey, new Expiry(now, key, UsageKey, bytes));
    }

    /// <summary>Comes before the call, so that the size of its result cannot decide whether it counts.</summary>
    /// <exception cref="OperationRejectedException">The client or the signer has used up its daily space.</exception>
    public void RequireRoom()
    {
        if (signer is not null && state.Get<long>(UsageKey) >= MaxBytesPerDayOfSigner)
            throw new OperationRejectedException(
                $"This key's signed calls took more than {MaxBytesPerDayOfSigner} bytes today. Wait until midnight UTC."
            );
        var used = state.Get<long>(ClientUsageKey);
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

    /// <summary>Evicts up to two results. So eviction outpaces insertion, and its cost per call is bounded.</summary>
    /// <returns>False if no result has expired.</returns>
    public bool EvictExpired()
    {
        var before = context.Timestamp.Plus(-Retention).Microseconds;
        var expired = state.Range<Expiry>(ByTime).Take(2).TakeWhile(row => row.Value.At <= before).ToArray();
        foreach (var (at, old) in expired)
        {
            state.Delete(at);
            state.DeleteExisting(old.Key, "the result of a call id is kept until it expires");
            Count(old.UsageKey, -old.Bytes);
        }

        return expired.Length > 0;
    }

    private string KeyOf(GrainCall call) =>
        signer is null
            ? $"~call/{context.Client}{(call.User is { Name: var user } ? $"+{user.Length}/{user}" : "")}/{call.Id}"
            : $"~call/signed/{signer}/{call.Id}";

    /// <summary>Changes a counter. That of a signer begins with the key of its relay's counter, which changes too.</summary>
    private void Count(string usageKey, int bytes)
    {
        var used = state.Get<long>(usageKey) + bytes;
        Invariant.RequireAtLeast(used, 0, "each stored result counts towards its client's room");
        if (used > 0)
            state.Put(usageKey, used);
        else
            state.Delete(usageKey);
        if (usageKey.IndexOf(BeforeSigner) is > 0 and var end)
            Count(usageKey[..end], bytes);
    }

    /// <param name="Call">The <see cref="CallDigest"/>.</param>
    /// <param name="Result">The result, as JSON.</param>
    /// <param name="At">See <see cref="Expiry.At"/>.</param>
    private sealed record StoredResult(string Call, string Result, long At = 0);

    /// <param name="At">The time that the replicas agreed on for the call's batch, in microseconds.</param>
    /// <param name="UsageKey">The key of the counter of the bytes that the client stored on that day.</param>
    private sealed record Expiry(long At, string Key, [property: JsonPropertyName("room")] string UsageKey, int Bytes);
}
