namespace OrleansPbft.Weaver;

/// <summary>
/// Warns where a collection such as ImmutableHashSet is converted to a type that any code can enumerate. Its order
/// follows from hash codes, which differ between processes, and so between replicas.
/// </summary>
internal static class HashOrderRules
{
    /// <summary>Checks the uses of the value that an instruction pushes. Call <c>SimplifyMacros</c> on the method first.</summary>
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
        if (type is null || !IsUnordered(type))
            return null;
        var becomesSequence = OperandStack
            .ConsumersOf(producer)
            .Any(use =>
                OperandStack.TargetOf(method, use.Instruction, use.Index) is { } target
                && !IsUnordered(target)
                && !IgnoresOrder(use.Instruction)
            );
        return becomesSequence ? Rules.Refuse(Rules.HashOrder, type.Outermost()) : null;
    }

    private static bool IsUnordered(TypeReference type) =>
        type is { IsArray: false, IsGenericParameter: false }
        && AllowList.IsUnordered(ListedMembers.TypeOf(type.GetElementType()));

    private static bool IgnoresOrder(Instruction consumer) =>
        consumer.Operand is MethodReference called
        && called.Name switch
        {
            "All" or "Any" or "Contains" or "Count" or "GetValueOrDefault" or "Order" or "ThrowIfNull" => true,
            // A record's ToString appends each member, which for a collection gives only the name of its type.
            "Append" => called.DeclaringType.FullName == "System.Text.StringBuilder",
            "ToImmutableSortedDictionary" or "ToImmutableSortedSet" => called.Parameters.Count == 1,
            // If several keys conflict, the exception names the first.
            "AddRange" => false,
            // Such as Union. A selector would see the elements in the order of their hash codes.
            _ => IsUnordered(called.DeclaringType)
                && !called.Parameters.Any(static parameter => parameter.ParameterType.PlainName() == "Func"),
        };
}
