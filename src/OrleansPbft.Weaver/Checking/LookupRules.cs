using Mono.Cecil;
using Mono.Cecil.Cil;

namespace OrleansPbft.Weaver;

/// <summary>Keeps the order of the collections that are in the order of hash codes from showing.</summary>
/// <remarks>Such a value must keep its declared type, because any method that takes a sequence could enumerate it.</remarks>
internal static class LookupRules
{
    /// <summary>Checks what becomes of the result of an instruction. The method's instructions must have their long forms.</summary>
    public static Violation? Check(MethodDefinition method, Instruction producer)
    {
        var type = (producer.OpCode.Code, producer.Operand) switch
        {
            (Code.Ldloc, VariableDefinition variable) => variable.VariableType,
            (Code.Ldarg, ParameterDefinition parameter) => parameter.ParameterType,
            (Code.Ldfld or Code.Ldsfld, FieldReference field) => field.FieldType.At(field),
            (Code.Call or Code.Callvirt, MethodReference called) => called.ReturnType.At(called),
            _ => null,
        };
        return
            IsLookup(type)
            && !OperandStack.ConsumersOf(producer).All(one => KeepsOrderHidden(method, one.Instruction, one.Index))
            ? Rules.Refuse(
                Rules.HashOrder,
                type!.Outermost(),
                "Only look up in it, and declare it with its own type. To enumerate, use Dictionary, HashSet or a sorted collection."
            )
            : null;
    }

    private static bool IsLookup(TypeReference? type) =>
        type is { IsArray: false, IsGenericParameter: false }
        && AllowList.IsLookup(ListedMembers.TypeOf(type.GetElementType()));

    private static bool KeepsOrderHidden(MethodDefinition method, Instruction consumer, int index) =>
        OperandStack.OnlyTests(consumer)
        || consumer.OpCode == OpCodes.Stind_Ref
        || IsLookup(OperandStack.TargetOf(method, consumer, index))
        || (consumer.Operand is MethodReference called && index == 0 && IgnoresOrder(called));

    private static bool IgnoresOrder(MethodReference called) =>
        (called.HasThis && IsLookup(called.DeclaringType)) // the allow-list decides
        || called.DeclaringType.Namespace == $"{RuntimeLibrary.Name}.CompilerServices"
        || (
            called.DeclaringType.Namespace.StartsWith("System", StringComparison.Ordinal)
            && (
                called.Name is "GetValueOrDefault"
                || (called is { Name: "Any" or "Count", Parameters.Count: 1 })
                // Elements of .NET compare without steps, and those of a set have no ties.
                || (
                    called is { Name: "Order", Parameters.Count: 1 }
                    && !called.TypeArguments()[0].UserParts().Any(static one => !one.IsEnum)
                )
            )
        );
}
