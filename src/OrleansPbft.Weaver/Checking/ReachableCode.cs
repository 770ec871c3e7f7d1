namespace OrleansPbft.Weaver;

/// <summary>
/// The work list of the build's check: the methods that grains can run, each with the place in the source that first
/// led to the method.
/// </summary>
internal sealed class ReachableCode(TypeHierarchy types)
{
    private readonly Dictionary<MethodDefinition, Origin> _methods = [];
    private readonly Queue<MethodDefinition> _pending = [];
    private readonly HashSet<TypeDefinition> _instantiated = [];
    private readonly HashSet<TypeDefinition> _deserialized = [];

    public IReadOnlyDictionary<MethodDefinition, Origin> Methods => _methods;

    /// <summary>Returns each method once, including those that are added meanwhile.</summary>
    public IEnumerable<MethodDefinition> Drain()
    {
        while (_pending.TryDequeue(out var method))
            yield return method;
    }

    public void Add(MethodDefinition method, Origin origin)
    {
        if (method.IsAbstract || method.IsTrusted() || !_methods.TryAdd(method, origin))
            return;
        _pending.Enqueue(method);
        if (StaticConstructorTriggeredBy(method) is { } constructor)
            Add(constructor, origin);
    }

    /// <summary>Adds what .NET may call on an object without the grain naming it, such as Equals or MoveNext.</summary>
    public void AddInstance(TypeDefinition type, Origin origin)
    {
        if (!_instantiated.Add(type))
            return;
        var ancestors = types
            .AncestorsOf(type)
            .ToLookup(static ancestor => ancestor.Module.IsPlatform() || ancestor.Module.IsTrusted());
        var slots = ancestors[true]
            .Where(static ancestor =>
                RuntimeLibrary.Is(ancestor.Module)
                || ancestor.Module.IsTrusted()
                || AllowList.IsKnown(ListedMembers.TypeOf(ancestor))
            )
            .Concat(ancestors[false].Where(ancestor => ancestor.IsInterface && types.IsObserver(ancestor)))
            .SelectMany(static ancestor => ancestor.Methods)
            .Where(static slot => slot.IsVirtual)
            .ToList();
        foreach (var method in ancestors[false].SelectMany(static ancestor => ancestor.Methods))
        {
            if (slots.Any(slot => TypeHierarchy.Overrides(method, slot)))
                Add(method, origin);
        }

        foreach (var field in type.InstanceFields())
            AddStructs(field.FieldType, origin);
    }

    /// <summary>Adds the structs among a type and its type arguments, because a struct can exist without a constructor call.</summary>
    public void AddStructs(TypeReference type, Origin origin)
    {
        foreach (var part in type.UserParts().Where(static part => part.IsValueType))
            AddInstance(part, origin);
    }

    /// <summary>Adds a type whose objects come from a serializer: a state, an argument or a result.</summary>
    public void AddData(TypeReference data, Origin origin)
    {
        foreach (var type in data.UserParts().Where(part => !types.IsGrain(part)).SelectMany(types.DescendantsOf))
        {
            if (types.IsGrain(type) || !_deserialized.Add(type))
                continue;
            AddInstance(type, origin);
            foreach (var constructor in type.Methods.Where(CanSupplyDefaults))
                Add(constructor, origin);
            foreach (var ancestor in types.AncestorsOf(type).Where(static owner => !owner.Module.IsPlatform()))
            {
                var fields = ancestor.InstanceFields().SelectMany(CecilExtensions.HeldTypes);
                foreach (var part in fields.Concat(ancestor.BaseType?.TypeArguments() ?? []))
                    AddData(part, origin);
            }
        }
    }

    /// <summary>Adds methods that are called by reflection, of a type and of the types that its fields can hold.</summary>
    public void AddReflected(TypeReference data, Func<MethodDefinition, bool> isCalled, Origin origin)
    {
        foreach (
            var method in types
                .HeldBy([data])
                .SelectMany(types.ClassesOf)
                .SelectMany(static owner => owner.Methods)
                .Where(isCalled)
        )
            Add(method, origin);
    }

    /// <summary>The static constructor that .NET runs before a member is used, if any.</summary>
    public static MethodDefinition? StaticConstructorTriggeredBy(IMemberDefinition member) =>
        member is FieldDefinition || !member.DeclaringType.IsBeforeFieldInit
            ? member.DeclaringType.Methods.FirstOrDefault(static method => method.IsStaticConstructor())
            : null;

    /// <summary>Adds the members that System.Text.Json calls on a type, and on the types of its fields.</summary>
    public void AddJsonType(TypeReference data, Origin origin)
    {
        AddReflected(data, IsCalledBySerializer, origin);
        var helpers =
            from owner in types.HeldBy([data]).SelectMany(types.ClassesOf)
            from member in owner.Properties.Concat<ICustomAttributeProvider>(owner.Fields).Append(owner)
            from attribute in member.CustomAttributes
            from helper in HelpersOf(attribute)
            from method in types.ClassesOf(helper).SelectMany(static type => type.Methods)
            select method;
        foreach (var method in helpers)
            Add(method, origin);
    }

    /// <summary>
    /// True for a constructor that the deserializer may run to get defaults for members that its input lacks: one
    /// without parameters, or that of a positional record. Other constructors are checked only if a grain calls them.
    /// </summary>
    private static bool CanSupplyDefaults(MethodDefinition method) =>
        method.Name == ".ctor"
        && (
            !method.HasParameters
            || method.DeclaringType.Methods.Any(other =>
                other.Name == "Deconstruct" && NamesOf(other).SequenceEqual(NamesOf(method))
            )
        );

    private static IEnumerable<string> NamesOf(MethodDefinition method) =>
        method.Parameters.Select(static parameter => parameter.Name);

    /// <summary>The classifier or the naming policy of the application that an attribute gives to System.Text.Json.</summary>
    private IEnumerable<TypeDefinition> HelpersOf(CustomAttribute attribute) =>
        attribute.AttributeType.Name is "JsonUnionAttribute" or "JsonPolymorphicAttribute"
            ? attribute
                .Properties.Select(static named => named.Argument.Value)
                .OfType<TypeReference>()
                .SelectMany(CecilExtensions.UserParts)
            : attribute
                .AttributeType.UserParts()
                .Where(type => types.Inherits(type, "System.Text.Json.Serialization.JsonNamingPolicyAttribute"));

    private static bool IsCalledBySerializer(MethodDefinition method) =>
        !method.IsStatic
        && (
            method.IsGetter
            || method.IsSetter
            || method.IsConstructor
            || method.Name.Split('.')[^1] is "OnSerializing" or "OnSerialized" or "OnDeserializing" or "OnDeserialized"
        );
}

/// <summary>Why a method is checked, for the location and the text of its diagnostics.</summary>
/// <param name="Grain">A grain that can run the method.</param>
/// <param name="Location">The last place in the project's own source on the call path to the method.</param>
internal sealed record Origin(TypeDefinition Grain, SourceLocation Location)
{
    /// <summary>The injected service, if only its constructor leads to the method; null if a grain call leads there.</summary>
    public TypeDefinition? Service { get; init; }
}
