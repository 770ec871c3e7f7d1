using System.Text.Json;
using OrleansPbft.Services;

namespace OrleansPbft.ReplicatedGrains;

/// <summary>
/// The JSON object that the replicated state stores for one grain, under a key such as <c>Account/alice</c>. Its
/// members are the grain's fields, its persistent states, and a <see cref="CollectionHeader"/> for each collection,
/// whose elements are stored separately. A grain exists if it has a record.
/// </summary>
internal sealed class GrainRecord
{
    /// <summary>The name of the member that has the grain's fields.</summary>
    public const string Fields = "$fields";

    private const int MaxListedKeys = 1000;
    private const int MaxListedChars = 16_000; // so that a page fits into a result, even if every character is escaped

    private readonly List<(string Name, ReadOnlyMemory<byte> Json)> _members = new(capacity: 1); // in the order of their names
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
            var (name, start) = (
                reader.ValueTextEquals("$fields"u8) ? Fields : reader.GetString()!,
                (int)reader.BytesConsumed
            );
            reader.Skip();
            Set(name, json[start..(int)reader.BytesConsumed]);
        }

        _hasChanged = false;
    }

    public IReadOnlyList<(string Name, ReadOnlyMemory<byte> Json)> Members => _members;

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
    public static byte[] ToJson(List<(string Name, ReadOnlyMemory<byte> Json)> members)
    {
        using var buffer = JsonBuffer.Rent();
        buffer.Writer.WriteStartObject();
        foreach (var (name, json) in members)
        {
            buffer.Writer.WritePropertyName(name);
            buffer.Writer.WriteRawValue(json.Span, skipInputValidation: true);
        }

        buffer.Writer.WriteEndObject();
        return buffer.Written.ToArray();
    }

    /// <summary>Gets a member as it is stored; null if there is none.</summary>
    public ReadOnlyMemory<byte>? Find(string name) =>
        IndexOf(name) is >= 0 and var i ? _members[i].Json : default(ReadOnlyMemory<byte>?);

    public void Set(string name, ReadOnlyMemory<byte> json)
    {
        var i = IndexOf(name);
        _hasChanged |= i < 0 || !_members[i].Json.Span.SequenceEqual(json.Span);
        if (i < 0)
            _members.Insert(~i, (name, json));
        else
            _members[i] = (name, json);
    }

    public void Remove(string name)
    {
        if (IndexOf(name) is not (>= 0 and var i))
            return;
        _members.RemoveAt(i);
        _hasChanged = true;
    }

    /// <summary>Writes what has changed. An empty record is deleted.</summary>
    /// <exception cref="OperationRejectedException">The record is too large.</exception>
    public void Save(ServiceState state, string path)
    {
        if (!_hasChanged)
            return;
        if (_members.Count == 0)
        {
            state.Delete(path);
            return;
        }

        var json = ToJson(_members);
        if (json.Length > ServiceState.MaxBytes)
            throw new OperationRejectedException(
                $"The state of {path} takes more than {ServiceState.MaxBytes} bytes. Keep large collections in an IDurableDictionary or IDurableList."
            );
        state.PutJson(path, json);
    }

    /// <summary>
    /// Returns the index of a member. If the member is missing, returns the bitwise complement of its insertion index.
    /// </summary>
    private int IndexOf(string name)
    {
        for (var i = 0; i < _members.Count; i++)
        {
            if (string.CompareOrdinal(_members[i].Name, name) is >= 0 and var order)
                return order == 0 ? i : ~i;
        }

        return ~_members.Count;
    }
}
