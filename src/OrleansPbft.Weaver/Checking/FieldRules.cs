namespace OrleansPbft.Weaver;

/// <summary>
/// Finds static fields and fields of injected services that can carry data from one grain call to the next. Such data
/// lives in one process and not in the replicated state, so a restart loses the data, even if all replicas agree.
/// </summary>
internal sealed class FieldRules(TypeHierarchy types)
{
    private readonly FieldChanges _changes = new(types);
    private readonly Dictionary<FieldDefinition, Violation?> _statics = [];

    /// <summary>The classes of the injected services, each with a grain that needs it.</summary>
    public Dictionary<TypeDefinition, TypeDefinition> Services { get; } = [];

    /// <summary>Records the services that are injected into a class, and recursively the services of those services.</summary>
    public void AddServicesOf(TypeDefinition consumer, TypeDefinition grain)
    {
        var injected = consumer.InjectedParameters().Select(static parameter => ServiceOf(parameter.ParameterType));
        foreach (var service in injected.SelectMany(ImplementationsOf))
        {
            if (Services.TryAdd(service, grain))
                AddServicesOf(service, grain);
        }
    }

    /// <summary>True for the class of an injected service, and for its base classes and interfaces.</summary>
    public bool IsPartOfService(TypeDefinition type) =>
        Services.Keys.Any(service => types.AncestorsOf(service).Contains(type));

    public bool IsService(TypeReference type) => type.Resolve() is { } definition && Services.ContainsKey(definition);

    /// <summary>Warns about an injected delegate or mutable object of .NET, whose content the build cannot see.</summary>
    public Violation? CheckInjected(ParameterDefinition parameter)
    {
        var type = ServiceOf(parameter.ParameterType);
        var isUsable =
            type.IsArray
            || (
                type.Namespace.Split('.')[0] == "System"
                && type.Name != nameof(TimeProvider)
                && AllowList.IsKnown(ListedMembers.TypeOf(type))
            );
        var isUnchecked = HoldsDelegate(type) || (isUsable && !IsImmutable(type, []));
        return isUnchecked && !parameter.IsMarkedTrusted()
            ? new(
                Rules.ProcessState,
                $"The build cannot check the {ListedMembers.NameOf(type)} that is injected as '{parameter.Name}', so it may differ between replicas. "
                    + "Inject an interface of your own, a TimeProvider or IOptions<T>, or mark the parameter [Trusted]."
            )
            : null;
    }

    public Violation? Check(MethodDefinition user, Instruction access, FieldDefinition field)
    {
        var isInitializing =
            user.IsConstructor && user.IsStatic == field.IsStatic && user.DeclaringType == field.DeclaringType;
        if (isInitializing || field.IsTrusted() || field.DeclaringType.IsUnspeakable())
            return null;
        if (access.OpCode == OpCodes.Stsfld && !_changes.IsConstruction(user, field))
            return ChangesStatic(field, user);
        if (field.IsStatic && !_statics.ContainsKey(field))
            _statics[field] = CheckStatic(field);
        return field.IsStatic ? _statics[field]
            : IsPartOfService(field.DeclaringType) ? CheckService(access, field)
            : null;
    }

    /// <summary>
    /// Returns the classes that could be registered for a service. Type arguments must match, so a validator of orders
    /// is not returned for <c>IValidator&lt;Bid&gt;</c>.
    /// </summary>
    private IEnumerable<TypeDefinition> ImplementationsOf(TypeReference service)
    {
        if (service.Resolve() is not { IsValueType: false } definition || definition.Module.IsPlatform())
            return [];
        var arguments = service.TypeArguments().SelectMany(static argument => argument.UserParts()).ToHashSet();
        return types
            .DescendantsOf(definition)
            .Where(type =>
                !types.IsGrainClass(type)
                && (type.HasGenericParameters || arguments.IsSubsetOf(NamedByAncestorsOf(type)))
            );

        IEnumerable<TypeDefinition> NamedByAncestorsOf(TypeDefinition type) =>
            types
                .AncestorsOf(type)
                .SelectMany(static ancestor => ancestor.Parents())
                .SelectMany(static parent => parent.UserParts());
    }

    private Violation? CheckStatic(FieldDefinition field)
    {
        var type = ListedMembers.NameOf(field.FieldType);
        if (!field.IsInitOnly)
            return MayChange("can be assigned", "Make it readonly");
        if (IsLogMessage(field) || IsImmutable(field.FieldType, []))
            return null;
        if (!IsTable(field.FieldType))
            return MayChange(
                $"holds a {type} that can change",
                "Use an immutable type, such as a record without setters"
            );
        if (_changes.FindChange(field, IsAfterInitialization) is { } change)
            return ChangesStatic(field, change.Method);
        return _changes.FindEscape(field, IsAfterInitialization) is { } escape
            ? MayChange(
                $"holds a {type} that '{Rules.NameOf(escape.Method)}' passes on to code that may change it",
                "Pass a copy, declare it as IReadOnlyList, IReadOnlySet or IReadOnlyDictionary"
            )
            : null;

        bool IsAfterInitialization(MethodDefinition method) => !_changes.IsConstruction(method, field);

        Violation MayChange(string problem, string advice) =>
            new(
                Rules.ProcessState,
                $"The static '{Rules.NameOf(field)}' {problem}, so replicas can have different values. {advice}, or keep the value in State."
            );
    }

    private static Violation ChangesStatic(FieldDefinition field, MethodDefinition changer) =>
        new(
            Rules.StaticState,
            $"'{Rules.NameOf(changer)}' changes the static '{Rules.NameOf(field)}', which the replicas neither share nor store. Keep the value in State."
        );

    /// <summary>True for a table: an array or a collection of .NET whose elements are immutable, or are tables too.</summary>
    private bool IsTable(TypeReference type) =>
        (type.IsArray || type.Namespace is "System.Collections.Generic" or "System.Collections.ObjectModel")
        && (type is ArrayType array ? [array.ElementType] : type.TypeArguments()).All(element =>
            IsImmutable(element, []) || IsTable(element)
        );

    private static Violation? CheckService(Instruction access, FieldDefinition field)
    {
        if (HoldsDelegate(field.FieldType))
            return new(
                Rules.ProcessState,
                $"'{Rules.NameOf(field)}' of an injected service holds code that the build may neither check nor count. "
                    + $"Use a method or an interface of your own, or mark {field.DeclaringType.PlainName()} [Trusted]."
            );
        var isAssigned = access.OpCode == OpCodes.Stfld && !field.IsInitOnly;
        var isMutableData =
            field.FieldType.IsArray
            || (
                field.FieldType is { IsValueType: false, IsGenericParameter: false } type
                && (type.FullName is "System.Random" or "System.Text.StringBuilder" || IsMutableCollection(type))
            );
        return isAssigned || isMutableData
            ? new(
                Rules.ProcessState,
                $"'{Rules.NameOf(field)}' of an injected service can change, but the replicas do not share it. "
                    + "Make it readonly and immutable, or keep the value in the grain's State."
            )
            : null;
    }

    private static bool HoldsDelegate(TypeReference type) =>
        type.Parts().Any(static part => part.Resolve()?.IsDelegate() == true);

    /// <summary>Unwraps <c>IEnumerable&lt;T&gt;</c>, for which dependency injection supplies all services of type T.</summary>
    private static TypeReference ServiceOf(TypeReference parameter) =>
        parameter.Name == "IEnumerable`1" ? parameter.TypeArguments()[0] : parameter;

    private static bool IsMutableCollection(TypeReference type) =>
        type.Namespace == "System.Collections.Generic"
        && !type.Name.StartsWith("IReadOnly", StringComparison.Ordinal)
        && type.PlainName() is not ("IEnumerable" or "IComparer" or "IEqualityComparer");

    /// <summary>True for the delegates of LoggerMessage.Define, and for those that [LoggerMessage] generates.</summary>
    private static bool IsLogMessage(FieldDefinition field) =>
        field.FieldType.Resolve()?.IsDelegate() == true
        && (
            field.FieldType.TypeArguments() is [{ Name: "ILogger" }, ..]
            || field.DeclaringType.Has("GeneratedCodeAttribute")
        );

    /// <param name="assumed">The enclosing types, which are assumed immutable so that recursion ends.</param>
    private bool IsImmutable(TypeReference type, HashSet<TypeDefinition> assumed)
    {
        if (type is GenericParameter)
            return assumed.Count > 0; // the enclosing type has checked its type arguments
        if (!type.IsArray && type.Resolve()?.Module.IsTrusted() == true)
            return true;
        if (type.IsArray || type.Resolve() is not { } definition)
            return false;
        if (RuntimeLibrary.Is(definition.Module)) // its immutable types hold no values of their type arguments
            return AllowList.IsImmutable(ListedMembers.TypeOf(definition)) || definition.IsEnum;
        if (!type.TypeArguments().All(argument => IsImmutable(argument, assumed)))
            return false;
        if (definition.IsEnum || definition.IsTrusted() || assumed.Contains(definition))
            return true;
        if (definition.Module.IsPlatform())
            return !definition.IsNested && AllowList.IsImmutable(ListedMembers.TypeOf(definition));
        HashSet<TypeDefinition> inner = [.. assumed, definition];
        var classes = types
            .DescendantsOf(definition)
            .SelectMany(types.AncestorsOf)
            .Where(static owner => !owner.IsInterface)
            .Distinct()
            .ToList();
        return classes.Count > 0 && classes.All(owner => HasImmutableFields(owner, inner));
    }

    private bool HasImmutableFields(TypeDefinition type, HashSet<TypeDefinition> assumed) =>
        type.Module.IsTrusted() ? true
        : type.Module.IsPlatform() ? type.FullName is "System.Object" or "System.ValueType"
        : !type.IsDelegate()
            && (
                type.BaseType.Resolve()?.Module.IsTrusted() == true
                || TypeHierarchy.HeldArgumentsOf(type.BaseType, []).All(argument => IsImmutable(argument, assumed))
            )
            && type.InstanceFields()
                .All(field =>
                    (field.IsInitOnly || type.IsValueType) && field.HeldTypes().All(held => IsImmutable(held, assumed))
                );
}
