using System.Text.Encodings.Web;
using System.Text.Unicode;

namespace OrleansPbft;

/// <summary>The record of one operation in the ledger (<see cref="LedgerClient"/>).</summary>
public sealed record LedgerEntry
{
    internal LedgerEntry(long index, SequenceNumber sequence, DateTimeOffset time, ClientId client, LedgerCall? call)
    {
        Index = index;
        Sequence = sequence;
        Time = time;
        Client = client;
        Call = call;
    }

    /// <summary>The entry's index in the ledger, from 0.</summary>
    public long Index { get; internal init; }

    /// <summary>The sequence number of the operation's batch.</summary>
    public SequenceNumber Sequence { get; internal init; }

    /// <summary>The time that the replicas agreed on for the operation's batch, in UTC.</summary>
    public DateTimeOffset Time { get; internal init; }

    /// <summary>The client that signed the operation. For a call that a user has signed, that is the relay.</summary>
    public ClientId Client { get; internal init; }

    /// <summary>The operation and its result. Null if they were erased, or if the reader may not see them.</summary>
    public LedgerCall? Call { get; internal init; }

    /// <summary>The time for display, with microseconds.</summary>
    internal string TimeText => Format(Time);

    internal static string Format(DateTimeOffset time) =>
        time.ToString("yyyy-MM-dd HH:mm:ss.ffffff 'UTC'", CultureInfo.InvariantCulture);

    /// <exception cref="InvalidDataException">The body does not match the digest in the entry's Merkle leaf.</exception>
    internal static LedgerEntry Of(long index, LedgerLeaf leaf, ReadOnlyMemory<byte> body) =>
        AsRecorded(index, leaf, body).WithSignedCall();

    /// <summary>Like <see cref="Of"/>, without parsing the call.</summary>
    internal static LedgerEntry AsRecorded(long index, LedgerLeaf leaf, ReadOnlyMemory<byte> body)
    {
        if (!body.IsEmpty && Digest.Of(body.Span) != leaf.Body)
            throw new InvalidDataException(
                "The entry's call or result was changed: they do not match the digest in the entry's leaf."
            );
        var entry = new LedgerEntry(index, leaf.Sequence, leaf.Time.ToDateTimeOffset(), leaf.Client, call: null);
        if (body.IsEmpty)
            return entry;
        var read = LedgerBody.Read(body);
        var result = read.Result with { LedgerIndex = index };
        return entry with { Call = new(read.Service, read.Operation, result) { IsAbridged = read.IsAbridged } };
    }

    /// <summary>Unwraps a recorded <see cref="SignedOutcome"/>, whose status would let a failure pass for a success.</summary>
    /// <exception cref="InvalidDataException">The token's signature is wrong. Not even a quorum can name a signer.</exception>
    internal LedgerEntry WithSignedCall()
    {
        if (
            Call is not { Service: GrainCall.Service, IsAbridged: false, Result.Status: ExecutionStatus.Done }
            || SignedCall.TryParse(Call.Operation.Span) is not { } token
        )
            return this;
        if (!token.HasValidSignature())
            throw new InvalidDataException("The entry's call is not signed by the key that it names.");
        var (kind, result, ranAt) = SignedOutcome.Read(Call.Result.Data);
        var signed = new SignedCallInfo(token)
        {
            Status = kind,
            Time = ranAt?.ToDateTimeOffset() ?? Time,
            IsRepetition = ranAt is not null,
        };
        return this with { Call = Call with { Result = result with { LedgerIndex = Index }, SignedCall = signed } };
    }
}

/// <summary>An operation and its result.</summary>
public sealed record LedgerCall
{
    internal LedgerCall(string service, ReadOnlyMemory<byte> operation, OperationResult result)
    {
        Service = service;
        Operation = operation;
        Result = result;
    }

    /// <summary>The name of the called service. Empty if the operation addressed no valid service.</summary>
    public string Service { get; internal init; }

    /// <summary>The operation in the service's encoding. A call of a grain is JSON, or a user's JWS.</summary>
    public ReadOnlyMemory<byte> Operation { get; internal init; }

    /// <summary>The result. Only an attempt with <see cref="ExecutionStatus.Done"/> can change state.</summary>
    public OperationResult Result { get; internal init; }

    private static readonly JsonSerializerOptions Readable = new()
    {
        Encoder = JavaScriptEncoder.UnsafeRelaxedJsonEscaping,
    };

    /// <summary>
    /// True if the ledger has shortened the call, which happens to a call of over 1 KiB that was refused or changed
    /// nothing. <see cref="Operation"/> is then only the SHA-256 of the operation, and the reason for a refusal is
    /// truncated to 256 bytes.
    /// </summary>
    public bool IsAbridged { get; internal init; }

    /// <summary>
    /// Set if a user signed the call. <see cref="Result"/> is then that of an ordinary call: the value, or a rejection.
    /// Null for any other operation, for an attempt without a final outcome, and if <see cref="IsAbridged"/>.
    /// </summary>
    public SignedCallInfo? SignedCall { get; internal init; }

    /// <summary>The operation as readable text, such as <c>Account["alice"].Deposit(100)</c>.</summary>
    public string OperationText =>
        Service switch
        {
            _ when IsAbridged => $"{Service} (a call with the SHA-256 {Convert.ToHexStringLower(Operation.Span)})",
            GrainCall.Service => DescribeGrainCall() is { } call ? EscapeInvisible(call) : null,
            nameof(KeyValueStore) => KeyValueOperation.Describe(Operation.Span, Quote),
            _ => null,
        } ?? $"{Service} {Quote(Operation.Span)}";

    /// <summary>The result as readable text, such as <c>Written, version 3</c>.</summary>
    public string ResultText =>
        Result.Status switch
        {
            ExecutionStatus.Rejected => $"rejected: {QuoteReason()}",
            ExecutionStatus.Failed => Result.Data.IsEmpty
                ? "failed"
                : $"failed, without settling its id: {QuoteReason()}",
            ExecutionStatus.NotAgreed => "not done, because the replicas did not agree on its outcome",
            ExecutionStatus.ResultTooLarge => "not done, because its result was too large",
            ExecutionStatus.NotFinished => "not done, because the replicas could not finish it",
            _ when Service == GrainCall.Service && Result.Data.Span.SequenceEqual("null"u8) => "done, without a value",
            _ when Service == GrainCall.Service && DescribeGrainResult() is { } json => EscapeInvisible(json),
            _ when Service == nameof(KeyValueStore) && KeyValueResult.TryRead(Result.Data, out var stored) => Describe(
                stored
            ),
            _ => Result.Data.IsEmpty ? "done" : Quote(Result.Data.Span),
        };

    /// <summary>Formats the call for display.</summary>
    /// <returns><see cref="OperationText"/> and <see cref="ResultText"/>, separated by an arrow.</returns>
    public override string ToString() => $"{OperationText} -> {ResultText}";

    internal static string ToReadableJson<T>(T value) => EscapeInvisible(JsonSerializer.Serialize(value, Readable));

    private string QuoteReason() =>
        Quote(Encoding.UTF8.GetBytes(GrainClient.SplitDetails(BuiltInError.Describe(Result.Data.Span)).Message));

    // All text that comes from a client is quoted, so that a crafted key or value cannot look like a different call.
    private static string Quote(ReadOnlySpan<byte> bytes) =>
        Utf8.IsValid(bytes) ? ToReadableJson(Encoding.UTF8.GetString(bytes)) : $"0x{Convert.ToHexStringLower(bytes)}";

    // Escapes format characters: a bidi override reverses the rest of a line, and others make two keys look the same.
    private static string EscapeInvisible(string json) =>
        string.Concat(
            json.Select(static character =>
                char.GetUnicodeCategory(character) == UnicodeCategory.Format
                    ? $"\\u{(int)character:X4}"
                    : $"{character}"
            )
        );

    private static string Describe(KeyValueResult result) =>
        result.Status == KeyValueStatus.Range
            ? $"[{string.Join(", ", result.Items.Select(static item => $"{Quote(Encoding.UTF8.GetBytes(item.Key))} = {Quote(item.Value.Span)}"))}]"
            : $"{result.Status}{(result.Value.IsEmpty ? "" : " " + Quote(result.Value.Span))}{(result.Version == 0 ? "" : $", version {result.Version}")}";

    // Serializes the result again for readability. The stored JSON escapes plus signs and all non-ASCII letters.
    private string? DescribeGrainResult()
    {
        try
        {
            return JsonSerializer.Serialize(JsonElement.Parse(Result.Data.Span), Readable);
        }
        catch (Exception malformed) when (malformed is JsonException or InvalidOperationException)
        {
            return null; // the caller quotes the raw bytes instead
        }
    }

    /// <summary>Shows an argument's name, because the caller chooses the order of named arguments.</summary>
    private static string Describe(GrainArgument argument)
    {
        var value = JsonSerializer.Serialize(ServiceJson.Decode<JsonElement>(argument.Json.Span), Readable);
        return argument.Name is null ? value : $"{argument.Name}: {value}";
    }

    private string? DescribeGrainCall()
    {
        try
        {
            var signed = Client.SignedCall.TryParse(Operation.Span);
            var call = signed?.Call ?? JsonSerializer.Deserialize<GrainCall>(Operation.Span, GrainClient.Json);
            if (
                call is null
                || !string.Concat([call.Grain, call.Call, .. call.Args.Select(static argument => argument.Name)])
                    .All(static character => char.IsLetterOrDigit(character) || character is '_' or '.')
            )
                return null;
            var grain = call.Grain.Length == 0 ? "" : $"{call.Grain}[{JsonSerializer.Serialize(call.Key, Readable)}].";
            var id = call.Id is null ? "" : $" with the id {JsonSerializer.Serialize(call.Id, Readable)}";
            var user = call.User is null ? "" : $" for the user {JsonSerializer.Serialize(call.User.Name, Readable)}";
            var signer =
                signed is null ? ""
                : SignedCall is not null ? $", signed by {signed.Signer}"
                : ", in a token whose signer and outcome this entry does not prove";
            var repetition = SignedCall is { IsRepetition: true } ? "a repetition of " : "";
            return $"{repetition}{grain}{call.Call}({string.Join(", ", call.Args.Select(Describe))}){user}{id}{signer}";
        }
        catch (Exception malformed) when (malformed is JsonException or InvalidOperationException)
        {
            return null; // the ledger also records malformed operations
        }
    }
}
