using Microsoft.Coyote.Rewriting;
using Mono.Cecil;
using Mono.Cecil.Cil;
using Mono.Cecil.Rocks;

namespace OrleansPbft.Races.Rewriter;

/// <summary>Redirects calls to <see cref="Substitutes"/>, and adds scheduling points to field accesses.</summary>
/// <remarks>
/// Coyote can add such points too. But it leaves out properties and async methods, and spends most of its steps on
/// fields that cannot change.
/// </remarks>
internal sealed class ModuleRewriter(ModuleDefinition module, TypeDefinition substitutes)
{
    private readonly MethodDefinition _interleave = substitutes.Methods.Single(static method =>
        method.Name == nameof(Substitutes.Interleave)
    );
    private readonly Dictionary<string, MethodDefinition> _byOriginal = (
        from method in substitutes.Methods
        from attribute in method.CustomAttributes
        where attribute.AttributeType.Name == nameof(ReplacesAttribute)
        select KeyValuePair.Create((string)attribute.ConstructorArguments[0].Value, method)
    ).ToDictionary();

    public void Rewrite()
    {
        var skip = module.ImportReference(typeof(SkipRewritingAttribute).GetConstructors().Single());
        foreach (var type in module.GetTypes())
        {
            if (IsLeftOut(type) || HasUnsafeAccessor(type))
            {
                type.CustomAttributes.Add(new(skip) { ConstructorArguments = { new(module.TypeSystem.String, "") } });
                continue;
            }

            foreach (var method in type.Methods.Where(static method => method.HasBody))
                Rewrite(method);
        }
    }

    // Of these assemblies, only the classes whose names begin like this are rewritten. Coyote's rewriter fails on the
    // server as a whole. The session keys read the clock under their lock, so Coyote must control that lock.
    private static readonly Dictionary<string, string[]> PartlyRewritten = new()
    {
        ["OrleansPbft.Server.dll"] =
        [
            "NodeThread",
            "HostedNode",
            "NodeLease",
            "WorkSignal",
            "ClientPortConnection",
            "ClientPortMetrics",
            "ConnectionLimiter",
            "TokenBuckets",
        ],
        ["OrleansPbft.Security.dll"] = ["SessionKeys", "KeyExchange"],
        ["OrleansPbft.Core.dll"] = ["TableBuffer", "TableLease", "RowCache"],
    };

    private bool IsLeftOut(TypeDefinition type) =>
        type.DeclaringType is { } outer
            ? IsLeftOut(outer)
            : PartlyRewritten.TryGetValue(module.Name, out var classes)
                && !classes.Any(name => type.Name.StartsWith(name, StringComparison.Ordinal));

    /// <summary>Coyote fails on a method without instructions, which the generator of JSON contexts declares.</summary>
    private static bool HasUnsafeAccessor(TypeDefinition type) =>
        type.Methods.Any(static method => method is { HasBody: true, RVA: 0 });

    private void Rewrite(MethodDefinition method)
    {
        var body = method.Body;
        body.SimplifyMacros();
        foreach (
            var local in body.Variables.Where(static variable =>
                variable.VariableType.FullName == "System.Threading.Lock/Scope"
            )
        )
            local.VariableType = module.TypeSystem.Object;
        foreach (var instruction in body.Instructions.ToArray())
        {
            if (
                instruction.Operand is MethodReference call
                && call.DeclaringType.Scope != module // our own types may have the same names as .NET types
                && _byOriginal.TryGetValue(NameOf(call), out var substitute)
            )
            {
                (instruction.OpCode, instruction.Operand) = (OpCodes.Call, Import(substitute, call));
                if (substitute.Parameters is [.., { Name: "caller" }])
                    InsertBefore(body, instruction, OpCodes.Ldstr, $"{method.DeclaringType.Name}.{method.Name}");
            }
            else if (
                instruction.OpCode.FlowControl == FlowControl.Call
                && instruction.Operand
                    is MethodReference
                    {
                        ReturnType: { Name: "ValueTask" or "ValueTask`1", ContainsGenericParameter: false } result
                    }
            )
            {
                // Coyote 1.7.11 passes the ValueTask to a check that takes a reference. That is invalid code, unless
                // this call's result is stored in a local at once.
                var local = new VariableDefinition(result);
                body.Variables.Add(local);
                body.GetILProcessor().InsertAfter(instruction, Instruction.Create(OpCodes.Ldloc, local));
                body.GetILProcessor().InsertAfter(instruction, Instruction.Create(OpCodes.Stloc, local));
            }
            else if (instruction.Operand is FieldReference field && !method.IsConstructor && CanRace(field))
            {
                var first = instruction.Previous?.OpCode == OpCodes.Volatile ? instruction.Previous : instruction;
                InsertBefore(body, first, OpCodes.Call, module.ImportReference(_interleave));
            }
        }

        body.OptimizeMacros();
    }

    /// <summary>True for a field of one of the product's objects, if it can change or holds a collection.</summary>
    private bool CanRace(FieldReference reference) =>
        !module.Name.Contains("Races", StringComparison.Ordinal)
        && reference.DeclaringType.Scope == module
        && reference.Resolve() is { IsStatic: false, DeclaringType.IsValueType: false } field
        && !field.DeclaringType.Name.StartsWith('<') // the locals of a lambda
        && (
            field.FieldType.Namespace.StartsWith("System.Collections", StringComparison.Ordinal)
            || !(field.IsInitOnly || field.Name.EndsWith(">P", StringComparison.Ordinal)) // of a primary constructor
        );

    private MethodReference Import(MethodDefinition substitute, MethodReference call) =>
        call is GenericInstanceMethod { GenericArguments: [var argument] }
            ? new GenericInstanceMethod(module.ImportReference(substitute)) { GenericArguments = { argument } }
            : module.ImportReference(substitute);

    private static string NameOf(MethodReference call) =>
        $"{call.DeclaringType.Name}.{call.Name}"
        + $"({string.Join(", ", call.Parameters.Select(static parameter => parameter.ParameterType.Name))})";

    /// <summary>Inserts an instruction so that jumps to <paramref name="target"/> reach it too.</summary>
    private static void InsertBefore(MethodBody body, Instruction target, OpCode code, object operand)
    {
        var moved = Instruction.Create(OpCodes.Nop);
        (moved.OpCode, moved.Operand) = (target.OpCode, target.Operand);
        (target.OpCode, target.Operand) = (code, operand);
        body.GetILProcessor().InsertAfter(target, moved);
    }
}
