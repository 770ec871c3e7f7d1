using Mono.Cecil;
using Mono.Cecil.Cil;
using Mono.Cecil.Rocks;

namespace OrleansPbft.Weaver;

/// <summary>Weaves all code of an assembly: it counts its steps, and calls .NET as the allow-list prescribes.</summary>
internal sealed class ModuleRewriter(ModuleDefinition module, RuntimeLibrary runtime)
{
    private const string Marker = "OrleansPbft.Counted"; // the silo looks for it

    public static bool IsRewritten(ModuleDefinition module) =>
        module.Assembly.CustomAttributes.Any(static attribute =>
            attribute.AttributeType.Name == "AssemblyMetadataAttribute"
            && attribute.ConstructorArguments is [{ Value: Marker }, _]
        );

    /// <summary>The rules that a method broke before it was rewritten. They count if grains of another project use it.</summary>
    public static IEnumerable<Violation> ViolationsOf(MethodDefinition method) =>
        method
            .CustomAttributes.Where(static one => one.AttributeType.Name == "AssemblyMetadataAttribute")
            .Select(static one => new Violation(
                (string)one.ConstructorArguments[0].Value,
                (string)one.ConstructorArguments[1].Value
            ));

    /// <param name="isUsedByGrains">True for a static constructor that must run alike in and outside of calls.</param>
    public void Rewrite(Func<MethodDefinition, bool> isUsedByGrains)
    {
        var methods = module
            .UserTypes()
            .Where(static type => !IsGenerated(type))
            .SelectMany(static type => type.Methods);
        foreach (var method in methods.Where(static method => method.HasBody).ToList())
            Rewrite(method, isUsedByGrains);
        module.Assembly.CustomAttributes.Add(CreateMetadata(Marker, ""));
    }

    private void Rewrite(MethodDefinition method, Func<MethodDefinition, bool> isUsedByGrains)
    {
        method.Body.SimplifyMacros(); // short jumps may become long ones
        if (
            method
                .Body.Instructions.Select(one => PlatformRules.CheckArguments(method, one))
                .OfType<Violation>()
                .FirstOrDefault() is
            { } violation
        )
            method.CustomAttributes.Add(CreateMetadata(violation.Rule, violation.Message));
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
            else if (CallPlan.Of(instruction, runtime) is not { } plan)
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

    /// <summary>True for generated regular expressions and JSON contracts, whose first use takes more steps.</summary>
    private static bool IsGenerated(TypeDefinition type) =>
        type.Outermost()
            is TypeDefinition { Namespace: "System.Text.RegularExpressions.Generated" }
                or TypeDefinition { BaseType.Name: "JsonSerializerContext" };

    private CustomAttribute CreateMetadata(string key, string value)
    {
        var types = module.TypeSystem;
        var type = new TypeReference("System.Reflection", "AssemblyMetadataAttribute", module, types.CoreLibrary);
        var constructor = new MethodReference(".ctor", types.Void, type)
        {
            HasThis = true,
            Parameters = { new(types.String), new(types.String) },
        };
        return new(constructor) { ConstructorArguments = { new(types.String, key), new(types.String, value) } };
    }
}
