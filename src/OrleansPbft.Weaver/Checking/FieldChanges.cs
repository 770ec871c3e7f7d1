using Mono.Cecil;
using Mono.Cecil.Cil;
using Mono.Cecil.Rocks;

namespace OrleansPbft.Weaver;

/// <summary>Finds out whether a method changes a field of a grain, or something that the field holds.</summary>
/// <remarks>
/// It follows each loaded value through the stack, variables, parameters and results, until something stores into it.
/// A change that it misses is safe: the build then asks for [Id] or [NonSerialized].
/// </remarks>
/// <param name="modules">The modules whose code can refer to the fields.</param>
internal sealed class FieldChanges(TypeHierarchy types, IEnumerable<ModuleDefinition> modules)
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

    private readonly ILookup<string, InstructionSite> _uses = modules
        .SelectMany(static module => module.UserTypes())
        .SelectMany(static type => type.Methods)
        .Where(static method => method.HasBody)
        .SelectMany(static method => method.Body.Instructions.Select(one => new InstructionSite(method, one)))
        .Where(static place => place.Instruction.Operand is FieldReference or MethodReference)
        .ToLookup(static place => ((MemberReference)place.Instruction.Operand).Name);

    /// <summary>The instructions that name a field or a method.</summary>
    public IEnumerable<InstructionSite> UsesOf(IMemberDefinition member) =>
        UsesOf(member.Name).Where(use => ((MemberReference)use.Instruction.Operand).Resolve() == member);

    /// <summary>The instructions that name any field or method with this name.</summary>
    public IEnumerable<InstructionSite> UsesOf(string name) => _uses[name];

    /// <summary>True for the constructor of a grain, and for its helpers and setters that nothing else calls.</summary>
    public bool IsConstruction(MethodDefinition method) => IsConstruction(method, []);

    public bool IsChanged(FieldDefinition field)
    {
        var uses = UsesInCalls(field).ToList();
        if (uses.Exists(static use => use.Instruction.OpCode == OpCodes.Stfld))
            return true;
        var pending = new Stack<Value>(uses.Select(Value.ResultOf));
        HashSet<Value> seen = [];
        while (pending.TryPop(out var value))
        {
            if (!seen.Add(value))
                continue;
            var index = Pops(value.Next) - 1 - value.Depth; // which operand of the next instruction it is
            if (index >= 0 && StoresInto(value.Next, index))
                return true;
            foreach (var next in index < 0 ? Skip(value) : Follow(value, index))
                pending.Push(next);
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
                && UsesOf(method)
                    .All(use => use.Instruction.OpCode != OpCodes.Ldftn && IsConstruction(use.Method, callees))
            )
        );

    private IEnumerable<InstructionSite> UsesInCalls(IMemberDefinition member) =>
        UsesOf(member).Where(use => !IsConstruction(use.Method));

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

    /// <summary>Passes an instruction that leaves the value on the stack.</summary>
    private static IEnumerable<Value> Skip(Value value)
    {
        var instruction = value.Next;
        var fallsThrough =
            instruction.OpCode.FlowControl is not (FlowControl.Branch or FlowControl.Return or FlowControl.Throw);
        var depth = value.Depth - Pops(instruction) + Pushes(instruction);
        return instruction
            .Targets()
            .Concat(fallsThrough ? [instruction.Next] : [])
            .Select(next => new Value(value.Method, next, depth));
    }

    /// <summary>Where the value, or a part of it, goes when an instruction takes it.</summary>
    private IEnumerable<Value> Follow(Value value, int index)
    {
        value.Method.Body.SimplifyMacros();
        var instruction = value.Next;
        var result = Value.ResultOf(new(value.Method, instruction));
        return (instruction.OpCode.Name.Split('.')[0], instruction.Operand) switch
        {
            ("dup", _) => [result, result with { Depth = 1 }],
            ("ldfld" or "ldflda" or "ldelem" or "ldelema" or "castclass", _) when index == 0 => [result],
            ("stloc", var variable) => Loads(value.Method, one =>
                one.Operand == variable && (one.OpCode == OpCodes.Ldloc || IsAddressOfCursor(one))
            ),
            ("stfld", FieldReference hoisted) when hoisted.DeclaringType.IsUnspeakable() => LoadsOf(hoisted),
            ("ret", _) => UsesInCalls(value.Method).Select(Value.ResultOf),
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
    private IEnumerable<Value> FollowElement(MethodReference called, Value value)
    {
        if (Views.Contains(called.Name) || called.ReturnType.IsGenericParameter)
            return [Value.ResultOf(new(value.Method, value.Next))];
        // The last argument is the address of a variable, or of the field that an async method has for it.
        return (called.Name, value.Next.Previous?.Operand) switch
        {
            ("TryGetValue" or "Deconstruct", VariableDefinition variable) => Loads(value.Method, one =>
                one.OpCode == OpCodes.Ldloc && one.Operand == variable
            ),
            ("TryGetValue" or "Deconstruct", FieldReference hoisted) => LoadsOf(hoisted),
            _ => [],
        };
    }

    private IEnumerable<Value> LoadsOf(FieldReference hoisted) =>
        UsesOf(hoisted.Resolve())
            .Where(static use => use.Instruction.OpCode == OpCodes.Ldfld || IsAddressOfCursor(use.Instruction))
            .Select(Value.ResultOf);

    private IEnumerable<Value> FollowCall(MethodReference called, int index, Value value)
    {
        var method = called.DeclaringType.IsArray ? null : called.Resolve();
        if (method is null || method.Module.IsPlatform())
            return index == 0 ? FollowElement(called, value) : [];
        return (method.IsVirtual ? types.ImplementationsOf(method) : [method])
            .Where(static target => target.HasBody)
            .SelectMany(target =>
                Loads(target, one =>
                    one.OpCode == OpCodes.Ldarg && ((ParameterDefinition)one.Operand).Sequence == index
                )
            );
    }

    private static IEnumerable<Value> Loads(MethodDefinition method, Func<Instruction, bool> isLoad)
    {
        method.Body.SimplifyMacros();
        return method.Body.Instructions.Where(isLoad).Select(one => Value.ResultOf(new(method, one)));
    }

    private static int Pops(Instruction instruction) =>
        instruction.OpCode.StackBehaviourPop switch
        {
            StackBehaviour.Pop0 => 0,
            StackBehaviour.Varpop when instruction.Operand is IMethodSignature called => called.Parameters.Count
                + (called.HasThis && instruction.OpCode != OpCodes.Newobj ? 1 : 0),
            var operands => operands.ToString().Split('_').Length, // such as Popref_pop1
        };

    private static int Pushes(Instruction instruction) =>
        instruction.OpCode.StackBehaviourPush switch
        {
            StackBehaviour.Push0 => 0,
            StackBehaviour.Push1_push1 => 2,
            StackBehaviour.Varpush
                when ((IMethodSignature)instruction.Operand).ReturnType.GetElementType().MetadataType
                    == MetadataType.Void => 0,
            _ => 1,
        };

    /// <summary>A value on the stack before an instruction, with <c>Depth</c> others above it.</summary>
    private sealed record Value(MethodDefinition Method, Instruction Next, int Depth)
    {
        public static Value ResultOf(InstructionSite place) => new(place.Method, place.Instruction.Next, Depth: 0);
    }
}

internal sealed record InstructionSite(MethodDefinition Method, Instruction Instruction);
