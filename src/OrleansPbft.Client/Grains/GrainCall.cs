using System.Text.Json;
using System.Text.Json.Serialization;

namespace OrleansPbft.Client;

/// <summary>
/// A call as clients send it: <c>{"grain":"Account","key":"alice","call":"Deposit","args":[100]}</c>. It names no type,
/// only what the silo has registered.
/// </summary>
/// <param name="Grain">
/// The grain's name: that of its interface without the I, or the interface's alias. Empty for the calls below, which
/// are for all grains.
/// </param>
/// <param name="Key">Which grain of that name.</param>
/// <param name="Call">The method's name or alias.</param>
/// <param name="Args">Its arguments.</param>
/// <param name="Id">
/// The client's name for this call. If the client repeats it within a day, it gets the first result again.
/// </param>
[JsonConverter(typeof(GrainCallJson))]
internal sealed record GrainCall(string Grain, string Key, string Call, JsonElement[] Args, string? Id = null)
{
    /// <summary>The name of the service that runs replicated grains.</summary>
    public const string Service = "Grains";

    /// <summary>
    /// Reads from the first bytes of an operation which grain it calls, such as <c>Account/alice.Deposit</c>. Null if
    /// it calls none.
    /// </summary>
    public static string? NameIn(ReadOnlySpan<byte> operation)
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

        return texts[0]!.Length == 0 ? texts[2] : $"{texts[0]}/{texts[1]}.{texts[2]}";
    }

    /// <summary>
    /// Asks what grains there are: a <see cref="GrainContract"/> for each. Only a read gets the answer.
    /// </summary>
    public static GrainCall Describe { get; } = new("", "", nameof(Describe), []);

    /// <summary>Runs the reminder that is due, and says when the next one is: a <see cref="ReminderAnswer"/>.</summary>
    public static GrainCall Remind { get; } = new("", "", nameof(Remind), []);
}
