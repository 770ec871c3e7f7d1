using System.Buffers;
using System.Text.Json;
using OrleansPbft.Services;

namespace OrleansPbft.ReplicatedGrains;

/// <summary>
/// What is stored under a grain's path: a JSON object with its fields, its states, and the sizes of its collections. A
/// grain exists if it has a record.
/// </summary>
internal sealed class GrainRecord
{
    /// <summary>The name of the member that has the grain's fields.</summary>
    public const string Fields = "$fields";

    private const int MaxListedKeys = 1000;
    private const int MaxListedChars = 16_000; // so that a page fits into a result, even if every character is escaped

    private readonly SortedDictionary<string, ReadOnlyMemory<byte>> _members = new(StringComparer.Ordinal);
    private bool _hasChanged;

    public GrainRecord(ReadOnlyMemory<byte>? stored)
    {
        if (stored is not { } json)
            return;
        GrainMeter.ChargeJson(json.Length);
        var reader = new Utf8JsonReader(json.Span);
        reader.Read();
        while (reader.Read() && reader.TokenType == JsonTokenType.PropertyName)
        {
            var (name, start) = (reader.GetString()!, (int)reader.BytesConsumed);
            reader.Skip();
            _members.Add(name, json[start..(int)reader.BytesConsumed]);
        }
    }

    public IReadOnlyDictionary<string, ReadOnlyMemory<byte>> Members => _members;

    /// <summary>Lists the grains of a class that exist.</summary>
    /// <exception cref="OperationRejectedException">The limit is out of range.</exception>
    public static KeyPage ListKeys(ServiceState state, GrainClass grain, string? after, int limit)
    {
        if (limit is < 1 or > MaxListedKeys)
            throw new OperationRejectedException($"A page has 1 to {MaxListedKeys} keys, not {limit}.");
        var (keys, chars) = (new List<string>(), 0);
        foreach (var key in state.Keys(grain.Name + "/", after is null ? "" : after + '\0'))
        {
            if (keys.Count == limit || chars > MaxListedChars)
                return new(keys, Next: keys[^1]);
            GrainMeter.Charge(GrainTransaction.StepsPerEntry + key.Length);
            keys.Add(key);
            chars += key.Length + 1;
        }

        return new(keys, Next: null);
    }

    /// <summary>Joins members that are JSON already into an object.</summary>
    public static ReadOnlyMemory<byte> ToJson(IEnumerable<KeyValuePair<string, ReadOnlyMemory<byte>>> members)
    {
        var bytes = new ArrayBufferWriter<byte>();
        using var writer = new Utf8JsonWriter(bytes);
        writer.WriteStartObject();
        foreach (var (name, json) in members)
        {
            writer.WritePropertyName(name);
            writer.WriteRawValue(json.Span, skipInputValidation: true);
        }

        writer.WriteEndObject();
        writer.Flush();
        return bytes.WrittenMemory;
    }

    /// <summary>Gets a member as it is stored; null if there is none.</summary>
    public ReadOnlyMemory<byte>? Find(string name) =>
        _members.TryGetValue(name, out var json) ? json : default(ReadOnlyMemory<byte>?);

    public void Set(string name, ReadOnlyMemory<byte> json)
    {
        _hasChanged |= Find(name)?.Span.SequenceEqual(json.Span) != true;
        _members[name] = json;
    }

    public void Remove(string name) => _hasChanged |= _members.Remove(name);

    /// <summary>Writes what has changed. An empty record is deleted.</summary>
    /// <exception cref="OperationRejectedException">It is too large.</exception>
    public void Save(ServiceState state, GrainPath path)
    {
        if (!_hasChanged)
            return;
        if (_members.Count == 0)
        {
            state.Delete(path.ToString());
            return;
        }

        var json = ToJson(_members);
        if (json.Length > ServiceState.MaxBytes)
            throw new OperationRejectedException(
                $"The state of {path} takes more than {ServiceState.MaxBytes} bytes. Keep large collections in an IDurableDictionary or IDurableList."
            );
        state.PutJson(path.ToString(), json.Span);
    }
}
