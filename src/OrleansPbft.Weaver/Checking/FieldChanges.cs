using Mono.Cecil;
using Mono.Cecil.Cil;
using Mono.Cecil.Rocks;

namespace OrleansPbft.Weaver;

/// <summary>Finds out whether a method changes a field of a grain, or something that the field holds.</summary>
/// <remarks>
/// It follows each loaded value through the stack, variables, parameters and results, until something stores into it.
/// A change that it misses is safe: the build then asks for [Id] or [NonSerialized].
/// </remarks>
internal sealed class FieldChanges(TypeHierarchy types, MemberUses uses)
{
    private static readonly string[] Mutators =
    [
        "set_",
        "Add",
        "Clear",
        "Dequeue",
        "Enqueue",
        "Insert",
        "Pop",
        "Push",
        "Remove",
        "TryAdd",
        "UnionWith",
    ];

    /// <summary>Methods of .NET whose result leads to the elements of their first argument, and is no copy.</summary>
    private static readonly string[] Views =
    [
        "Address",
        "AsSpan",
        "Get",
        "GetEnumerator",
        "get_Current",
        "get_Item",
        "get_Values",
        "Where",
    ];

    /// <summary>True for the constructor of a grain, and for its helpers and setters that nothing else calls.</summary>
    public bool IsConstruction(MethodDefinition method) => IsConstruction(method, []);

    public bool IsChanged(FieldDefinition field)
    {
        var accesses = UsesInCalls(field).ToList();
        if (accesses.Exists(static use => use.Instruction.OpCode == OpCodes.Stfld))
            return true;
        var pending = new Stack<InstructionSite>(accesses);
        HashSet<InstructionSite> seen = [];
        while (pending.TryPop(out var value))
        {
            foreach (var (consumer, index) in seen.Add(value) ? OperandStack.ConsumersOf(value.Instruction) : [])
            {
                if (StoresInto(consumer, index))
                    return true;
                foreach (var next in Follow(new(value.Method, consumer), index))
                    pending.Push(next);
            }
        }

        return false;
    }

    private bool IsConstruction(MethodDefinition method, HashSet<MethodDefinition> callees) =>
        types.IsGrainClass(method.DeclaringType)
        && (
            method.IsConstructor
            || !callees.Add(method)
            || (
                !method.IsVirtual
                && uses.Of(method)
                    .All(use => use.Instruction.OpCode != OpCodes.Ldftn && IsConstruction(use.Method, callees))
            )
        );

    private IEnumerable<InstructionSite> UsesInCalls(IMemberDefinition member) =>
        uses.Of(member).Where(use => !IsConstruction(use.Method));

    private static bool StoresInto(Instruction instruction, int index) =>
        instruction.Operand is MethodReference called
            ? instruction.OpCode.Code is Code.Call or Code.Callvirt && IsMutator(called, index)
            : index == 0
                && instruction.OpCode.Name.Split('.')[0] is "stfld" or "stelem" or "stind" or "stobj" or "initobj";

    /// <summary>True for a method of .NET that changes this argument.</summary>
    private static bool IsMutator(MethodReference called, int index) =>
        called.DeclaringType.IsArray
            ? index == 0 && called.Name == "Set"
            : called.Resolve() is { } method
                && method.Module.IsPlatform()
                && (
                    method.Parameters.Any(one =>
                        one.Sequence == index && one is { ParameterType.IsByReference: true, IsIn: false }
                    )
                    || (
                        index == 0
                        && method.DeclaringType.Namespace == "System.Collections.Generic"
                        && Mutators.Any(start => method.Name.StartsWith(start, StringComparison.Ordinal))
                    )
                );

    /// <summary>Where the value, or a part of it, goes when an instruction takes it.</summary>
    private IEnumerable<InstructionSite> Follow(InstructionSite value, int index)
    {
        value.Method.Body.SimplifyMacros();
        var instruction = value.Instruction;
        return (instruction.OpCode.Name.Split('.')[0], instruction.Operand) switch
        {
            ("ldfld" or "ldflda" or "ldelem" or "ldelema" or "castclass", _) when index == 0 => [value],
            ("stloc", var variable) => OperandStack.Find(value.Method, one =>
                one.Operand == variable && (one.OpCode == OpCodes.Ldloc || IsAddressOfCursor(one))
            ),
            ("stfld", FieldReference hoisted) when hoisted.DeclaringType.IsUnspeakable() => LoadsOf(hoisted),
            ("ret", _) => UsesInCalls(value.Method),
            ("call" or "callvirt", MethodReference called) => FollowCall(called, index, value),
            _ => [],
        };
    }

    /// <summary>True for the address of an enumerator, a pair or a span, whose copies share the elements.</summary>
    private static bool IsAddressOfCursor(Instruction load) =>
        load.OpCode.Code is Code.Ldloca or Code.Ldflda
        && load.Next.OpCode != OpCodes.Initobj // an async method clears its enumerator after the loop
        && ((load.Operand as VariableDefinition)?.VariableType ?? ((FieldReference)load.Operand).FieldType).PlainName()
            is "Enumerator"
                or "KeyValuePair"
                or "Span";

    /// <summary>Where a method of .NET hands out an element of its first argument.</summary>
    private IEnumerable<InstructionSite> FollowElement(MethodReference called, InstructionSite value)
    {
        if (Views.Contains(called.Name) || called.ReturnType.IsGenericParameter)
            return [value];
        // The last argument is the address of a variable, or of the field that an async method has for it.
        return (called.Name, value.Instruction.Previous?.Operand) switch
        {
            ("TryGetValue" or "Deconstruct", VariableDefinition variable) => OperandStack.Find(value.Method, one =>
                one.OpCode == OpCodes.Ldloc && one.Operand == variable
            ),
            ("TryGetValue" or "Deconstruct", FieldReference hoisted) => LoadsOf(hoisted),
            _ => [],
        };
    }

    private IEnumerable<InstructionSite> LoadsOf(FieldReference hoisted) =>
        uses.Of(hoisted.Resolve())
            .Where(static use => use.Instruction.OpCode == OpCodes.Ldfld || IsAddressOfCursor(use.Instruction));

    private IEnumerable<InstructionSite> FollowCall(MethodReference called, int index, InstructionSite value)
    {
        var method = called.DeclaringType.IsArray ? null : called.Resolve();
        if (method is null || method.Module.IsPlatform())
            return index == 0 ? FollowElement(called, value) : [];
        return (method.IsVirtual ? types.ImplementationsOf(method) : [method])
            .Where(static target => target.HasBody)
            .SelectMany(target =>
                OperandStack.Find(target, one =>
                    one.OpCode == OpCodes.Ldarg && ((ParameterDefinition)one.Operand).Sequence == index
                )
            );
    }
}
