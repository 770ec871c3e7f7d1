using System.Buffers;
using System.Diagnostics.CodeAnalysis;
using System.Text.Json;
using OrleansPbft.Core;

namespace OrleansPbft.Services;

/// <summary>Writes JSON that may be as large as a value of the state, and stops as soon as it has more.</summary>
[SuppressMessage(
    "Design",
    "CA1001",
    Justification = "Disposing the writer would only write the rest of a value that was stopped."
)]
internal sealed class LimitedJson : IBufferWriter<byte>
{
    /// <summary>How deep all JSON of services may be.</summary>
    public const int MaxDepth = 32;
    private const int MinRoom = 256;

    // One that nobody uses, and that never grew. So where a value is stopped does not depend on what was written before.
    [ThreadStatic]
    private static LimitedJson? _spare;

    private readonly ArrayBufferWriter<byte> _written = new(MinRoom);
    private readonly Utf8JsonWriter _writer;
    private (string What, string Key) _name;

    private LimitedJson() => _writer = new(this, new() { MaxDepth = MaxDepth, SkipValidation = true });

    private string What => _name.What + _name.Key;

    /// <exception cref="OperationRejectedException">
    /// It is too large, or would not be read back as the same.
    /// </exception>
    public static ReadOnlyMemory<byte> Write<T>(T value, JsonSerializerOptions options, string what, string key)
    {
        var output = _spare ?? new();
        (_spare, output._name) = (null, (what, key)); // a getter may write other JSON meanwhile
        JsonSerializer.Serialize(output._writer, value, options);
        var json = output._written.WrittenMemory;
        RoundTrip.Require(value, json.Span, options, what, key);
        if (output._written.Capacity > MinRoom)
            return json;
        json = json.ToArray();
        output._writer.Reset(output);
        output._written.ResetWrittenCount();
        _spare = output;
        return json;
    }

    public void Advance(int count)
    {
        _written.Advance(count);
        Require(0);
    }

    public Memory<byte> GetMemory(int sizeHint = 0) => _written.GetMemory(Require(sizeHint));

    public Span<byte> GetSpan(int sizeHint = 0) => _written.GetSpan(Require(sizeHint));

    // A text may take six bytes for each character, and is written only if there is room for that.
    private int Require(int bytes) =>
        _written.WrittenCount <= ServiceState.MaxBytes && bytes <= 6L * ServiceState.MaxBytes
            ? Math.Max(bytes, MinRoom)
            : throw new OperationRejectedException($"{What} takes more than {ServiceState.MaxBytes} bytes.");
}
