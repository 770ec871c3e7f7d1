using System.Diagnostics;
using System.Text.Json;
using System.Text.Json.Serialization;

namespace OrleansPbft;

/// <summary>Some keys of the grains of one type that exist, in the order of their UTF-8 bytes.</summary>
/// <param name="Keys">The keys. A page of long keys has fewer than were asked for.</param>
/// <param name="Next">What to pass as <c>after</c> for the next page; null if this is the last one.</param>
public sealed record KeyPage(IReadOnlyList<string> Keys, string? Next);

/// <summary>What the role authority has said about a client.</summary>
/// <param name="Id">The client's id, in 32 hexadecimal digits.</param>
/// <param name="Name">Its name, which no other client has.</param>
/// <param name="Roles">Its roles, in ordinal order.</param>
public sealed record ClientInfo(string Id, string Name, IReadOnlyList<string> Roles)
{
    /// <summary>The users for whom it may call; null if there are none.</summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)]
    public UserGrant? Users { get; init; }
}

/// <summary>The users for whom a client, such as a web server, may call.</summary>
/// <param name="Domain">Their names end with <c>@</c> and this. It has 1 to 64 ASCII letters, digits and the signs <c>- _ . :</c>.</param>
/// <param name="Roles">The roles that it may give them, up to 32.</param>
public sealed record UserGrant(string Domain, IReadOnlyList<string> Roles);

/// <summary>The user for whom a client calls, as that client says.</summary>
/// <param name="Name">With its domain, such as <c>ada@bank-a</c>.</param>
/// <param name="Roles">Only those count that the client may give.</param>
internal sealed record GrainUser(string Name, string[] Roles);

/// <summary>What a member says to a request of the outbox.</summary>
/// <param name="Json">Its answer; null if it refuses.</param>
/// <param name="Error">Why it refuses; null if it does not.</param>
internal sealed record MemberAnswer(string Member, string? Json, string? Error);

/// <summary>A service that has an outbox.</summary>
internal interface IOutboxCounts
{
    /// <summary>How many requests wait for each member that has any. Any thread may read it.</summary>
    IReadOnlyDictionary<string, int> Waiting { get; }
}

/// <summary>A grain's record or an entry of a collection, as it is stored now.</summary>
/// <param name="Location">Its key in the replicated state.</param>
/// <param name="Json">Its bytes, or a part of them; null if it does not exist.</param>
/// <param name="Length">The length of all its bytes.</param>
/// <param name="Digest">In the first part of a large value, the SHA-256 of all its bytes.</param>
internal sealed record StoredValue(string Location, byte[]? Json, int Length, string? Digest);

/// <summary>The values that have changed up to a position. They may have later changes too.</summary>
/// <inheritdoc cref="EventPage" path="/param"/>
internal sealed record ChangePage(
    IReadOnlyList<StoredValue> Values,
    EventPosition Position,
    bool HasMore,
    bool IsExpired
);

/// <summary>An event that a grain has published.</summary>
/// <param name="Namespace">That of its class; null if the name is an alias, or the class has none.</param>
internal sealed record GrainEventDocument(
    EventPosition Position,
    DateTimeOffset Time,
    string Key,
    string Name,
    JsonElement Data,
    string? Namespace = null
)
{
    /// <summary>In a stream, the type of the grain that has published it.</summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)]
    public string? Publisher { get; init; }
}

/// <summary>The next events for a subscriber.</summary>
/// <param name="Position">Where to go on. It is after the last event if those of other grains were skipped.</param>
/// <param name="HasMore">True if there are events after that.</param>
/// <param name="IsExpired">
/// True if the next events are no longer kept. Then the position is that of the last dropped one.
/// </param>
internal sealed record EventPage(
    IReadOnlyList<GrainEventDocument> Events,
    EventPosition Position,
    bool HasMore,
    bool IsExpired
);

/// <summary>The exception that a grain threw, besides its message.</summary>
/// <param name="Type">The full name of its class, a comma, and the name of its assembly.</param>
/// <param name="Fields">An object with the fields that the application declared.</param>
internal sealed record ExceptionDetails(string Type, JsonElement Fields)
{
    /// <summary>The <see cref="ArgumentException.ParamName"/>; null if it has none.</summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)]
    public string? Parameter { get; init; }

    /// <summary>The full name of its class.</summary>
    [JsonIgnore]
    public string ClassName => Type.Split(',')[0];
}

/// <summary>What one replica did for one ordered operation.</summary>
/// <param name="Time">The agreed time.</param>
/// <param name="Client">The id of the client that signed it.</param>
/// <param name="Calls">Its first hundred calls, in the order in which they began.</param>
internal sealed record GrainOperationTrace(
    long Sequence,
    int Position,
    DateTimeOffset Time,
    string Client,
    IReadOnlyList<GrainCallTrace> Calls
);

/// <summary>One call of a grain.</summary>
/// <param name="Method">The name of the method or reminder.</param>
/// <param name="Depth">How many calls it is nested in.</param>
internal sealed record GrainCallTrace(string Grain, string Key, string Method, int Depth)
{
    /// <summary>How many steps it took, with the calls inside it.</summary>
    public int Steps { get; set; }

    /// <summary>The message of its exception; null if it had none.</summary>
    public string? Error { get; set; }

    /// <summary>When it began, as a timestamp of <see cref="Stopwatch"/>.</summary>
    [JsonIgnore]
    public long Began { get; } = Stopwatch.GetTimestamp();

    /// <summary>When it ended, likewise.</summary>
    [JsonIgnore]
    public long Ended { get; set; }

    public override string ToString() => $"{Grain}/{Key}.{Method}";
}

/// <summary>A service whose calls become spans below that of their batch's execution.</summary>
internal interface ICallRecorder
{
    /// <summary>The first calls of a batch that was just executed, in the order in which they began.</summary>
    IEnumerable<GrainCallTrace> CallsIn(long sequence);
}
