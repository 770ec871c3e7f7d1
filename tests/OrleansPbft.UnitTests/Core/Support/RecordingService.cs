using System.Buffers;
using System.Globalization;
using System.Text;
using System.Text.Json;

namespace OrleansPbft.Core.Tests;

/// <summary>
/// A service that remembers every applied operation, in order. "throw", "reject" and "huge" do what they say. "say N"
/// returns N letters.
/// </summary>
internal sealed class RecordingService : IStateMachine
{
    /// <summary>An operation that does nothing, and is not remembered.</summary>
    public const string Ping = "ping";

    private StateTable _tree = new();

    public List<string> Applied { get; } = [];

    public List<OperationContext> Contexts { get; } = [];

    /// <summary>How many queries were asked.</summary>
    public int Queries { get; private set; }

    public string Name => "Recording/1";

    public StateTable State => _tree;

    public void Apply(ReadOnlySpan<byte> operation, in OperationContext context, IBufferWriter<byte> result)
    {
        var text = Encoding.UTF8.GetString(operation);
        switch (text)
        {
            case "throw":
                throw new InvalidOperationException($"on {Environment.CurrentManagedThreadId}");
            case Ping:
                return;
            case "reject":
                throw new OperationRejectedException("not like this");
            case "huge":
                result.Write(new byte[10 << 20]);
                return;
        }

        // Write the result before changing the state, because a result that is too large throws.
        if (text.StartsWith("say ", StringComparison.Ordinal))
            Say(text, result);
        else
            result.Write(Encoding.UTF8.GetBytes($"did {text}"));
        Applied.Add(text);
        Contexts.Add(context);
        _tree.Set(Key(Applied.Count), operation);
    }

    /// <summary>"last" returns the operation that was applied last.</summary>
    public void Query(ReadOnlySpan<byte> operation, IBufferWriter<byte> result)
    {
        Queries++;
        switch (Encoding.UTF8.GetString(operation))
        {
            case "throw":
                throw new InvalidOperationException($"on {Environment.CurrentManagedThreadId}");
            case "huge":
                result.Write(new byte[10 << 20]);
                break;
            case ['s', 'a', 'y', ' ', ..] text:
                Say(text, result);
                break;
            case "last":
                result.Write(Encoding.UTF8.GetBytes(Applied.Count == 0 ? "nothing" : Applied[^1]));
                break;
            default:
                throw new OperationRejectedException("no such query");
        }
    }

    /// <summary>Changes the state behind the protocol's back.</summary>
    public void Corrupt() => _tree.Set(Key(0), "bits"u8);

    public bool Restore(StateTable state)
    {
        _tree = state;
        Applied.Clear();
        while (state.Get(Key(Applied.Count + 1)) is { } entry)
            Applied.Add(Encoding.UTF8.GetString(entry.Value.Span));
        return true;
    }

    /// <summary>
    /// Writes a JSON string as the service of replicated grains does. The JSON writer requests a buffer of three times
    /// the string's length.
    /// </summary>
    private static void Say(string text, IBufferWriter<byte> result)
    {
        using var writer = new Utf8JsonWriter(result);
        writer.WriteStringValue(new string('x', int.Parse(text.AsSpan(4), CultureInfo.InvariantCulture)));
    }

    private static byte[] Key(int position) => BitConverter.GetBytes(position);
}
