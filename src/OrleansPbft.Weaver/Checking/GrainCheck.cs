namespace OrleansPbft.Weaver;

/// <summary>
/// Reads all IL that the replicated grains of a project can run, and reports code that may differ between replicas,
/// whose work cannot be limited, or that would silently lose a value (docs/internals/weaving.md#the-allow-list).
/// </summary>
internal sealed class GrainCheck(
    ModuleDefinition project,
    IReadOnlyList<TypeDefinition> grains,
    TypeHierarchy types,
    RuntimeLibrary runtime,
    SourceMap sources
)
{
    private readonly ReachableCode _code = new(types);
    private readonly CallGraph _calls = new();
    private readonly PlatformRules _platform = new(runtime);
    private readonly UserCallRules _userCalls = new(types);
    private readonly FieldRules _fields = new(types);
    private readonly StoredFieldRules _storedFields = new(types, grains);
    private readonly StaticConstructorRules _staticConstructors = new();
    private readonly UnwovenCode _unwoven = new(project, types, runtime);
    private readonly Dictionary<(SourceLocation, string), BuildDiagnostic> _diagnostics = [];
    private readonly Dictionary<ModuleDefinition, List<(Origin, Violation)>> _libraries = [];

    /// <summary>True if a grain call can run the method. Valid after <see cref="Run"/>.</summary>
    public bool Reaches(MethodDefinition method) => _code.Methods.GetValueOrDefault(method) is { Service: null };

    public IEnumerable<BuildDiagnostic> Run()
    {
        foreach (var grain in grains)
            _fields.AddServicesOf(grain, grain);
        foreach (var grain in grains.Where(static grain => !grain.IsAbstract))
            CheckClass(grain);
        foreach (var grain in grains.Where(static grain => !grain.IsTrusted()))
            AddGrain(grain);
        ReadPending();
        foreach (var method in _code.Methods.Keys)
        {
            Report(method, OriginOf(method), _unwoven.Check(method, _calls));
            Report(method, OriginOf(method), _staticConstructors.Check(method, _calls));
        }

        foreach (var (grain, site, violation) in new PrivacyRules(types, _calls).Check(grains))
        {
            var location = (site is null ? null : sources.Find(site.Method, site.Instruction)) ?? sources.Find(grain);
            _diagnostics.TryAdd((location, violation.Cause), new(location, violation.Rule, violation.Message));
        }

        // Problems in a service's constructor are only warnings. Each method is read once, so the constructors come
        // last: a helper that grain calls can also run has then been reported with errors.
        foreach (var (service, grain) in _fields.Services.Where(pair => !pair.Value.IsTrusted()))
        {
            foreach (var constructor in service.Methods.Where(static method => method.Name == ".ctor"))
                _code.Add(constructor, new(grain, sources.Find(grain)) { Service = service });
        }

        ReadPending();
        return _diagnostics.Values.Concat(
            _libraries.Select(static library => UnwovenCode.Summarize(library.Key, library.Value))
        );
    }

    private void ReadPending()
    {
        foreach (var method in _code.Drain().Where(static method => method.HasBody))
            Read(method);
    }

    private void CheckClass(TypeDefinition grain)
    {
        var origin = new Origin(grain, sources.Find(grain));
        foreach (var ((method, instruction), violation) in _storedFields.Check(grain))
            Report(method, origin with { Location = sources.Find(method, instruction) ?? origin.Location }, violation);
        foreach (var parameter in grain.InjectedParameters())
        {
            if (parameter.Method is MethodDefinition constructor && !constructor.IsTrusted())
                Report(constructor, origin, _fields.CheckInjected(parameter));
        }
    }

    private void AddGrain(TypeDefinition grain)
    {
        var origin = new Origin(grain, sources.Find(grain));
        foreach (var type in types.AncestorsOf(grain).Where(static type => !type.Module.IsPlatform()))
        {
            // Lambdas and local functions are reached through their enclosing method, so that its [Trusted] covers
            // them.
            foreach (var method in type.Methods.Where(static method => !method.Name.StartsWith('<')))
                _code.Add(method, origin);
            foreach (var data in DataOf(type).Where(data => !_fields.IsService(data) && data.PlainName() != "ILogger"))
            {
                _code.AddData(data, origin);
                if (types.Inherits(grain, $"{RuntimeLibrary.PublicNamespace}.ReplicatedJournaledGrain`2"))
                    _code.AddReflected(data, static method => method.Name == "Apply", origin);
            }
        }
    }

    /// <summary>
    /// Returns the types of a grain's states, old values, arguments and results, whose objects a deserializer may create.
    /// </summary>
    public static IEnumerable<TypeReference> DataOf(TypeDefinition type) =>
        [
            .. type.InstanceFields().Select(static field => field.FieldType),
            .. type.BaseType?.TypeArguments() ?? [],
            .. type.Interfaces.SelectMany(static implemented => implemented.InterfaceType.TypeArguments()),
            .. type
                .Methods.Where(method =>
                    type.IsInterface
                    || method.IsConstructor
                    || method.Has("UpcastAttribute")
                    || method.Has("MigrationAttribute")
                )
                .SelectMany(SignatureOf),
        ];

    private static IEnumerable<TypeReference> SignatureOf(MethodDefinition method) =>
        method.Parameters.Select(static parameter => parameter.ParameterType).Append(method.ReturnType);

    private void Read(MethodDefinition method)
    {
        method.Body.SimplifyMacros();
        foreach (var instruction in method.Body.Instructions.ToList())
        {
            if (HashOrderRules.Check(method, instruction) is { } shown)
                Report(method, OriginOf(method, instruction), shown);
            // An ldtoken of a method or field is checked like a use: it is part of an expression tree, which a library
            // may compile and run.
            if (
                instruction.Operand is not (MemberReference or CallSite)
                || instruction is { OpCode.Code: Code.Ldtoken, Operand: TypeReference }
            )
                continue;
            var origin = OriginOf(method, instruction);
            if (instruction.Operand is TypeReference type)
                _code.AddStructs(type, origin);
            var violation = instruction.Operand switch
            {
                MethodReference called => ReadCall(method, instruction, called, origin),
                FieldReference field => ReadField(method, instruction, field, origin),
                TypeReference => null,
                _ => new(Rules.Uncounted, "A call through a function pointer cannot be checked. Use a delegate."),
            };
            Report(method, origin, violation);
        }
    }

    private Violation? ReadCall(MethodDefinition user, Instruction call, MethodReference reference, Origin origin)
    {
        if (reference.DeclaringType.IsArray)
            return null;
        if (reference.Resolve() is not { } called)
            return Rules.Refuse(Rules.Unknown, reference);
        AddTypeArguments(reference, called, origin);
        if (PlatformRules.AppliesTo(called))
        {
            if (_platform.ReadsEnvironment(call))
            {
                // A service is created outside of the call, so its constructor gets the machine's time and random
                // values.
                if (origin.Service is not null && user.IsConstructor)
                    return Rules.Refuse(Rules.Machine, called, "Use it in a method that the grain calls.");
                _staticConstructors.AddEnvironmentRead(user, called);
            }

            return PlatformRules.Check(user, called)
                ?? _platform.CheckRewriting(call)
                ?? PlatformRules.CheckClassPrefix(user, call)
                ?? RegexRules.Check(user, call, called)
                ?? _storedFields.CheckCollection(call, called);
        }

        if (call.OpCode == OpCodes.Newobj)
            _code.AddInstance(called.DeclaringType, origin);
        if (called.IsTrusted())
            return null;
        var violation = _userCalls.Check(user, called);
        if (_userCalls.IsGrainCall(called))
            _code.AddData(called.ReturnType, origin);
        if (violation?.Rule == Rules.Orleans)
            return violation;
        var isDispatched = called.IsVirtual && (call.OpCode != OpCodes.Call || called.IsStatic);
        var targets = isDispatched ? types.ImplementationsOf(called) : [called];
        // Most implementations of an observer interface run in clients, and need no check. If a grain creates an
        // observer itself, AddInstance adds its methods.
        if (isDispatched && !called.IsStatic && _userCalls.IsObserverCall(called))
            targets = targets.Where(target =>
                target.DeclaringType.IsInterface || _fields.IsPartOfService(target.DeclaringType)
            );
        foreach (var target in targets)
            Follow(user, target, origin);
        return violation;
    }

    private void AddTypeArguments(MethodReference reference, MethodDefinition called, Origin origin)
    {
        var isOurs =
            RuntimeLibrary.Is(called.Module) && called.DeclaringType.Namespace == RuntimeLibrary.PublicNamespace;
        var pairs = reference
            .TypeArguments()
            .Zip(called.GenericParameters)
            .Concat(reference.DeclaringType.TypeArguments().Zip(called.DeclaringType.GenericParameters));
        foreach (var (argument, parameter) in pairs)
        {
            var isSerialized = called.DeclaringType.FullName == "System.Text.Json.JsonSerializer";
            if (isSerialized)
                _code.AddJsonType(argument, origin);
            var isStream = called.DeclaringType.Namespace.StartsWith("Orleans.Streams", StringComparison.Ordinal);
            if (isOurs || isSerialized || isStream || parameter.HasDefaultConstructorConstraint)
                _code.AddData(argument, origin);
            else
                _code.AddStructs(argument, origin);
        }
    }

    private Violation? ReadField(MethodDefinition user, Instruction access, FieldReference reference, Origin origin)
    {
        if (reference.Resolve() is not { } field)
            return Rules.Refuse(Rules.Unknown, reference);
        if (field.Module.IsPlatform())
            return PlatformRules.AppliesTo(field) ? PlatformRules.Check(user, field) : null;
        if (field.DeclaringType.Namespace == RegexRules.GeneratedNamespace)
            return RegexRules.CheckGenerated(field);
        if (
            field.IsStatic
            && ReachableCode.StaticConstructorTriggeredBy(field) is { } constructor
            && constructor != user
        )
            Follow(user, constructor, origin);
        if (!user.IsStaticConstructor())
            Report(user, origin, _storedFields.CheckIdentity(field));
        return _fields.Check(user, access, field);
    }

    private void Follow(MethodDefinition caller, MethodDefinition callee, Origin origin)
    {
        _calls.Add(caller, callee);
        if (
            ReachableCode.StaticConstructorTriggeredBy(callee) is { } constructor
            && callee.DeclaringType != caller.DeclaringType
        )
            _calls.Add(caller, constructor);
        _code.Add(callee, origin);
    }

    private Origin OriginOf(MethodDefinition method, Instruction? instruction = null)
    {
        var origin = _code.Methods[method];
        return sources.Find(method, instruction) is { } location ? origin with { Location = location } : origin;
    }

    private void Report(MethodDefinition method, Origin origin, Violation? violation)
    {
        if (violation is null)
            return;
        if (origin.Service is { } service && !Rules.IsWarning(violation.Rule))
        {
            // Lower the error to a warning. The service's constructor might read only settings that are equal at all
            // replicas, and its lambdas might never run in a grain call.
            var message = $"The injected {service.PlainName()} may differ between replicas. {violation.Message}";
            violation = violation with { Rule = Rules.ProcessState, Message = message };
        }

        if (_unwoven.Contains(method.Module) && violation.Rule != Rules.LostValue && !Rules.IsWarning(violation.Rule))
        {
            _libraries.TryAdd(method.Module, []);
            _libraries[method.Module].Add((origin, violation));
            return;
        }

        var isForeign = method.Module != project;
        var context =
            isForeign
                ? $" (in '{Rules.NameOf(method)}' of {method.Module.Assembly.Name.Name}, used by {origin.Grain.PlainName()})"
            : method.DeclaringType.Outermost() == origin.Grain.Outermost() ? ""
            : $" (used by {origin.Grain.PlainName()})";

        // One call into a library can lead to hundreds of places that break the same rule. Report only the first.
        var key = (origin.Location, isForeign && violation.Rule != Rules.LostValue ? violation.Rule : violation.Cause);
        _diagnostics.TryAdd(key, new(origin.Location, violation.Rule, violation.Message + context));
    }
}
