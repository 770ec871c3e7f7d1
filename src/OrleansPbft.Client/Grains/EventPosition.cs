namespace OrleansPbft;

/// <summary>
/// The position of a grain event in the total order that all replicas share. A position is stable across restarts and
/// view changes. Text and JSON show the three numbers separated by dots, such as <c>"128.3.0"</c>. The default value
/// precedes all events.
/// </summary>
/// <remarks>
/// Resume only after a position that the same grain type or stream has delivered. Any other position causes a
/// <see cref="PbftEventsExpiredException"/>, as does that of an event lost in a disaster recovery.
/// </remarks>
[JsonConverter(typeof(Converter))]
public readonly record struct EventPosition : IComparable<EventPosition>
{
    private readonly long _sequence; // the fields of this type are part of the stored format

    internal EventPosition(SequenceNumber sequence, int operation, int index)
    {
        _sequence = sequence.Value;
        Operation = operation;
        Index = index;
    }

    /// <summary>The sequence number of the batch.</summary>
    public SequenceNumber Sequence => new(_sequence);

    /// <summary>The index of the operation in that batch, from 0.</summary>
    public int Operation { get; internal init; }

    /// <summary>
    /// Orders the events of that operation. The indexes may have gaps. They begin at a pseudo-random number, so that
    /// another cluster, or this cluster after a restore, has other positions.
    /// </summary>
    public int Index { get; internal init; }

    /// <summary>Returns true if <paramref name="left"/> is earlier than <paramref name="right"/>.</summary>
    public static bool operator <(EventPosition left, EventPosition right) => left.CompareTo(right) < 0;

    /// <summary>Returns true if <paramref name="left"/> is later than <paramref name="right"/>.</summary>
    public static bool operator >(EventPosition left, EventPosition right) => left.CompareTo(right) > 0;

    /// <summary>Returns true if <paramref name="left"/> is earlier than or equal to <paramref name="right"/>.</summary>
    public static bool operator <=(EventPosition left, EventPosition right) => left.CompareTo(right) <= 0;

    /// <summary>Returns true if <paramref name="left"/> is later than or equal to <paramref name="right"/>.</summary>
    public static bool operator >=(EventPosition left, EventPosition right) => left.CompareTo(right) >= 0;

    /// <summary>Parses the format of <see cref="ToString"/>, such as <c>128.3.0</c>.</summary>
    /// <returns>The position that the text names.</returns>
    /// <exception cref="FormatException">The text is not three non-negative integers separated by dots.</exception>
    public static EventPosition Parse(string text) =>
        TryParse(text, out var position)
            ? position
            : throw new FormatException("An event position must consist of three numbers, such as 128.3.0.");

    /// <summary>Tries to parse the format of <see cref="ToString"/>, such as <c>128.3.0</c>.</summary>
    /// <returns>True if the text is valid. Otherwise <paramref name="position"/> is the default value.</returns>
    public static bool TryParse([NotNullWhen(true)] string? text, out EventPosition position)
    {
        position = default;
        if (
            text?.Split('.') is not [var first, var second, var third]
            || !long.TryParse(first, NumberStyles.None, CultureInfo.InvariantCulture, out var sequence)
            || !int.TryParse(second, NumberStyles.None, CultureInfo.InvariantCulture, out var operation)
            || !int.TryParse(third, NumberStyles.None, CultureInfo.InvariantCulture, out var index)
        )
        {
            return false;
        }

        position = new(new(sequence), operation, index);
        return true;
    }

    /// <inheritdoc/>
    public int CompareTo(EventPosition other) =>
        (Sequence, Operation, Index).CompareTo((other.Sequence, other.Operation, other.Index));

    /// <summary>Formats the position for display or storage.</summary>
    /// <returns>The three numbers separated by dots, such as <c>128.3.0</c>.</returns>
    public override string ToString() =>
        string.Create(CultureInfo.InvariantCulture, $"{Sequence.Value}.{Operation}.{Index}");

    /// <summary>Formats the position with leading zeros, so that the texts sort in the same order as the positions.</summary>
    internal string ToSortable() =>
        string.Create(CultureInfo.InvariantCulture, $"{Sequence.Value:D19}.{Operation:D10}.{Index:D10}");

    internal sealed class Converter : JsonConverter<EventPosition>
    {
        public override EventPosition Read(
            ref Utf8JsonReader reader,
            Type typeToConvert,
            JsonSerializerOptions options
        ) =>
            TryParse(reader.GetString(), out var position)
                ? position
                : throw new JsonException("The value is not an event position.");

        public override void Write(Utf8JsonWriter writer, EventPosition value, JsonSerializerOptions options) =>
            writer.WriteStringValue(value.ToString());
    }
}
