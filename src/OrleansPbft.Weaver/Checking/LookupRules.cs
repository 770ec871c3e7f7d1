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
            (Code.Newobj, MethodReference constructor) => constructor.DeclaringType,
            (Code.Call or Code.Callvirt, MethodReference called) => called.ReturnType.At(called),
            (Code.Castclass or Code.Isinst or Code.Newarr, TypeReference named) => producer.OpCode == OpCodes.Newarr
                ? new ArrayType(named)
                : named,
            _ => null,
        };
        var shown =
            type is ArrayType array && IsLookup(array.ElementType) ? array.ElementType // its elements are loaded without their type
            : LookupsIn(type).FirstOrDefault() is { } lookup
            && !OperandStack
                .ConsumersOf(producer)
                .All(one => KeepsOrderHidden(method, type!, one.Instruction, one.Index))
                ? lookup
            : FindDisguised(producer) ?? FindPassed(method, type, producer);
        return shown is null
            ? null
            : Rules.Refuse(
                Rules.HashOrder,
                shown.Outermost(),
                "Only look up in it, and declare it with its own type, outside of arrays. To enumerate, use Dictionary, HashSet or a sorted collection."
            );
    }

    /// <summary>Finds one that a delegate passes or returns as another type, or that stands for a constrained type parameter.</summary>
    private static TypeReference? FindDisguised(Instruction use)
    {
        if (
            use.Operand is not MethodReference called
            || called.DeclaringType.IsArray
            || called.Resolve() is not { } method
        )
            return null;
        if (use.OpCode.Code is Code.Ldftn or Code.Ldvirtftn)
        {
            var promised = LookupsIn(((MethodReference)use.Next.Operand).DeclaringType).ToList();
            var declared = called
                .Parameters.Select(static one => one.ParameterType)
                .Append(called.ReturnType)
                .SelectMany(one => LookupsIn(one.At(called)))
                .ToList();
            if (promised.Count != declared.Count)
                return promised.Concat(declared).First();
        }

        return called
            .TypeArguments()
            .Zip(method.GenericParameters)
            .Concat(called.DeclaringType.TypeArguments().Zip(method.DeclaringType.GenericParameters))
            .FirstOrDefault(static one => one.Second.HasConstraints && IsLookup(one.First))
            .First;
    }

    private static bool IsLookup(TypeReference? type) =>
        type is { IsArray: false, IsGenericParameter: false }
        && AllowList.IsLookup(ListedMembers.TypeOf(type.GetElementType()));

    /// <remarks>The keys of a dictionary give no access to its values.</remarks>
    private static IEnumerable<TypeReference> LookupsIn(TypeReference? type) =>
        IsKeys(type) || IsKeys(type?.DeclaringType)
            ? LookupsIn(type!.TypeArguments().FirstOrDefault())
            : type?.Parts().Where(IsLookup) ?? [];

    private static bool IsKeys(TypeReference? type) =>
        type is { Name: "KeyCollection", DeclaringType.Namespace: "System.Collections.Generic" };

    /// <summary>Finds one that a delegate would get as another type, by contravariance.</summary>
    private static TypeReference? FindPassed(MethodDefinition method, TypeReference? type, Instruction producer) =>
        type is GenericInstanceType
        && !LookupsIn(type).Any()
        && type.Resolve()?.GenericParameters.Any(static one => one.IsContravariant) == true
            ? OperandStack
                .ConsumersOf(producer)
                .SelectMany(one => LookupsIn(OperandStack.TargetOf(method, one.Instruction, one.Index)))
                .FirstOrDefault()
            : null;

    /// <param name="type">It is one, or has one as a type argument, which variance could turn into a sequence.</param>
    private static bool KeepsOrderHidden(
        MethodDefinition method,
        TypeReference type,
        Instruction consumer,
        int index
    ) =>
        OperandStack.OnlyTests(consumer)
        || consumer.OpCode == OpCodes.Stind_Ref
        || (
            consumer.OpCode == OpCodes.Ldind_Ref
            && OperandStack.ConsumersOf(consumer).All(one => KeepsOrderHidden(method, type, one.Instruction, one.Index))
        )
        || (
            !IsLookup(type)
            && consumer.OpCode.Code is (Code.Ldlen or Code.Stelem_Any or Code.Ldelem_Any or Code.Ldelema)
        )
        || consumer.Operand
            is MethodReference { Name: "ThrowIfNull", DeclaringType.FullName: "System.ArgumentNullException" }
        || (
            IsLookup(type)
                ? IsLookup(OperandStack.TargetOf(method, consumer, index))
                    || (consumer.Operand is MethodReference called && index == 0 && IgnoresOrder(called))
                : LookupsIn(
                        OperandStack.TargetOf(method, consumer, index)
                            ?? (consumer.Operand as MemberReference)?.DeclaringType
                    )
                    .Any()
                    || consumer.Operand
                        is MethodReference { Name: "MoveNext" or "Dispose" or ".ctor", HasParameters: false }
                            or MethodReference { DeclaringType.Namespace: $"{RuntimeLibrary.Name}.CompilerServices" }
        );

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
