using System.Text.Json;
using System.Text.Json.Serialization;
using OrleansPbft.Services;

namespace OrleansPbft.Client;

/// <summary>
/// A call as clients send it: <c>{"grain":"Account","key":"alice","call":"Deposit","args":[100]}</c>. It names no type,
/// only what the silo has registered.
/// </summary>
/// <param name="Grain">
/// The grain's name: that of its interface without the I, or the interface's alias. Empty for the calls below, which
/// are for all grains.
/// </param>
/// <param name="Call">The method's name or alias.</param>
/// <param name="Id">
/// The client's name for this call. If the client repeats it within a day, it gets the first result again.
/// </param>
/// <param name="User">The user for whom the client calls; null if it calls for itself.</param>
[JsonConverter(typeof(GrainCallJson))]
internal sealed record GrainCall(
    string Grain,
    string Key,
    string Call,
    JsonElement[] Args,
    string? Id = null,
    GrainUser? User = null
)
{
    /// <summary>The name of the service that runs replicated grains.</summary>
    public const string Service = "Grains";

    /// <summary>
    /// Reads from the first bytes of an operation which grain it calls, such as <c>Account/alice.Deposit</c>. Null if
    /// it calls none.
    /// </summary>
    public static string? NameIn(ReadOnlySpan<byte> operation, bool withKey = true)
    {
        if (operation is [>= 0x80, ..])
            operation = operation[1..]; // which service it is for
        if (!operation.StartsWith("{\"grain\":\""u8))
            return null;
        var texts = new string?[3];
        var reader = new Utf8JsonReader(operation, isFinalBlock: false, default);
        try
        {
            reader.Read();
            for (var i = 0; i < texts.Length; i++)
            {
                if (!reader.Read() || !reader.Read() || reader.TokenType != JsonTokenType.String)
                    return null;
                texts[i] = reader.GetString();
            }
        }
        // Any client can send this.
        catch (Exception problem) when (problem is JsonException or InvalidOperationException)
        {
            return null;
        }

        return texts[0]!.Length == 0 ? texts[2] : $"{texts[0]}{(withKey ? "/" + texts[1] : "")}.{texts[2]}";
    }

    /// <summary>
    /// Asks what grains there are: a <see cref="GrainContract"/> for each. Only a read gets the answer.
    /// </summary>
    public static GrainCall Describe { get; } = new("", "", nameof(Describe), []);

    /// <summary>Runs the reminders and one-way calls that are due: a <see cref="ReminderAnswer"/>.</summary>
    public static GrainCall Remind { get; } = new("", "", nameof(Remind), []);

    /// <summary>Asks for the caller's own <see cref="ClientInfo"/>, which is null if it has no name.</summary>
    public static GrainCall WhoAmI { get; } = new("", "", nameof(WhoAmI), []);

    /// <summary>Asks for a <see cref="KeyPage"/>.</summary>
    public static GrainCall ListKeys(string grain, string? after, int limit) =>
        With(nameof(ListKeys), grain, after, limit);

    /// <summary>Asks whether anything is stored for a grain.</summary>
    public static GrainCall Exists(string grain, string key) => With(nameof(Exists), grain, key);

    /// <summary>Asks for an object with a grain's fields and states; null if it does not exist.</summary>
    public static GrainCall GetState(string grain, string key) => With(nameof(GetState), grain, key);

    /// <summary>Asks for an <see cref="EventPage"/>: of one key, or of all if the key is null.</summary>
    /// <param name="log">The name of a grain type, or of another log of events.</param>
    public static GrainCall ReadEvents(string log, string? key, EventPosition? after) =>
        With(nameof(ReadEvents), log, key, after);

    /// <summary>A read whose answer waits until there may be such events. The answer is null.</summary>
    public static GrainCall WaitForEvents(string log, string? key, EventPosition after) =>
        With(nameof(WaitForEvents), log, key, after);

    /// <summary>Asks for the <see cref="EventPosition"/> of the newest event of a log.</summary>
    public static GrainCall LatestEvent(string log) => With(nameof(LatestEvent), log);

    /// <summary>Asks for a <see cref="ChangePage"/> with the values that have changed after a position.</summary>
    /// <param name="sources">Each is a grain type, a slash, and a member of its records.</param>
    public static GrainCall ReadChanges(string[] sources, EventPosition after) =>
        With(nameof(ReadChanges), sources, after);

    /// <summary>Asks for the next <see cref="StoredValue"/>s after a location; none after the last.</summary>
    /// <inheritdoc cref="ReadChanges"/>
    public static GrainCall ScanValues(string[] sources, string after) => With(nameof(ScanValues), sources, after);

    /// <summary>Asks for a part of a large <see cref="StoredValue"/>.</summary>
    public static GrainCall ReadValue(string location, int offset) => With(nameof(ReadValue), location, offset);

    /// <summary>Asks whether a request of the outbox still waits for a member.</summary>
    public static GrainCall IsWaiting(Guid request, string member) => With(nameof(IsWaiting), request, member);

    /// <summary>Answers a request of the outbox. The result is false if it no longer waits for that member.</summary>
    public static GrainCall Answer(Guid request, MemberAnswer answer, byte[] signature) =>
        With(nameof(Answer), request, answer, signature);

    /// <summary>Asks for the <see cref="ClientInfo"/> of some clients after an id; none after the last.</summary>
    public static GrainCall ListClients(string after) => With(nameof(ListClients), after);

    /// <summary>Replaces the name and the roles of a client.</summary>
    public static GrainCall SetRoles(string client, string name, string[] roles) =>
        With(nameof(SetRoles), client, name, roles);

    /// <summary>Replaces the users for whom a client may call; null for none.</summary>
    public static GrainCall AllowUsers(string client, UserGrant? users) => With(nameof(AllowUsers), client, users);

    /// <summary>Takes the name and all roles from a client.</summary>
    public static GrainCall RemoveRoles(string client) => With(nameof(RemoveRoles), client);

    /// <inheritdoc cref="ServiceJson.DecodeOperation"/>
    public static GrainCall Decode(ReadOnlySpan<byte> operation) => ServiceJson.DecodeOperation<GrainCall>(operation);

    /// <exception cref="JsonException">An argument has a string that is not valid Unicode.</exception>
    public byte[] Encode() => ServiceJson.Encode(this);

    private static GrainCall With(string call, params object?[] args) =>
        new(
            "",
            "",
            call,
            Array.ConvertAll(args, static one => JsonSerializer.SerializeToElement(one, GrainClient.Json))
        );
}
