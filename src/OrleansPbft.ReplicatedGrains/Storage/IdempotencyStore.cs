using System.Globalization;
using System.Text.Json;
using OrleansPbft.Client;
using OrleansPbft.Services;

namespace OrleansPbft.ReplicatedGrains;

/// <summary>
/// Remembers for a day the results of calls that have an id, so that a client may repeat a call of which it does not
/// know whether it was executed.
/// </summary>
internal sealed class IdempotencyStore(ServiceState state, OperationContext context)
{
    private const string ByTime = "~old/";
    private const int MaxIdChars = 200;
    private const int OverheadBytes = 1000; // an id, and two entries with their keys
    private const long MaxBytes = 64 << 20;
    private const long DayUs = 86_400_000_000;

    private static readonly TimeSpan KeptFor = TimeSpan.FromDays(1);

    /// <summary>
    /// Executes a call, unless this client made it before with the same id. Then it returns the first result.
    /// </summary>
    /// <exception cref="OperationRejectedException">
    /// The id was given to another call, or the client has named too many.
    /// </exception>
    public JsonElement Once(GrainCall call, Func<JsonElement> execute)
    {
        if (call.Id is not { Length: > 0 and <= MaxIdChars } id)
            throw new OperationRejectedException($"The id of a call has 1 to {MaxIdChars} characters.");
        ForgetOld();
        var key = $"~call/{context.Client}/{id}";
        var digest = DigestOf(call);
        if (state.Get<KeptCall>(key) is { } kept)
        {
            return kept.Call == digest
                ? JsonElement.Parse(kept.Result)
                : throw new OperationRejectedException(
                    $"This client has given the id {id} to another call, which has executed. Choose a new id only for a new call. "
                        + "If this is a retry and the method has changed since, do not send it again."
                );
        }

        var result = execute();
        var text = result.GetRawText();
        var bytes = text.Length + OverheadBytes;
        // So that it is empty the next day.
        var room = string.Create(
            CultureInfo.InvariantCulture,
            $"~room/{context.Client}/{context.Timestamp.Microseconds / DayUs}"
        );
        var used = state.Get<long>(room) + bytes;
        if (used > MaxBytes)
            throw new OperationRejectedException(
                $"This client's calls with ids took more than {MaxBytes} bytes in a day. Call without an id, or wait."
            );
        state.Put(room, used);
        state.Put(key, new KeptCall(digest, text));
        state.Put(
            string.Create(
                CultureInfo.InvariantCulture,
                $"{ByTime}{context.Timestamp.Microseconds:D20}/{context.Position:D10}"
            ),
            new OldCall(context.Timestamp.Microseconds, key, room, bytes)
        );
        return result;
    }

    private static string DigestOf(GrainCall call)
    {
        try
        {
            return Digest.Of(call.Encode()).ToString();
        }
        catch (JsonException)
        {
            throw new OperationRejectedException(
                "An argument has a text that is not Unicode, perhaps because an emoji in it was cut."
            );
        }
    }

    // Two for each new one, so that none stays for long, and no call takes long.
    private void ForgetOld()
    {
        var before = context.Timestamp.Plus(-KeptFor).Microseconds;
        foreach (var (at, old) in state.Range<OldCall>(ByTime).Take(2).ToArray())
        {
            if (old.At > before)
                return;
            state.Delete(at);
            state.Delete(old.Key);
            var left = state.Get<long>(old.Room) - old.Bytes;
            if (left > 0)
                state.Put(old.Room, left);
            else
                state.Delete(old.Room);
        }
    }

    /// <param name="Call">The digest of the call.</param>
    /// <param name="Result">What it answered, as JSON.</param>
    private sealed record KeptCall(string Call, string Result);

    /// <param name="At">When it was executed, in microseconds.</param>
    /// <param name="Key">Where it is kept.</param>
    /// <param name="Room">Where the bytes of its client are counted.</param>
    /// <param name="Bytes">How many of them are for this call.</param>
    private sealed record OldCall(long At, string Key, string Room, int Bytes);
}
