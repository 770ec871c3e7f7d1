namespace OrleansPbft.ReplicatedGrains;

/// <summary>Describes the code that a getter or a migration can run, so that an upgrade can tell whether it has changed.</summary>
/// <remarks>
/// The text has none of the application's names, so a rename changes nothing: stored members are identified by stored
/// key, and the rest by structure. Only woven assemblies are read. For all other code,
/// <see cref="IndexCheck.FindMismatch"/> compares the values.
/// </remarks>
internal sealed class GetterCode : CodeText
{
    private readonly GrainClass _grain;
    private readonly Dictionary<(Module, int Token), string> _storedKeys = [];
    private readonly HashSet<(string Name, Type Type)> _derived = []; // the stored discriminators
    private readonly HashSet<(string Name, Type Type)> _cases = []; // those of unions

    public GetterCode(GrainClass grain, MethodInfo getter)
    {
        _grain = grain;
        var roots = grain.Facets.Select(static facet => facet.Codec).Append(grain.Fields);
        foreach (var (_, codec) in roots.SelectMany(static root => Codecs.Walk("", root)))
        {
            foreach (var member in ((codec as IObjectCodec)?.Members ?? (codec as FieldsCodec)?.Members)?.Members ?? [])
                _storedKeys[IdOf(member.Field)] = member.StoredName;
            _derived.UnionWith((codec as IObjectCodec)?.Derived.Select(static one => (one.Name, one.Codec.Type)) ?? []);
            _cases.UnionWith((codec as IUnionCodec)?.Cases.Select(static one => (one.Name, one.Type)) ?? []);
        }

        AddCall(getter);
        AddParts(getter.ReturnType);
        ReadMethods();
    }

    /// <summary>Names a field that the code reads, and that is not stored with its grain or object; null for none.</summary>
    public string? Problem { get; private set; }

    protected override string KeyOf(FieldInfo field)
    {
        var owner = field.DeclaringType!;
        if (_storedKeys.TryGetValue(IdOf(field), out var key))
            return $"'{key}'";
        if (field.IsStatic || owner.Name.StartsWith('<')) // the code that assigns it is followed too
            return NumberOf(field);
        var facet = Array.Find(_grain.Facets, one =>
            owner.IsAssignableFrom(_grain.Type)
            && one.Parameter?.Name is { } name
            && TypeMember.Normalize(name) == TypeMember.Normalize(field.Name)
        );
        return facet is not null
            ? $"state {facet.Name}"
            : owner
                .GetFields(TypeMember.Own)
                .Count(other => other.FieldType == field.FieldType && other.MetadataToken < field.MetadataToken)
                .ToString(CultureInfo.InvariantCulture);
    }

    protected override bool IsFollowed(Assembly assembly) =>
        assembly == _grain.Type.Assembly || GrainMeter.IsCounted(assembly);

    /// <remarks>An enum is stored by its names, but compared and indexed by its numbers.</remarks>
    protected override string NameOf(Type type) =>
        type is { IsEnum: true, ContainsGenericParameters: false } && _grain.Codecs.Of(type).Shape is { } shape
            ? shape[type.Name.Length..]
            : NumberOf(type);

    protected override IEnumerable<Type> ImplementationsOf(Type owner) =>
        owner.IsAssignableTo(typeof(IGrainInstance))
            ? TypeNames.AncestorsOf(_grain.Type)
            : owner
                .Assembly.GetTypes()
                .Union(_grain.Type.Assembly.GetTypes())
                .Where(type => type.IsAssignableTo(owner) || ClosedHierarchy.FindBase(type, owner) is not null)
                .OrderBy(DiscriminatorsOf, StringComparer.Ordinal)
                .ThenBy(static type => type.FullName, StringComparer.Ordinal);

    /// <summary>Leaves out the methods that the compiler writes to print a record. Hardly any getter calls them.</summary>
    protected override bool MayBeCalled(MethodInfo method) =>
        method.Name is not (nameof(ToString) or "PrintMembers")
        || !method.IsDefined(typeof(CompilerGeneratedAttribute));

    protected override void AddMember(MemberInfo member, OpCode code)
    {
        base.AddMember(member, code);
        if (member is FieldInfo field && code != OpCodes.Stfld && field.IsDefined(typeof(NonSerializedAttribute)))
            Problem ??=
                $"uses {field.Name.TrimStart('<').Split('>')[0]} of {TypeNames.Describe(field.DeclaringType!)}, which is not stored. Compute the value from stored data.";
    }

    /// <summary>Tells a derived class, an interface or a union's case from its siblings, by their stored names.</summary>
    protected override string DiscriminatorsOf(Type type) =>
        string.Join(
            ',',
            _derived
                .Where(_ => type.IsInterface || (type.BaseType is { } parent && IsFollowed(parent)))
                .Concat(_cases)
                .Where(one => one.Type.IsAssignableTo(type))
                .Select(static one => one.Name)
                .Order(StringComparer.Ordinal)
        );

    /// <summary>Adds the type of an index with its parts, in the order in which they are sorted.</summary>
    private void AddParts(Type type)
    {
        type = Nullable.GetUnderlyingType(type) ?? type;
        AddName(type);
        foreach (var part in OrderedKey.Supports(type) ? OrderedKey.FieldsOf(type) : [])
        {
            AddKey(part);
            AddParts(part.FieldType);
        }
    }
}
