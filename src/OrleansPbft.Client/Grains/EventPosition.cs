using System.Diagnostics.CodeAnalysis;
using System.Globalization;
using System.Text.Json;
using System.Text.Json.Serialization;

namespace OrleansPbft;

/// <summary>
/// The place of an event in the order that all replicas share. It stays the same across restarts and view changes. As
/// text and as JSON it is its three numbers, such as <c>"128.3.0"</c>. The default is before all events.
/// </summary>
/// <param name="Sequence">The sequence number of the batch.</param>
/// <param name="Operation">The index of the operation in that batch, from 0.</param>
/// <param name="Index">Grows with each event of that operation, from 0. It may have gaps.</param>
[JsonConverter(typeof(Converter))]
public readonly record struct EventPosition(long Sequence, int Operation, int Index) : IComparable<EventPosition>
{
    /// <summary>True if the left one is earlier.</summary>
    public static bool operator <(EventPosition left, EventPosition right) => left.CompareTo(right) < 0;

    /// <summary>True if the left one is later.</summary>
    public static bool operator >(EventPosition left, EventPosition right) => left.CompareTo(right) > 0;

    /// <summary>True unless the left one is later.</summary>
    public static bool operator <=(EventPosition left, EventPosition right) => left.CompareTo(right) <= 0;

    /// <summary>True unless the left one is earlier.</summary>
    public static bool operator >=(EventPosition left, EventPosition right) => left.CompareTo(right) >= 0;

    /// <summary>Reads what <see cref="ToString"/> wrote.</summary>
    /// <exception cref="FormatException">It is something else.</exception>
    public static EventPosition Parse(string text) =>
        TryParse(text, out var position)
            ? position
            : throw new FormatException("The position of an event has three numbers, such as 128.3.0.");

    /// <summary>Reads what <see cref="ToString"/> wrote; false if it is something else.</summary>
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

        position = new(sequence, operation, index);
        return true;
    }

    /// <inheritdoc/>
    public int CompareTo(EventPosition other) =>
        (Sequence, Operation, Index).CompareTo((other.Sequence, other.Operation, other.Index));

    /// <summary>The three numbers, separated by dots.</summary>
    public override string ToString() => string.Create(CultureInfo.InvariantCulture, $"{Sequence}.{Operation}.{Index}");

    /// <summary>The same with leading zeros, so that the order of the texts is that of the positions.</summary>
    internal string ToSortable() =>
        string.Create(CultureInfo.InvariantCulture, $"{Sequence:D19}.{Operation:D10}.{Index:D10}");

    internal sealed class Converter : JsonConverter<EventPosition>
    {
        public override EventPosition Read(
            ref Utf8JsonReader reader,
            Type typeToConvert,
            JsonSerializerOptions options
        ) =>
            TryParse(reader.GetString(), out var position)
                ? position
                : throw new JsonException("That is no position of an event.");

        public override void Write(Utf8JsonWriter writer, EventPosition value, JsonSerializerOptions options) =>
            writer.WriteStringValue(value.ToString());
    }
}
