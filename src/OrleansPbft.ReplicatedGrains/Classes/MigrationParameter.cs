namespace OrleansPbft.ReplicatedGrains;

/// <summary>Finds the retired value that a parameter of a <see cref="GrainMigration"/> receives.</summary>
/// <remarks>No call changes a retired value. So all migrations of a grain read it as the earlier version has left it.</remarks>
internal sealed class MigrationParameter
{
    private readonly GrainClass _grain;
    private readonly ParameterInfo _parameter;
    private readonly Codec _codec;
    private readonly FromFieldAttribute? _field;
    private readonly string? _state; // the retired state, or the one that has the retired member
    private readonly Codec? _owner; // of the retired member
    private readonly string? _key; // of the retired member

    public MigrationParameter(GrainClass grain, ParameterInfo parameter)
    {
        (_grain, _parameter) = (grain, parameter);
        var type = parameter.ParameterType;
        _codec = grain.Codecs.Of(type.IsByRef || type.ContainsGenericParameters ? typeof(object) : type);
        _field = parameter.GetCustomAttribute<FromFieldAttribute>();
        _state = _field is null ? parameter.GetCustomAttribute<FromStateAttribute>()?.Name : _field.State;
        if (_field is null)
            return;
        _owner = _state is null
            ? grain.Fields
            : Array.Find(grain.Facets, facet => !facet.IsCollection && facet.Name == _state)?.Codec;
        // Each class of a hierarchy has its own ids, so the class nearest to the migration counts.
        var levels = TypeNames
            .AncestorsOf(_state is null ? parameter.Member.DeclaringType : _owner?.Type)
            .Count(static ancestor => !TypeNames.IsOurs(ancestor));
        _key = Enumerable
            .Range(0, levels)
            .Reverse()
            .Select(level => TypeMember.KeysOf(_field.Name, _field.Id, level)[^1])
            .FirstOrDefault(key => MemberSet.Of(_owner)?.Retired.Contains(key) == true);
    }

    public string Name => _parameter.Name!;

    /// <summary>Names the retired value: a state or a collection, or a member after its state and a slash.</summary>
    public string Source => _field is null ? _state! : $"{_state ?? GrainRecord.Fields}/{_key}";

    public bool CanBePaged => _codec.Type != typeof(string) && _codec.Type.IsAssignableTo(typeof(IEnumerable));

    /// <inheritdoc cref="GrainMigration.Reads"/>
    public bool Reads(Type? owner, string key) => owner == _owner?.Type && key == (_key ?? _state);

    /// <summary>True if the parameter's type, or a type in it, has a member with this key and this name.</summary>
    public bool HasMember(string key, string name) =>
        Codecs
            .Walk(Name, _codec)
            .SelectMany(static part => MemberSet.Of(part.Codec)?.Members ?? [])
            .Any(member => member.Declared == name && (member.StoredName == key || member.Name == key));

    public string? FindProblem() =>
        _field is null && _state is null ? $"needs [FromField] or [FromState] on its parameter {Name}."
        : _field is null && !_grain.RetiredStates.Contains(_state)
            ? $"reads '{_state}' as {Name}, which is not retired. Put [RetiredState(\"{_state}\")] on the grain, or use the state itself."
        : _field is not null && _owner is null
            ? $"reads {Name} from the state '{_state}', which the grain does not have. To read a retired state, use [FromState]."
        : _field is not null && _key is null
            ? $"reads a member as {Name} that {TypeNames.Describe(_owner!.Type)} does not retire. Put [Retired] on that class, or use the member itself. For a member of a state, set State in [FromField]."
        : Codecs
            .Walk(Name, _codec)
            .Where(static part => part.Codec.Problem is not null)
            .Select(static part => $"cannot read its parameter: {part.Path} {part.Codec.Problem}")
            .FirstOrDefault();

    /// <summary>Finds the header of the retired collection; null if the parameter reads something else, or it is empty.</summary>
    public CollectionHeader? FindCollection(GrainRecord record) =>
        _field is null && record.Find(CollectionHeader.MemberOf(_state!)) is { } header
            ? CollectionHeader.Parse(header)
            : null;

    /// <summary>Finds the retired state or member as it is stored, or the default that the schema has for it; null for neither.</summary>
    public ReadOnlyMemory<byte>? FindStored(MigrationSource source, GrainRecord record)
    {
        var stored = _state is null ? record.Find(GrainRecord.Fields) : record.FindState(_state);
        if (_field is null)
            return stored;
        // Loading the record was charged. More would keep the largest records from being migrated.
        var members = GrainMeter.Paused(() =>
            new GrainRecord(stored is { Span: not [MessagePackCode.Nil] } ? stored : null)
        );
        if ((members.Find(_key!) ?? members.Find(_field.Name ?? _key!)) is { } value)
            return value;

        // The grain was last written before the member existed, or while it had another key.
        var retired = source.FindRetired(_grain, _owner!.Type, _key!);
        foreach (var former in retired?.All(SchemaKind.Was).Prepend(retired) ?? [])
        {
            if (members.Find(former.Key) is { } older)
                return older;
        }

        return SchemaLine.IsValue(retired?.Default)
            ? StoredForm.FromJson(Encoding.UTF8.GetBytes(retired!.Default!))
            : default(ReadOnlyMemory<byte>?);
    }

    /// <exception cref="OperationRejectedException">The value does not fit the parameter, or there is none.</exception>
    public object? Read(MigrationSource source, ReadOnlyMemory<byte>? stored, string what)
    {
        if (stored is { } bytes)
        {
            GrainMeter.ChargeEncoded(bytes.Length);
            return new ValueReader(source.References, IsExact: true).ReadStored(_codec, bytes, ValueUse.State, what);
        }

        if (_parameter.HasDefaultValue)
            return _parameter.DefaultValue;
        if (_field is not null)
            throw new OperationRejectedException(
                $"{what} has no stored value, and the schema has no constant default for it. Give that parameter the value of the old initializer as its default"
            );
        // Neither an empty collection nor a state that an upgrade has added is stored.
        return CanBePaged && _codec.Type.GetConstructor([]) is null
            ? Read(source, new byte[] { MessagePackCode.MinFixArray }, what)
            : GrainFacet.CreateDefault(_codec);
    }
}
