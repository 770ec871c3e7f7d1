using MessagePack;
using OrleansPbft.Services;

namespace OrleansPbft.ReplicatedGrains;

/// <summary>
/// A grain's <em>record</em>: the map that the replicated state stores for one grain, under a key such as
/// <c>Account/alice</c>. Its members are the grain's fields, its persistent states, and a
/// <see cref="CollectionHeader"/> for each collection, whose elements are stored separately. A grain exists if it has a
/// record.
/// </summary>
internal sealed class GrainRecord
{
    /// <summary>The name of the member that has the grain's fields.</summary>
    public const string Fields = "$fields";

    private readonly List<(string Name, ReadOnlyMemory<byte> Bytes)> _members = new(capacity: 1); // in the order of their names
    private bool _hasChanged;

    public GrainRecord(ReadOnlyMemory<byte>? stored)
    {
        if (stored is not { } bytes)
            return;
        GrainMeter.ChargeEncoded(bytes.Length);
        var reader = new MessagePackReader(bytes);
        try
        {
            for (var left = reader.ReadMapHeader(); left > 0; left--)
            {
                var name = StoredForm.ReadUtf8(ref reader);
                var start = (int)reader.Consumed;
                // Most records have one member. The last member ends with the record, which its codec will check.
                if (left > 1)
                    StoredForm.Skip(ref reader);
                Set(
                    name.SequenceEqual("$fields"u8) ? Fields : ValueDecoder.ToText(name),
                    bytes[start..(left > 1 ? (int)reader.Consumed : bytes.Length)]
                );
            }
        }
        catch (Exception failure) when (StoredForm.IsDamage(failure) || failure is CodecException)
        {
            throw new OperationRejectedException("A grain's record is damaged: its bytes are not in the stored form.");
        }

        _hasChanged = false;
    }

    public IReadOnlyList<(string Name, ReadOnlyMemory<byte> Bytes)> Members => _members;

    /// <summary>Lists the grains of a class that exist.</summary>
    /// <exception cref="OperationRejectedException">The limit is out of range.</exception>
    public static KeyPage ListKeys(ServiceState state, GrainClass grain, string? after, int limit) =>
        KeyPages.List(state, grain.Name + "/", after, limit);

    /// <summary>Joins members that are encoded already into a map.</summary>
    public static byte[] Join(List<(string Name, ReadOnlyMemory<byte> Bytes)> members)
    {
        using var buffer = MessagePackBuffer.Rent();
        return Join(members, buffer).ToArray();
    }

    /// <summary>Gets a member as it is stored; null if there is none.</summary>
    public ReadOnlyMemory<byte>? Find(string name) =>
        IndexOf(name) is >= 0 and var i ? _members[i].Bytes : default(ReadOnlyMemory<byte>?);

    public void Set(string name, ReadOnlyMemory<byte> bytes)
    {
        var i = IndexOf(name);
        _hasChanged |= i < 0 || !_members[i].Bytes.Span.SequenceEqual(bytes.Span);
        if (i < 0)
            _members.Insert(~i, (name, bytes));
        else
            _members[i] = (name, bytes);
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

        using var buffer = MessagePackBuffer.Rent();
        var bytes = Join(_members, buffer);
        if (bytes.Length > ServiceState.MaxBytes)
            throw new OperationRejectedException(
                $"The state of {path} takes more than {ServiceState.MaxBytes} bytes. Keep large collections in an IDurableDictionary or IDurableList."
            );
        state.PutBytes(path, bytes);
    }

    private static ReadOnlySpan<byte> Join(
        List<(string Name, ReadOnlyMemory<byte> Bytes)> members,
        MessagePackBuffer buffer
    )
    {
        var writer = new MessagePackWriter(buffer.Bytes);
        writer.WriteMapHeader(members.Count);
        foreach (var (name, bytes) in members)
        {
            writer.Write(name);
            writer.WriteRaw(bytes.Span);
        }

        writer.Flush();
        return buffer.Bytes.WrittenSpan;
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
