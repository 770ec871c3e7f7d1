using Mono.Cecil;
using Mono.Cecil.Cil;

namespace OrleansPbft.Weaver;

/// <summary>Finds fields that carry data from call to call, but are not part of the replicated state.</summary>
internal sealed class FieldRules(TypeHierarchy types)
{
    private readonly HashSet<TypeDefinition> _services = [];
    private readonly HashSet<TypeDefinition> _injected = []; // services and options, with all that they hold

    private ConstantTables Tables => field ??= new(types, type => IsImmutable(type, []));

    /// <summary>Notes what dependency injection gives to a constructor, and what that gets in turn.</summary>
    public void AddServicesOf(TypeDefinition consumer)
    {
        var parameters = consumer.InjectedParameters().Select(static one => one.ParameterType).ToList();
        _injected.UnionWith(types.HeldBy(parameters.Where(static type => !StoredFieldRules.IsFacet(type))));
        var injected = parameters
            .Select(static type => ServiceOf(type).Resolve())
            .Where(static type => type is { IsValueType: false } && !type.Module.IsPlatform());
        foreach (var service in injected.SelectMany(types.DescendantsOf).Where(one => !types.IsGrainClass(one)))
        {
            if (_services.Add(service))
                AddServicesOf(service);
        }
    }

    public bool IsInjected(TypeDefinition type) => _services.Contains(type) || _injected.Contains(type);

    public bool IsService(TypeReference type) => type.Resolve() is { } definition && _services.Contains(definition);

    /// <summary>Refuses an injected delegate or mutable object of .NET, because the build cannot check it.</summary>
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
        var isUnchecked = (HoldsCode(type) && !StoredFieldRules.IsFacet(type)) || (isUsable && !IsImmutable(type, []));
        return isUnchecked && !parameter.IsMarkedTrusted()
            ? new(
                Rules.InjectedState,
                $"The build cannot check the {ListedMembers.NameOf(type)} that is injected as '{parameter.Name}', so it may differ between replicas. "
                    + "Inject an interface of your own, a TimeProvider or IOptions<T>, or mark the parameter [Trusted]."
            )
            : null;
    }

    public Violation? Check(MethodDefinition user, Instruction access, FieldDefinition field)
    {
        var isInitializing =
            user.IsConstructor && user.IsStatic == field.IsStatic && user.DeclaringType == field.DeclaringType;
        // Another field may become a read-only view of a table that somebody changes.
        isInitializing &= access.OpCode != OpCodes.Ldsfld || !Tables.IsTable(field.FieldType);
        if (isInitializing || field.IsTrusted() || field.DeclaringType.IsUnspeakable())
            return null;
        return field.IsStatic ? CheckStatic(field)
            : HoldsCode(field.FieldType) && types.DescendantsOf(field.DeclaringType).Any(_injected.Contains)
                ? RefuseCode(field)
            : _services.Contains(field.DeclaringType) ? CheckService(access, field)
            : null;
    }

    private Violation? CheckStatic(FieldDefinition field)
    {
        const string Problem = "so replicas can have different values";
        if (!field.IsInitOnly)
        {
            return new(
                Rules.StaticState,
                $"The static '{Rules.NameOf(field)}' can be assigned, {Problem}. Make it readonly, or keep the value in State."
            );
        }

        if (IsLogMessage(field) || IsImmutable(field.FieldType, []))
            return null;
        var holds = $"The static '{Rules.NameOf(field)}' holds a {ListedMembers.NameOf(field.FieldType)}";
        if (Tables.IsTable(field.FieldType))
            return Tables.FindChanger(field) is not { } changer
                ? null
                : new(
                    Rules.StaticState,
                    $"{holds} that '{Rules.NameOf(changer)}' may change or passes on, {Problem}. "
                        + "Declare it as IReadOnlyList, IReadOnlySet or IReadOnlyDictionary, or keep the value in State."
                );
        return new(
            Rules.StaticState,
            $"{holds} that can change, {Problem}. Use an immutable type, such as a record without setters, or keep the value in State."
        )
        {
            Source = field.FieldType.UserParts().Take(1).SelectMany(types.ClassesOf).LastOrDefault()?.Module,
        };
    }

    private static Violation? CheckService(Instruction access, FieldDefinition field)
    {
        var isAssigned = access.OpCode == OpCodes.Stfld && !field.IsInitOnly;
        var isMutableData =
            field.FieldType.IsArray
            || (
                field.FieldType is { IsValueType: false, IsGenericParameter: false } type
                && (type.FullName is "System.Random" or "System.Text.StringBuilder" || IsMutableCollection(type))
            );
        return isAssigned || isMutableData
            ? new(
                Rules.InjectedState,
                $"'{Rules.NameOf(field)}' of an injected service can change, but the replicas do not share it. "
                    + "Make it readonly and immutable, or keep the value in the grain's State."
            )
            : null;
    }

    private static Violation RefuseCode(FieldDefinition field) =>
        new(
            Rules.InjectedState,
            $"'{Rules.NameOf(field)}' of an injected object holds code that the build cannot see, so it may differ between replicas. "
                + $"Use a method or an interface of your own, or mark {field.DeclaringType.PlainName()} [Trusted]."
        );

    private bool HoldsCode(TypeReference type) =>
        type.Parts()
            .Any(part =>
                (part.Resolve() is { } known && (known.IsDelegate() || (known.IsInterface && types.IsObserver(known))))
                || (
                    part.Namespace == "System.Collections.Generic"
                    && part.PlainName().EndsWith("Comparer", StringComparison.Ordinal)
                )
            );

    /// <summary>The container gives all services of a type for an IEnumerable.</summary>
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
            return assumed.Count > 0; // the type around it has checked its type arguments
        if (!type.IsArray && type.Resolve()?.Module.IsTrusted() == true)
            return true;
        if (
            type.IsArray
            || type.Resolve() is not { } definition
            || !type.TypeArguments().All(one => IsImmutable(one, assumed))
        )
            return false;
        if (definition.IsEnum || definition.IsTrusted() || assumed.Contains(definition))
            return true;
        if (definition.Module.IsPlatform())
            return !definition.IsNested && AllowList.IsImmutable(ListedMembers.TypeOf(definition));
        HashSet<TypeDefinition> inner = [.. assumed, definition];
        var classes = types
            .DescendantsOf(definition)
            .SelectMany(types.AncestorsOf)
            .Where(static one => !one.IsInterface)
            .Distinct()
            .ToList();
        return classes.Count > 0 && classes.All(one => HasImmutableFields(one, inner));
    }

    private bool HasImmutableFields(TypeDefinition type, HashSet<TypeDefinition> assumed) =>
        type.Module.IsTrusted() ? true
        : type.Module.IsPlatform() ? type.FullName is "System.Object" or "System.ValueType"
        : !type.IsDelegate()
            && (
                type.BaseType.Resolve()?.Module.IsTrusted() == true
                || type.BaseType.TypeArguments().All(argument => IsImmutable(argument, assumed))
            )
            && type.InstanceFields()
                .All(field => (field.IsInitOnly || type.IsValueType) && IsImmutable(field.FieldType, assumed));
}
