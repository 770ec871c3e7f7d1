namespace OrleansPbft.Weaver;

/// <summary>
/// How AllowList.txt rewrites one call from grain code to .NET: with hooks that first charge for or change the
/// arguments, with another overload, or with a replacement from OrleansPbft.
/// </summary>
internal sealed class CallPlan
{
    private const string Round = "round";

    /// <summary>As in <c>Costs.Round</c>, which charges nothing up to here.</summary>
    private const int MaxFreeDigits = 15;

    private CallPlan(
        MethodReference call,
        MethodDefinition original,
        AllowListEntry entry,
        TypeReference? constraint,
        RuntimeLibrary runtime
    )
    {
        var wanted = entry
            .Terms.SelectMany(static term => term.Arguments)
            .FirstOrDefault(static selector => selector[0] == '+');
        Overload = wanted is null ? null : FindOverload(original, wanted[1..]);
        Arguments = [.. ReceiverOf(call, original, constraint), .. ParametersOf(call, original, Overload ?? original)];
        Hooks =
        [
            .. entry.Terms.Where(static term => term.IsHook).SelectMany(term => Hook.Bind(term, Arguments, runtime)),
        ];
        if (entry.Terms.FirstOrDefault(static term => term.Name == "use") is { } use)
            Replacement = FindReplacement(
                original,
                use.Arguments is [var name] ? name : AllowList.NameOf(original.Name),
                runtime
            );
    }

    /// <summary>The receiver, unless the method is static or a constructor, and then the parameters.</summary>
    public IReadOnlyList<Argument> Arguments { get; }

    public IReadOnlyList<Hook> Hooks { get; }

    /// <summary>The overload to call instead, whose additional comparer or style a hook supplies; null for none.</summary>
    public MethodDefinition? Overload { get; }

    /// <summary>The method of OrleansPbft to call instead; null to call .NET.</summary>
    public MethodDefinition? Replacement { get; }

    /// <summary>The plan for an instruction; null if it is not a call, or needs no change.</summary>
    /// <param name="user">The method that has the instruction; null to ignore which arguments are constants.</param>
    public static CallPlan? Of(Instruction instruction, RuntimeLibrary runtime, MethodDefinition? user = null)
    {
        if (
            instruction.Operand is not MethodReference { DeclaringType: not ArrayType } call
            || instruction.OpCode == OpCodes.Ldtoken
        )
            return null;
        if (!AllowList.IsKnown(ListedMembers.TypeOf(call.DeclaringType)) || call.Resolve() is not { } method)
            return null;
        if (!method.Module.IsPlatform() || ListedMembers.Find(method) is not { IsAllowed: true } entry)
            return null;
        if (entry.Has(Round) && user is not null && HasFewDigits(user, instruction))
            entry = entry.Without(Round);
        var constraint = instruction.Previous?.OpCode == OpCodes.Constrained ? instruction.Previous.Operand : null;
        return Of(call, method, entry, (TypeReference?)constraint, runtime);
    }

    /// <summary>The plan that an entry gives for a call; null if the call needs no change.</summary>
    public static CallPlan? Of(
        MethodReference call,
        MethodDefinition method,
        AllowListEntry entry,
        TypeReference? constraint,
        RuntimeLibrary runtime
    )
    {
        if (!entry.Has("use") && !entry.Terms.Any(static term => term.IsHook))
            return null;
        var plan = new CallPlan(call, method, entry, constraint, runtime);
        return plan.Hooks.Count > 0 || plan.Replacement is not null ? plan : null;
    }

    public override string ToString() =>
        string.Join(' ', Hooks)
        + (Overload is null ? "" : $" -> {ListedMembers.MemberOf(Overload)}")
        + (Replacement is null ? "" : $" -> {Replacement.DeclaringType.Name}.{Replacement.Name}");

    /// <summary>True if a call rounds to a small constant, as nearly all do. It needs no hook, and keeps its digest.</summary>
    private static bool HasFewDigits(MethodDefinition user, Instruction call) =>
        !MethodGroups.IsMethodGroup(call)
        && OperandStack
            .ProducersOf(user, call, "digits")
            .TrueForAll(static source => source is { OpCode.Code: Code.Ldc_I4, Operand: int and <= MaxFreeDigits });

    private static Argument[] ReceiverOf(MethodReference call, MethodDefinition method, TypeReference? constraint)
    {
        if (method.IsStatic || method.IsConstructor)
            return [];
        var type = (constraint ?? call.DeclaringType).ForSignature();
        return [new("this", type) { IsAddress = constraint is not null || type.IsValueType }];
    }

    private static IEnumerable<Argument> ParametersOf(
        MethodReference call,
        MethodDefinition original,
        MethodDefinition target
    ) =>
        target.Parameters.Select(parameter => new Argument(parameter.Name, parameter.ParameterType.Close(call))
        {
            IsOpaque = parameter.ParameterType.IsGenericParameter,
            IsAdded = !TypesOf(original).Contains(parameter.ParameterType.FullName),
        });

    /// <summary>The overload that differs only by a parameter of the wanted type, and perhaps by a culture.</summary>
    private static MethodDefinition? FindOverload(MethodDefinition method, string wanted)
    {
        if (method.Parameters.Any(IsWanted))
            return null;
        var types = TypesOf(method).ToList();
        return method.DeclaringType.Methods.FirstOrDefault(other =>
            other.Name == method.Name
            && other.IsPublic
            && other.GenericParameters.Count == method.GenericParameters.Count
            && other.Parameters.Any(IsWanted)
            && other
                .Parameters.Where(IsPassed)
                .Select(static parameter => parameter.ParameterType.FullName)
                .SequenceEqual(types)
        );

        bool IsWanted(ParameterDefinition parameter) => parameter.ParameterType.PlainName() == wanted;

        bool IsPassed(ParameterDefinition parameter) =>
            types.Contains(parameter.ParameterType.FullName)
            || !(IsWanted(parameter) || parameter.ParameterType.Name == nameof(IFormatProvider));
    }

    /// <returns>Null if no replacement fits, as for an overload that a later version of .NET has added.</returns>
    private static MethodDefinition? FindReplacement(MethodDefinition method, string name, RuntimeLibrary runtime)
    {
        var receiver =
            method.IsStatic || method.IsConstructor ? [] : new[] { method.GetOriginalBaseMethod().DeclaringType.Name };
        var names = receiver.Concat(method.Parameters.Select(static parameter => parameter.ParameterType.Name));
        return runtime
            .Overloads(name)
            .SingleOrDefault(ours =>
                ours.Parameters.Select(static parameter => parameter.ParameterType.Name).SequenceEqual(names)
            );
    }

    private static IEnumerable<string> TypesOf(MethodDefinition method) =>
        method.Parameters.Select(static parameter => parameter.ParameterType.FullName);
}
