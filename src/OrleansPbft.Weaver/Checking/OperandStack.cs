using Mono.Cecil;
using Mono.Cecil.Cil;
using Mono.Cecil.Rocks;

namespace OrleansPbft.Weaver;

/// <summary>Follows values through the evaluation stack of a method.</summary>
internal static class OperandStack
{
    /// <summary>The instructions that take the result of another, each with the index of that operand.</summary>
    public static IEnumerable<(Instruction Instruction, int Index)> ConsumersOf(Instruction producer)
    {
        var pending = new Stack<(Instruction Next, int Depth)>([(producer.Next, 0)]); // with so many values above it
        HashSet<(Instruction, int)> seen = [];
        while (pending.TryPop(out var value))
        {
            var (next, depth) = value;
            if (next is null || !seen.Add(value))
                continue;
            var index = Pops(next) - 1 - depth;
            if (index >= 0 && next.OpCode != OpCodes.Dup)
            {
                yield return (next, index);
                continue;
            }

            if (index >= 0)
                pending.Push((next.Next, 0));
            var fallsThrough =
                next.OpCode.FlowControl is not (FlowControl.Branch or FlowControl.Return or FlowControl.Throw);
            foreach (var successor in next.Targets().Concat(fallsThrough ? [next.Next] : []))
                pending.Push((successor, depth - Pops(next) + Pushes(next)));
        }
    }

    /// <summary>The instructions that can supply the argument of this name to a call; none if it has no such parameter.</summary>
    public static List<Instruction> ProducersOf(MethodDefinition method, Instruction call, string parameterName)
    {
        var parameters = ((MethodReference)call.Operand).Resolve().Parameters;
        if (parameters.FirstOrDefault(parameter => parameter.Name == parameterName) is not { } found)
            return [];
        var operand = (call, Pops(call) - parameters.Count + found.Index);
        return
        [
            .. method.Body.Instructions.Where(producer =>
                producer.OpCode != OpCodes.Dup && Pushes(producer) > 0 && ConsumersOf(producer).Contains(operand)
            ),
        ];
    }

    /// <summary>Finds instructions in their long forms, whose operand is a variable or a parameter.</summary>
    public static IEnumerable<InstructionSite> Find(MethodDefinition method, Func<Instruction, bool> isSought)
    {
        method.Body.SimplifyMacros();
        return method.Body.Instructions.Where(isSought).Select(one => new InstructionSite(method, one));
    }

    /// <summary>The parameter that an operand of a call becomes; null for the receiver.</summary>
    public static ParameterDefinition? ParameterOf(Instruction call, int index) =>
        (MethodReference)call.Operand is var called && called.HasThis && call.OpCode != OpCodes.Newobj
            ? called.Parameters.ElementAtOrDefault(index - 1)
            : called.Parameters[index];

    /// <summary>The declared type of the place where an instruction puts an operand; null if it puts it nowhere.</summary>
    /// <remarks>The method's instructions must have their long forms.</remarks>
    public static TypeReference? TargetOf(MethodDefinition method, Instruction consumer, int index) =>
        (consumer.OpCode.Code, consumer.Operand) switch
        {
            (Code.Ret, _) => method.ReturnType,
            (Code.Stloc, VariableDefinition variable) => variable.VariableType,
            (Code.Starg, ParameterDefinition parameter) => parameter.ParameterType,
            (Code.Stfld or Code.Stsfld, FieldReference field) when index == Pops(consumer) - 1 => field.FieldType.At(
                field
            ),
            (Code.Call or Code.Callvirt or Code.Newobj, MethodReference called) => ParameterOf(consumer, index)
                ?.ParameterType.At(called),
            _ => null,
        };

    /// <summary>True if it only compares a reference, or drops it.</summary>
    public static bool OnlyTests(Instruction consumer) =>
        consumer.OpCode.FlowControl == FlowControl.Cond_Branch
        || consumer.OpCode.Code is Code.Pop or Code.Ceq or Code.Cgt_Un;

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
}
