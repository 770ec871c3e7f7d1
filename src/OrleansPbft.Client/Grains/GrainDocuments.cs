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
public sealed record ClientInfo(string Id, string Name, IReadOnlyList<string> Roles);

/// <summary>An event that a grain has published.</summary>
/// <param name="Namespace">That of its class; null if the name is an alias, or the class has none.</param>
internal sealed record GrainEventDocument(
    EventPosition Position,
    DateTimeOffset Time,
    string Key,
    string Name,
    JsonElement Data,
    string? Namespace = null
);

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
