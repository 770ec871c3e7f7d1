using Mono.Cecil;
using Mono.Cecil.Cil;
using Mono.Cecil.Rocks;

namespace OrleansPbft.Weaver;

/// <summary>Proves that nothing changes the array or collection of .NET in a static field, once it is initialized.</summary>
/// <remarks>
/// It follows each load, in all code that the build can see, until the value is read or gets a read-only type. Whatever
/// it does not understand counts as a change.
/// </remarks>
internal sealed class ConstantTables(TypeHierarchy types, Func<TypeReference, bool> isImmutable)
{
    private static readonly string[] Readers =
    [
        "AsReadOnly",
        "BinarySearch",
        "Contains",
        "ConvertAll",
        "Exists",
        "Find",
        "ForEach",
        "GetEnumerator",
        "GetLength",
        "GetRange",
        "GetValueOrDefault",
        "IndexOf",
        "Is",
        "LastIndexOf",
        "Overlaps",
        "SetEquals",
        "To",
        "TrueForAll",
        "TryGetValue",
        "get_",
    ];

    /// <summary>All that a table of tables allows, because their results can be followed.</summary>
    private static readonly string[] Lookups =
    [
        "ContainsKey",
        "GetValueOrDefault",
        "TryGetValue",
        "get_Count",
        "get_Item",
        "get_Keys",
    ];

    private readonly Dictionary<FieldDefinition, MethodDefinition?> _changers = [];

    private MemberUses Uses => field ??= new(types.Modules.Where(static one => !one.IsTrusted()));

    /// <summary>True for an array or a collection of .NET whose elements are immutable, or such tables.</summary>
    public bool IsTable(TypeReference type) =>
        (
            type.IsArray
            || (
                type.Namespace is "System.Collections.Generic" or "System.Collections.ObjectModel"
                && !type.Name.Contains("Comparer", StringComparison.Ordinal)
                && !type.Name.Contains("Enumerator", StringComparison.Ordinal)
                && !type.Name.StartsWith("LinkedList", StringComparison.Ordinal) // its nodes can be changed
            )
        ) && ElementsOf(type).All(one => isImmutable(one) || IsTable(one));

    /// <summary>Finds a method that may change a table; null if there is none.</summary>
    public MethodDefinition? FindChanger(FieldDefinition table) =>
        _changers.TryGetValue(table, out var known) ? known : _changers[table] = Search(table);

    private static IList<TypeReference> ElementsOf(TypeReference type) =>
        type is ArrayType array ? [array.ElementType] : type.TypeArguments();

    private static bool IsReadOnly(TypeReference type) =>
        type.Namespace.StartsWith("System", StringComparison.Ordinal)
        && (type.Name.Contains("ReadOnly", StringComparison.Ordinal) || type.PlainName() == "IEnumerable");

    /// <summary>True if an instruction does not change the struct whose address it takes.</summary>
    private static bool OnlyReads(Instruction use) =>
        use.OpCode.Code is Code.Ldfld or Code.Ldobj
        || (
            use is { OpCode.Code: Code.Call, Operand: MethodReference { HasThis: true } called }
            && called.Resolve() is var method
            && (
                method.Has("IsReadOnlyAttribute")
                || method.DeclaringType.Has("IsReadOnlyAttribute")
                || method.Module.IsPlatform()
            )
        );

    private bool HoldsTables(TypeReference type) =>
        !ElementsOf(type).All(one => isImmutable(one) || (IsReadOnly(one) && !HoldsTables(one)));

    private MethodDefinition? Search(FieldDefinition table)
    {
        var pending = new Stack<(InstructionSite Load, TypeReference Type)>(
            LoadsOf(table).Select(one => (one, table.FieldType))
        );
        HashSet<InstructionSite> seen = [];
        while (pending.TryPop(out var next))
        {
            var ((method, load), type) = next;
            if (!seen.Add(next.Load) || isImmutable(type))
                continue;
            if (IsReadOnly(type) && !HoldsTables(type))
            {
                if (
                    OperandStack
                        .ConsumersOf(load)
                        .Any(static one => one.Instruction.OpCode.Code is Code.Castclass or Code.Isinst)
                )
                    return method;
                continue;
            }

            if (load.OpCode.Code is Code.Ldsflda or Code.Ldflda or Code.Ldloca or Code.Ldarga or Code.Ldftn)
                return method;
            method.Body.SimplifyMacros();
            var isInitializer = method.IsStaticConstructor() && method.DeclaringType == table.DeclaringType;
            foreach (var (consumer, index) in OperandStack.ConsumersOf(load))
            {
                if (
                    isInitializer
                    && index == 0
                    && (
                        consumer.OpCode == OpCodes.Callvirt
                        || consumer.OpCode.Name.StartsWith("stelem", StringComparison.Ordinal)
                    )
                )
                    continue; // it fills the table
                var elements = FindElements(new(method, consumer), index, type);
                if ((elements ?? FindCopies(new(method, consumer), index, type)) is not { } values)
                    return method;
                foreach (var value in values)
                    pending.Push((value, elements is null ? type : ElementsOf(type)[^1]));
            }
        }

        return null;
    }

    /// <summary>Where the elements go if an instruction only reads a table; null if it does anything else.</summary>
    private IEnumerable<InstructionSite>? FindElements(InstructionSite use, int index, TypeReference type)
    {
        var consumer = use.Instruction;
        if (OperandStack.OnlyTests(consumer) || consumer.OpCode == OpCodes.Ldlen)
            return [];
        if (index == 0 && consumer.OpCode.Name.Split('.')[0] == "ldelem")
            return [use];
        if (index == 0 && consumer.OpCode == OpCodes.Ldelema)
            return OperandStack.ConsumersOf(consumer).All(static one => one.Index == 0 && OnlyReads(one.Instruction))
                ? []
                : null;
        if (consumer.Operand is not MethodReference called)
            return null;
        if (called.DeclaringType.IsArray)
            return called.Name == "Get" ? [use] : null;
        if (called.Resolve() is not { } method || !method.Module.IsPlatform())
            return null;
        if (method.DeclaringType.Namespace == $"{RuntimeLibrary.Name}.CompilerServices")
            return [];
        if (HoldsTables(type))
            return index > 0 || !Lookups.Contains(called.Name) ? null
                : called.Name == "TryGetValue" ? LoadsOfOutArgument(use)
                : called.Name is "get_Item" or "GetValueOrDefault" ? [use]
                : [];
        var reads =
            (method.DeclaringType.Name is nameof(String) or nameof(Enumerable) && called.Name != nameof(string.CopyTo))
            || (called.Name == "op_Implicit" && IsReadOnly(method.DeclaringType))
            || (index == 0 && Readers.Any(start => called.Name.StartsWith(start, StringComparison.Ordinal)));
        return reads ? [] : null;
    }

    /// <summary>Where the table is loaded again if an instruction passes it on; null if that is not known.</summary>
    private IEnumerable<InstructionSite>? FindCopies(InstructionSite use, int index, TypeReference type)
    {
        var (method, consumer) = use;
        if (OperandStack.TargetOf(method, consumer, index) is { } target && IsReadOnly(target) && !HoldsTables(type))
            return [];
        return (consumer.OpCode.Code, consumer.Operand) switch
        {
            (Code.Stloc, var variable) => LoadsOf(method, variable),
            (Code.Stfld or Code.Stsfld, FieldReference field)
                when field.DeclaringType.IsUnspeakable() || field.Resolve().IsStatic => LoadsOf(field.Resolve()),
            (Code.Ret, _) when !method.IsVirtual => Uses.Of(method),
            (Code.Call or Code.Callvirt, MethodReference called)
                when called.Resolve() is { HasBody: true, IsVirtual: false } callee && !callee.Module.IsPlatform() =>
                OperandStack.Find(callee, one =>
                    one.OpCode != OpCodes.Starg && (one.Operand as ParameterDefinition)?.Sequence == index
                ),
            _ => null,
        };
    }

    private IEnumerable<InstructionSite> LoadsOf(FieldDefinition field) =>
        Uses.Of(field).Where(static use => use.Instruction.OpCode.Code is not (Code.Stfld or Code.Stsfld));

    private static IEnumerable<InstructionSite> LoadsOf(MethodDefinition method, object variable) =>
        OperandStack.Find(method, one => one.Operand == variable && one.OpCode != OpCodes.Stloc);

    /// <summary>The last argument is the address of a variable, or of the field that an async method has for it.</summary>
    private IEnumerable<InstructionSite>? LoadsOfOutArgument(InstructionSite call)
    {
        var address = call.Instruction.Previous;
        var loads = address.Operand switch
        {
            VariableDefinition variable => LoadsOf(call.Method, variable),
            FieldReference hoisted when hoisted.DeclaringType.IsUnspeakable() => LoadsOf(hoisted.Resolve()),
            _ => null,
        };
        return loads?.Where(one => one.Instruction != address);
    }
}
