namespace OrleansPbft.Weaver;

/// <summary>Finds the code that changes a field, or an object that the field holds.</summary>
/// <remarks>
/// The search follows each loaded value through the stack, variables, parameters and results, until an instruction
/// stores into it. This is no proof: a change in a lambda or through another field is missed.
/// </remarks>
internal sealed class FieldChanges(TypeHierarchy types)
{
    private static readonly string[] Mutators =
    [
        "set_",
        "Add",
        "Clear",
        "Dequeue",
        "Enqueue",
        "Fill",
        "Insert",
        "Pop",
        "Push",
        "Remove",
        "Reverse",
        "Sort",
        "Subscribe",
        "TryAdd",
        "UnionWith",
    ];

    /// <summary>Methods of .NET whose result gives access to the original elements of their first argument.</summary>
    private static readonly string[] Views =
    [
        "Address",
        "AsSpan",
        "Get",
        "GetEnumerator",
        "get_Current",
        "get_First",
        "get_Item",
        "get_Last",
        "get_Values",
        "Where",
    ];

    /// <summary>
    /// True for the constructors that initialize a grain's field or a static field, and for the helpers and setters
    /// that only those constructors call.
    /// </summary>
    public bool IsConstruction(MethodDefinition method, FieldDefinition field) => IsConstruction(method, field, []);

    /// <summary>Finds an instruction that assigns the field, or changes its content; null if none is found.</summary>
    /// <param name="isSearched">True for the methods whose uses of the field count.</param>
    public InstructionSite? FindChange(FieldDefinition field, Func<MethodDefinition, bool> isSearched) =>
        types.Uses.Of(field).FirstOrDefault(use => use.Instruction.OpCode == OpCodes.Stfld && isSearched(use.Method))
        ?? Trace(field, isSearched, followsParts: true)
            .FirstOrDefault(static use => StoresInto(use.Site.Instruction, use.Index))
            .Site;

    /// <summary>Finds where a collection is handed on with a writable type, to a place that the search cannot follow.</summary>
    /// <inheritdoc cref="FindChange"/>
    public InstructionSite? FindEscape(FieldDefinition field, Func<MethodDefinition, bool> isSearched) =>
        IsReadOnly(field.FieldType)
            ? null
            : Trace(field, isSearched, followsParts: false)
                .FirstOrDefault(static use => Escapes(use.Site, use.Index))
                .Site;

    /// <summary>True if an instruction changes the object that it takes as the operand with this index.</summary>
    public static bool StoresInto(Instruction instruction, int index) =>
        instruction.Operand is MethodReference called
            ? instruction.OpCode.Code is Code.Call or Code.Callvirt && IsMutator(called, index)
            : index == 0
                && instruction.OpCode.Name.Split('.')[0] is "stfld" or "stelem" or "stind" or "stobj" or "initobj";

    private bool IsConstruction(MethodDefinition method, FieldDefinition field, HashSet<MethodDefinition> visited)
    {
        if (field.IsStatic ? method.DeclaringType != field.DeclaringType : !types.IsGrainClass(method.DeclaringType))
            return false;
        if (method.IsConstructor)
            return method.IsStatic == field.IsStatic;
        var callers = types.Uses.Of(method).ToList();
        return !visited.Add(method)
            || (
                !method.IsVirtual
                && (callers.Count > 0 || method.IsSetter) // an auto-property has a setter even if nothing calls it
                && callers.TrueForAll(use =>
                    use.Instruction.OpCode != OpCodes.Ldftn && IsConstruction(use.Method, field, visited)
                )
            );
    }

    /// <summary>Lists the instructions that take the field's value, each with the index of that operand.</summary>
    /// <param name="followsParts">True to include the instructions that take its elements and members.</param>
    private IEnumerable<(InstructionSite Site, int Index)> Trace(
        FieldDefinition field,
        Func<MethodDefinition, bool> isSearched,
        bool followsParts
    )
    {
        var pending = new Stack<InstructionSite>(
            types
                .Uses.Of(field)
                .Where(use => use.Instruction.OpCode.Code is not (Code.Stfld or Code.Stsfld) && isSearched(use.Method))
        );
        HashSet<InstructionSite> seen = [];
        while (pending.TryPop(out var value))
        {
            value.Method.Body.SimplifyMacros();
            foreach (var (consumer, index) in seen.Add(value) ? OperandStack.ConsumersOf(value.Instruction) : [])
            {
                var use = new InstructionSite(value.Method, consumer);
                yield return (use, index);
                foreach (
                    var next in CopiesOf(use, index, isSearched).Concat(followsParts && index == 0 ? PartsOf(use) : [])
                )
                    pending.Push(next);
            }
        }
    }

    private static bool Escapes(InstructionSite use, int index)
    {
        if (OperandStack.TargetOf(use.Method, use.Instruction, index) is not { } target || IsReadOnly(target))
            return false;
        return use.Instruction.Operand switch
        {
            FieldReference field => !field.DeclaringType.IsUnspeakable(),
            // Operand 0 is the collection that the method works on, which IsMutator judges. The method may write to or
            // keep any later operand, such as the destination of CopyTo or the seed of Aggregate.
            MethodReference called => index > 0 && IsOfPlatform(called) && !OnlyReadsArguments(called),
            _ => false,
        };
    }

    /// <summary>True for the methods of strings, and for the call by which an async method returns its result.</summary>
    private static bool OnlyReadsArguments(MethodReference called) =>
        called is { DeclaringType.Name: nameof(String), Name: not nameof(string.CopyTo) } or { Name: "SetResult" };

    private static bool IsReadOnly(TypeReference type) =>
        type.Name.Contains("ReadOnly", StringComparison.Ordinal) || type.PlainName() == "IEnumerable";

    private static bool IsOfPlatform(MethodReference called) =>
        called.DeclaringType.IsArray || called.Resolve()?.Module.IsPlatform() != false;

    /// <summary>True for a method of .NET that changes the argument with this index. Any receiver has index 0.</summary>
    private static bool IsMutator(MethodReference called, int index) =>
        called.DeclaringType.IsArray
            ? index == 0 && called.Name == "Set"
            : called.Resolve() is { } method
                && method.Module.IsPlatform()
                && (
                    method.Parameters.Any(parameter =>
                        parameter.Sequence == index && parameter is { ParameterType.IsByReference: true, IsIn: false }
                    )
                    || (
                        index == 0
                        && method.DeclaringType
                            is { Namespace: "System.Collections.Generic" }
                                or { Name: "Array" or "Span`1" or "ReplicatedObserverManager`2" }
                        && method is not { Name: "Reverse", DeclaringType.Name: "SortedSet`1" }
                        && Mutators.Any(start => method.Name.StartsWith(start, StringComparison.Ordinal))
                    )
                );

    /// <summary>The instructions that load a value again, after an instruction has stored, passed or returned it.</summary>
    private IEnumerable<InstructionSite> CopiesOf(
        InstructionSite use,
        int index,
        Func<MethodDefinition, bool> isSearched
    ) =>
        (use.Instruction.OpCode.Code, use.Instruction.Operand) switch
        {
            (Code.Castclass or Code.Isinst, _) => [use],
            (Code.Stloc, var variable) => OperandStack.Find(use.Method, load =>
                load.Operand == variable && (load.OpCode == OpCodes.Ldloc || IsAddressOfCursor(load))
            ),
            (Code.Stfld, FieldReference hoisted) when hoisted.DeclaringType.IsUnspeakable() => LoadsOf(hoisted),
            (Code.Ret, _) => types.Uses.Of(use.Method).Where(call => isSearched(call.Method)),
            (Code.Call or Code.Callvirt, MethodReference called) when !IsOfPlatform(called) => LoadsOfArgument(
                called.Resolve(),
                index
            ),
            _ => [],
        };

    /// <summary>The instructions that yield an element or a member of an instruction's first operand.</summary>
    private IEnumerable<InstructionSite> PartsOf(InstructionSite use) =>
        (use.Instruction.OpCode.Name.Split('.')[0], use.Instruction.Operand) switch
        {
            ("ldfld" or "ldflda" or "ldelem" or "ldelema", _) => [use],
            ("call" or "callvirt", MethodReference called) when IsOfPlatform(called) => FollowElement(called, use),
            _ => [],
        };

    /// <summary>
    /// True if an instruction loads the address of an enumerator, a pair or a span. Such a struct is a copy, but still
    /// refers to the collection's elements.
    /// </summary>
    private static bool IsAddressOfCursor(Instruction load) =>
        load.OpCode.Code is Code.Ldloca or Code.Ldflda
        && load.Next.OpCode != OpCodes.Initobj // an async method clears its enumerator after the loop
        && ((load.Operand as VariableDefinition)?.VariableType ?? ((FieldReference)load.Operand).FieldType).PlainName()
            is "Enumerator"
                or "KeyValuePair"
                or "Span";

    /// <summary>
    /// Returns the instructions that push an element which a method of .NET has taken from its first argument, as its
    /// result or through an <c>out</c> parameter.
    /// </summary>
    private IEnumerable<InstructionSite> FollowElement(MethodReference called, InstructionSite value)
    {
        if (
            Views.Contains(called.Name)
            || called is { ReturnType.IsGenericParameter: true, Name: not nameof(Enumerable.Aggregate) }
        )
            return [value];
        // An out argument is the address of a local variable, which in an async method has become a field.
        return (called.Name, value.Instruction.Previous?.Operand) switch
        {
            ("TryGetValue" or "Deconstruct", VariableDefinition variable) => OperandStack.Find(value.Method, load =>
                load.OpCode == OpCodes.Ldloc && load.Operand == variable
            ),
            ("TryGetValue" or "Deconstruct", FieldReference hoisted) => LoadsOf(hoisted),
            _ => [],
        };
    }

    private IEnumerable<InstructionSite> LoadsOf(FieldReference hoisted) =>
        types
            .Uses.Of(hoisted.Resolve())
            .Where(static use => use.Instruction.OpCode == OpCodes.Ldfld || IsAddressOfCursor(use.Instruction));

    private IEnumerable<InstructionSite> LoadsOfArgument(MethodDefinition method, int index) =>
        (method.IsVirtual ? types.ImplementationsOf(method) : [method])
            .Where(static target => target.HasBody)
            .SelectMany(target =>
                OperandStack.Find(target, load =>
                    load.OpCode == OpCodes.Ldarg && ((ParameterDefinition)load.Operand).Sequence == index
                )
            );
}
