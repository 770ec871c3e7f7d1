namespace OrleansPbft.Weaver;

/// <summary>Weaves each method of an assembly, as AllowList.txt prescribes.</summary>
internal sealed class ModuleRewriter(ModuleDefinition module, RuntimeLibrary runtime)
{
    private const string Marker = "OrleansPbft.Counted";

    private static readonly AllowListEntry RegexSearch = new([], ["searchAhead(span)"]);

    public static bool IsRewritten(ModuleDefinition module) =>
        module.Assembly.CustomAttributes.Any(static attribute =>
            attribute.AttributeType.Name == "AssemblyMetadataAttribute"
            && attribute.ConstructorArguments is [{ Value: Marker }, _]
        );

    /// <summary>Adds the attribute by which the silo and later builds recognize a woven assembly.</summary>
    public static void MarkAsRewritten(ModuleDefinition module)
    {
        var types = module.TypeSystem;
        var type = new TypeReference("System.Reflection", "AssemblyMetadataAttribute", module, types.CoreLibrary);
        var constructor = new MethodReference(".ctor", types.Void, type)
        {
            HasThis = true,
            Parameters = { new(types.String), new(types.String) },
        };
        module.Assembly.CustomAttributes.Add(
            new(constructor) { ConstructorArguments = { new(types.String, Marker), new(types.String, "") } }
        );
    }

    /// <param name="isUsedByGrains">Tells whether grains can trigger a static constructor.</param>
    public void Rewrite(Func<MethodDefinition, bool> isUsedByGrains)
    {
        var methods = module.UserTypes().SelectMany(static type => type.Methods);
        foreach (var method in methods.Where(static method => method.HasBody).ToList())
        {
            if (!IsGenerated(method.DeclaringType))
                Rewrite(method, isUsedByGrains);
            else if (method is { IsConstructor: false, DeclaringType.BaseType.Name: "RegexRunner" })
                RewriteRegexRunner(method);
        }

        MarkAsRewritten(module);
    }

    /// <summary>Counts the matching code of a <c>[GeneratedRegex]</c>, including each time that it backtracks.</summary>
    /// <remarks>
    /// That code passes the whole rest of the input to each search, which mostly ends after a few characters. So the
    /// allow-list's price for reading a span would be far too high.
    /// </remarks>
    private void RewriteRegexRunner(MethodDefinition method)
    {
        method.Body.SimplifyMacros();
        foreach (var instruction in method.Body.Instructions.ToList())
        {
            if (
                instruction.Operand is MethodReference call
                && call.Name.Contains("IndexOf", StringComparison.Ordinal)
                && CallPlan.Of(call, call.Resolve(), RegexSearch, constraint: null, runtime) is { } plan
            )
                new CallRewriter(method.Body, plan, runtime).Rewrite(instruction);
        }

        new CountedMethod(method, runtime).AddCounters();
        method.Body.OptimizeMacros();
    }

    private void Rewrite(MethodDefinition method, Func<MethodDefinition, bool> isUsedByGrains)
    {
        method.Body.SimplifyMacros(); // short jumps may become long ones
        foreach (var instruction in method.Body.Instructions.ToList())
        {
            if (
                instruction is { OpCode.Code: Code.Ldsfld, Operand: FieldReference field }
                && FindReplacement(field) is { } getter
            )
                (instruction.OpCode, instruction.Operand) = (
                    OpCodes.Call,
                    module.ImportReference(getter).Instantiate(field.DeclaringType.TypeArguments())
                );
            else if (CallPlan.Of(instruction, runtime, method) is not { } plan)
                continue;
            else if (!MethodGroups.IsMethodGroup(instruction))
                new CallRewriter(method.Body, plan, runtime).Rewrite(instruction);
            else if (MethodGroups.CanWrap(instruction, plan))
                Rewrite(MethodGroups.Wrap(method, instruction, plan), isUsedByGrains);
        }

        var counted = new CountedMethod(method, runtime);
        counted.AddCounters();
        if (method.IsStaticConstructor())
            counted.Isolate(
                isReplicated: isUsedByGrains(method) && !method.IsTrusted() && !method.DeclaringType.IsUnspeakable()
            );
        method.Body.OptimizeMacros();
    }

    private MethodDefinition? FindReplacement(FieldReference reference) =>
        AllowList.IsKnown(ListedMembers.TypeOf(reference.DeclaringType))
        && reference.Resolve() is { } field
        && ListedMembers.Find(field)?.Terms.FirstOrDefault(static term => term.Name == "use")
            is { Arguments: [var name] }
            ? runtime.Method(name)
            : null;

    /// <summary>
    /// True for generated regular expressions and JSON contracts. They initialize themselves at their first use in a
    /// process, and that work must not be charged to a grain call.
    /// </summary>
    private static bool IsGenerated(TypeDefinition type) =>
        type.Outermost()
            is TypeDefinition { Namespace: RegexRules.GeneratedNamespace }
                or TypeDefinition { BaseType.Name: "JsonSerializerContext" };
}
