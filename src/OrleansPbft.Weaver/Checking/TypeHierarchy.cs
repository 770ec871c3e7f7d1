namespace OrleansPbft.Weaver;

/// <summary>Knows which types derive from which, in the project and in the libraries that it uses.</summary>
internal sealed class TypeHierarchy(ModuleDefinition project)
{
    private readonly Dictionary<TypeDefinition, HashSet<TypeDefinition>> _ancestors = [];
    private readonly Dictionary<TypeDefinition, TypeDefinition[]> _descendants = [];

    /// <summary>The project, and the libraries that it uses at any depth, except .NET, Orleans and OrleansPbft.</summary>
    public IReadOnlyList<ModuleDefinition> Modules => field ??= FindModules();

    /// <summary>
    /// The uses of fields and methods in <see cref="Modules"/>, except in libraries that <c>[TrustedAssembly]</c>
    /// exempts from the check.
    /// </summary>
    public MemberUses Uses => field ??= new(Modules.Where(static module => !module.IsTrusted()));

    public bool IsGrainClass(TypeDefinition type) =>
        Inherits(type, $"{RuntimeLibrary.PublicNamespace}.ReplicatedGrain");

    /// <summary>True for the interface of a replicated grain, and for a class that implements one.</summary>
    public bool IsReplicated(TypeDefinition type) =>
        Inherits(type, $"{RuntimeLibrary.PublicNamespace}.IReplicatedGrain");

    public bool Inherits(TypeDefinition type, string ancestor) =>
        AncestorsOf(type).Any(candidate => candidate.FullName == ancestor);

    /// <summary>The type, its base classes, and all their interfaces.</summary>
    public IReadOnlySet<TypeDefinition> AncestorsOf(TypeDefinition type)
    {
        if (_ancestors.TryGetValue(type, out var ancestors))
            return ancestors;
        _ancestors[type] = ancestors = [type];
        foreach (var parent in type.Parents().Select(static parent => parent.Resolve()).OfType<TypeDefinition>())
            ancestors.UnionWith(AncestorsOf(parent));
        return ancestors;
    }

    /// <summary>The type, and all types in <see cref="Modules"/> that derive from it or implement it.</summary>
    public IReadOnlyList<TypeDefinition> DescendantsOf(TypeDefinition type)
    {
        if (type.IsSealed)
            return [type];
        if (_descendants.TryGetValue(type, out var descendants))
            return descendants;
        return _descendants[type] = [
            .. Modules
                .SelectMany(static module => module.UserTypes())
                .Where(other => AncestorsOf(other).Contains(type)),
        ];
    }

    /// <summary>The user's types, except grains, that values of these types can hold at any depth.</summary>
    public HashSet<TypeDefinition> HeldBy(IEnumerable<TypeReference> roots)
    {
        HashSet<TypeDefinition> held = [];
        var pending = new Stack<TypeReference>(roots);
        while (pending.TryPop(out var next))
        {
            foreach (var type in next.UserParts().Where(part => !IsGrain(part)).SelectMany(DescendantsOf))
            {
                if (IsGrain(type) || !held.Add(type))
                    continue;
                foreach (var owner in ClassesOf(type))
                {
                    var fields = owner.InstanceFields().Where(static field => !field.IsNotSerialized);
                    var parts = fields.SelectMany(CecilExtensions.HeldTypes);
                    foreach (var part in parts.Concat(HeldArgumentsOf(owner.BaseType, [])))
                        pending.Push(part);
                }
            }
        }

        return held;
    }

    /// <summary>The type and its base classes, except those of .NET, Orleans and OrleansPbft.</summary>
    public IEnumerable<TypeDefinition> ClassesOf(TypeDefinition type) =>
        AncestorsOf(type).Where(static ancestor => !ancestor.IsInterface && !ancestor.Module.IsPlatform());

    /// <summary>True for a grain's class, and for the interface of any grain.</summary>
    public bool IsGrain(TypeDefinition type) =>
        IsGrainClass(type)
        || (Inherits(type, "Orleans.Runtime.IAddressable") && (type.IsInterface || !IsObserver(type)));

    public bool IsObserver(TypeDefinition type) => Inherits(type, "Orleans.IGrainObserver");

    /// <summary>
    /// The methods that a virtual call may run. Parameters are compared only by their number, so the result can include
    /// other overloads.
    /// </summary>
    public IEnumerable<MethodDefinition> ImplementationsOf(MethodDefinition method) =>
        DescendantsOf(method.DeclaringType)
            .SelectMany(AncestorsOf)
            .Distinct()
            .Where(static type => !type.Module.IsPlatform())
            .SelectMany(static type => type.Methods)
            .Where(other => !other.IsAbstract && Overrides(other, method));

    public static bool Overrides(MethodDefinition method, MethodDefinition slot) =>
        method.Overrides.Any(explicitly => explicitly.Resolve() == slot)
        || (method.IsVirtual && method.Name == slot.Name && method.Parameters.Count == slot.Parameters.Count);

    /// <summary>The type arguments whose values an object keeps. A validator or a comparer of orders keeps no order.</summary>
    /// <param name="enclosing">The types that are being examined, so that recursion ends.</param>
    public static IEnumerable<TypeReference> HeldArgumentsOf(TypeReference type, TypeDefinition[] enclosing)
    {
        if (type is not GenericInstanceType || type.Resolve() is not { } definition || enclosing.Contains(definition))
            return [];
        // Reference assemblies do not show their fields.
        if (definition.Module.IsPlatform())
            return definition.IsDelegate() || definition.PlainName().EndsWith("Comparer", StringComparison.Ordinal)
                ? []
                : type.TypeArguments();
        var held = definition
            .InstanceFields()
            .SelectMany(CecilExtensions.HeldTypes)
            .Append(definition.BaseType)
            .SelectMany(PositionsIn);
        return held.Distinct().Select(position => type.TypeArguments()[position]);

        IEnumerable<int> PositionsIn(TypeReference? part) =>
            part switch
            {
                GenericParameter parameter => [parameter.Position],
                GenericInstanceType => HeldArgumentsOf(part, [.. enclosing, definition]).SelectMany(PositionsIn),
                TypeSpecification specification => PositionsIn(specification.ElementType),
                _ => [],
            };
    }

    private List<ModuleDefinition> FindModules()
    {
        List<ModuleDefinition> modules = [project];
        for (var i = 0; i < modules.Count; i++)
        {
            var referenced = modules[i]
                .AssemblyReferences.Select(name => project.AssemblyResolver.Resolve(name)?.MainModule);
            modules.AddRange([
                .. referenced.OfType<ModuleDefinition>().Where(static module => !module.IsPlatform()).Except(modules),
            ]);
        }

        return modules;
    }
}
