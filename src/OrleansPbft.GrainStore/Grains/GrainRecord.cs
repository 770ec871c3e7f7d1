namespace OrleansPbft.GrainStore;

/// <summary>
/// A grain's <em>record</em>: the map that the replicated state stores for one grain, under a key such as
/// <c>Account/alice</c>. Its members are the grain's fields, its persistent states, and a
/// <see cref="CollectionHeader"/> for each collection, whose elements are stored separately. A grain exists if it has a
/// record.
/// </summary>
internal sealed class GrainRecord
{
    /// <summary>The name of the collection that has the events of a journaled grain.</summary>
    public const string Journal = "$events";

    /// <summary>The name of the member that has the grain's fields.</summary>
    public const string Fields = "$fields";

    public const string VersionMember = GrainStates.Version;

    public const string PageMember = "$page";

    /// <summary>Precedes the name of a state that has never been written, and that only read-only calls may have used.</summary>
    /// <remarks>The member keeps the state's default for later versions. It does not make the grain exist.</remarks>
    public const string Default = GrainStates.DefaultPrefix;

    /// <summary>Like <see cref="Default"/>, once a call that was saved has used the state.</summary>
    public const string Used = GrainStates.UsedPrefix;

    private readonly List<(string Name, ReadOnlyMemory<byte> Bytes)> _members = new(capacity: 1); // in the order of their names

    /// <param name="isCharged">False if the reading must not count towards the steps of the running call.</param>
    public GrainRecord(ReadOnlyMemory<byte>? stored, bool isCharged = true)
    {
        if (stored is not { } bytes)
            return;
        if (isCharged)
            CallBudget.Current?.ChargeEncoded(bytes.Length);
        var reader = new ReadOnlySpanReadBuffer(bytes.Span);
        try
        {
            for (var left = reader.ReadMapHeader(); left > 0; left--)
            {
                var name = StoredForm.ReadUtf8(ref reader);
                var start = (int)reader.BytesConsumed;
                // Most records have one member. The last member ends with the record, which its codec will check.
                if (left > 1)
                    reader.Skip();
                Set(
                    name.SequenceEqual("$fields"u8) ? Fields : RecordCodec.ToText(name),
                    bytes[start..(left > 1 ? (int)reader.BytesConsumed : bytes.Length)]
                );
            }
        }
        catch (Exception failure) when (StoredForm.IsDamage(failure) || failure is CodecException)
        {
            throw Damaged();
        }

        HasChanged = false;
    }

    public static ReadOnlyMemory<byte> NoFields { get; } = new[] { MessagePackCode.MinFixMap };

    public IReadOnlyList<(string Name, ReadOnlyMemory<byte> Bytes)> Members => _members;

    public bool HasChanged { get; private set; }

    /// <summary>True if the record has a collection, or a state that a call has written or used.</summary>
    public bool HasStates =>
        _members.Exists(static member =>
            member.Name is not (Fields or VersionMember or PageMember)
            && !member.Name.StartsWith(Default, StringComparison.Ordinal)
        );

    /// <summary>The number of the last migration that the grain has finished or has never needed; 0 for none.</summary>
    public int Version
    {
        get => Find(VersionMember) is { } bytes ? Formats.Int32.Decode(bytes) : 0;
        set => Set(VersionMember, Formats.Int32.Encode(value));
    }

    /// <summary>How far the grain's next migration has come; null if it has finished no page.</summary>
    public MigrationCursor? Page
    {
        get => Find(PageMember) is { } bytes ? MigrationCursor.Format.Decode(bytes) : null;
        set
        {
            if (value is null)
                Remove(PageMember);
            else
                Set(PageMember, MigrationCursor.Format.Encode(value));
        }
    }

    public static OperationRejectedException Damaged() =>
        new("A grain's record is damaged: its bytes are not in the stored form.");

    /// <summary>Removes <see cref="Default"/> or <see cref="Used"/> from the name of a member.</summary>
    public static string WithoutPrefix(string member) =>
        member.StartsWith(Default, StringComparison.Ordinal) ? member[Default.Length..]
        : member.StartsWith(Used, StringComparison.Ordinal) ? member[Used.Length..]
        : member;

    /// <summary>Lists the grains of a type that exist.</summary>
    /// <exception cref="OperationRejectedException">The limit is out of range.</exception>
    public static KeyPage ListKeys(ServiceState state, GrainFormat format, string type, string? after, int limit) =>
        KeyPages.List(state, format, type + "/", after, limit);

    /// <summary>Joins members that are encoded already into a map.</summary>
    public static byte[] Join(List<(string Name, ReadOnlyMemory<byte> Bytes)> members)
    {
        using var buffer = MessagePackBuffer.Rent();
        return Join(members, buffer).ToArray();
    }

    public byte[] Encode() => Join(_members);

    /// <summary>Gets a member as it is stored; null if there is none.</summary>
    public ReadOnlyMemory<byte>? Find(string name) =>
        IndexOf(name) is >= 0 and var i ? _members[i].Bytes : default(ReadOnlyMemory<byte>?);

    /// <summary>Finds the member that has a state or its default; null if there is none.</summary>
    public string? MemberOfState(string name)
    {
        if (IndexOf(name) >= 0)
            return name;
        foreach (var (member, _) in _members)
        {
            if (member.EndsWith(name, StringComparison.Ordinal) && WithoutPrefix(member) == name)
                return member;
        }

        return null;
    }

    /// <summary>Gets a state or its default as it is stored; null if there is neither.</summary>
    public ReadOnlyMemory<byte>? FindState(string name) => MemberOfState(name) is { } member ? Find(member) : null;

    /// <summary>Stores a state under its name, or under a prefix and its name, in place of its earlier member.</summary>
    public void SetState(string name, ReadOnlyMemory<byte> bytes, string prefix = "")
    {
        var member = prefix + name;
        if (MemberOfState(name) is { } earlier && earlier != member)
            Remove(earlier);
        Set(member, bytes);
    }

    public void RemoveState(string name) => Remove(MemberOfState(name) ?? name);

    public GrainRecord Copy()
    {
        var copy = new GrainRecord(stored: null);
        copy._members.AddRange(_members);
        return copy;
    }

    /// <summary>Copies some members of a stored object into the object that a member of this record has.</summary>
    public void CopyInto(string member, ReadOnlyMemory<byte>? source, string[] keys)
    {
        var stored = Find(member)!.Value;
        if (source is not { Span: not [MessagePackCode.Nil] } || stored.Span is [MessagePackCode.Nil])
            return;
        var (target, earlier) = (new GrainRecord(stored, isCharged: false), new GrainRecord(source, isCharged: false)); // both were charged before
        foreach (var (key, bytes) in earlier.Members.Where(one => keys.Contains(one.Name)))
            target.Set(key, bytes);
        if (target.HasChanged)
            Set(member, Join(target._members));
    }

    public void Clear()
    {
        HasChanged |= _members.Count > 0;
        _members.Clear();
    }

    public void Set(string name, ReadOnlyMemory<byte> bytes)
    {
        var i = IndexOf(name);
        HasChanged |= i < 0 || !_members[i].Bytes.Span.SequenceEqual(bytes.Span);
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
        HasChanged = true;
    }

    /// <summary>Writes what has changed. An empty record is deleted.</summary>
    /// <exception cref="OperationRejectedException">The record is too large.</exception>
    public void Save(ServiceState state, string path)
    {
        if (!HasChanged)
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
                $"The state of {path} takes more than {ServiceState.MaxBytes} bytes. Keep large collections in an IReplicatedDictionary or IReplicatedList."
            );
        state.PutBytes(path, bytes);
    }

    private static ReadOnlySpan<byte> Join(
        List<(string Name, ReadOnlyMemory<byte> Bytes)> members,
        MessagePackBuffer buffer
    )
    {
        buffer.Bytes.WriteMapHeader(members.Count);
        foreach (var (name, bytes) in members)
        {
            buffer.Bytes.WriteString(name);
            buffer.Bytes.WriteRaw(bytes.Span);
        }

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
